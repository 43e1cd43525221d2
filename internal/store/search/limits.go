package search

import (
	"time"

	"github.com/katakv/katakv"
)

const (
	// MaxReplyBytes bounds the documents of one reply, which the client's node holds in memory: 10,000 of 25 KiB.
	MaxReplyBytes = 256 << 20
	// maxAnswerBytes is what one shard may contribute. It fits into a message between nodes.
	maxAnswerBytes = 60 << 20
	// maxRanked bounds the matches that are sorted in memory to find a page. It is Redis's default.
	maxRanked = 1_000_000
	// maxReturned bounds the fields of RETURN, far above the size of any schema.
	maxReturned = 10_000

	// DefaultTimeout ends runaway queries. It is far longer than Redis's, since a timeout is always an error here.
	DefaultTimeout = time.Minute
	// maxTimeout bounds how long a query holds snapshots. It is also the meaning of TIMEOUT 0.
	maxTimeout = time.Hour

	// MaxCursorIdle is the default and the maximum of MAXIDLE, as in Redis.
	MaxCursorIdle = 5 * time.Minute

	// DefaultDialect is that of Redis, like the other defaults.
	DefaultDialect    = 1
	maxDialect        = 4
	defaultCount      = 10
	defaultCursorRows = 1000
)

var (
	// ErrTimeout is the error for work that goOn has stopped.
	ErrTimeout = katakv.Errorf(katakv.CodeInvalid, "Timeout limit was reached: narrow the query, or raise TIMEOUT")

	errLargeReply = katakv.Errorf(katakv.CodeTooLarge,
		"the result exceeds %d MiB, or %d MiB from one shard: use a smaller LIMIT, or RETURN fewer fields",
		MaxReplyBytes>>20, maxAnswerBytes>>20)
	errDeepPage = katakv.Errorf(katakv.CodeTooLarge,
		"LIMIT reaches beyond the first %d matches: page by a range of a NUMERIC field instead", maxRanked)
)
