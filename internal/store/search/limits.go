package search

import (
	"time"

	"github.com/katakv/katakv"
)

const (
	// MaxReplyBytes bounds the documents of one reply, which the client's node holds in memory: 10,000 of 25 KB.
	MaxReplyBytes = 256 << 20
	// maxAnswerBytes is what a shard on another node may contribute. It fits into a message between nodes.
	maxAnswerBytes = 60 << 20
	// hitBytes is the memory for ranking one match. MaxReplyBytes then allows a million, like Redis's default.
	hitBytes = 256
	// resultBytes is about the memory for a small document in a reply, and fieldBytes that for each name or value.
	resultBytes, fieldBytes = 2 << 10, 128
	// maxSkew is how many times its even share of an aggregation's memory a shard may use.
	maxSkew = 2
	// maxReturned bounds the fields of RETURN, far above the size of any schema.
	maxReturned = 10_000

	// A cursor's batches start small, for a quick first page. They grow until the cost of a round hardly matters.
	firstBatchKeys, batchGrowth, maxBatchKeys, batchBytes = 128, 4, 8192, 1 << 20

	// DefaultTimeout ends runaway queries. It is far longer than Redis's, since a timeout is always an error here.
	DefaultTimeout = time.Minute
	// maxTimeout bounds how long a query holds snapshots. It is also the meaning of TIMEOUT 0.
	maxTimeout = time.Hour

	// MaxCursorIdle is the default and the maximum of MAXIDLE, as in Redis.
	MaxCursorIdle = 5 * time.Minute

	// DefaultDialect is that of Redis, like the other defaults.
	DefaultDialect    = 1
	defaultCount      = 10
	defaultCursorRows = 1000
)

// ErrTimeout is the error for work that goOn has stopped.
var ErrTimeout = katakv.Errorf(katakv.CodeInvalid, "Timeout limit was reached: narrow the query, or raise TIMEOUT")

// Memory is what a request may use for hits, documents, rows and groups. Beyond it, the request fails with
// [katakv.CodeTooLarge].
type Memory struct {
	Bytes int // at most MaxReplyBytes
	// Provisional means that the caller would try again with more, so the request gives up early.
	Provisional bool
}

// maxHits bounds the matches or tags that are sorted in memory.
func (m Memory) maxHits() int { return m.Bytes / hitBytes }

// share returns what one shard may use for an aggregation.
func (m Memory) share(shards int) int { return min(m.Bytes, maxSkew*m.Bytes/shards) }

const largeResultAdvice = "use a smaller LIMIT, return fewer fields, or use FT.AGGREGATE WITHCURSOR"

var errLargeAnswer = katakv.Errorf(katakv.CodeTooLarge,
	"the result has more than %d MiB from one shard that another node leads: %s", maxAnswerBytes>>20, largeResultAdvice)

var errLongKeys = katakv.Errorf(katakv.CodeTooLarge,
	"the keys, sort keys or tags of one shard exceed its share of the query's memory: "+
		"use a smaller LIMIT, sort by a shorter field, or use FT.AGGREGATE with a narrower query")

func errLargeResult(limit int) error {
	return katakv.Errorf(katakv.CodeTooLarge, "the result exceeds %d MiB: %s", limit>>20, largeResultAdvice)
}
