package search

import (
	"bytes"
	"hash/crc32"
	"sync/atomic"

	"github.com/katakv/katakv/internal/store/search/query"
	"github.com/katakv/katakv/internal/store/search/schema"
)

// These limits keep a [QueryCache] to a few MiB. A command with a vector of 3,072 dimensions still fits.
const cachedQueries, maxCachedCommandBytes = 16, 16 << 10

// QueryCache has the latest queries that a node has parsed for [Answer], so that its shards parse a query once for all
// rounds of a request. The zero value is empty. Any goroutine may use it.
type QueryCache struct {
	slots [cachedQueries]atomic.Pointer[cachedQuery]
}

type cachedQuery struct {
	index   *schema.Index
	command []byte // the encoded list of arguments
	query   *query.Query
}

// parse returns the request of one shard for an encoded list of arguments. c may be nil.
func (c *QueryCache) parse(m Memory, command []byte, ix *schema.Index, goOn func() bool) (*Request, error) {
	parse := func(command []byte, known *query.Query) (*Request, error) {
		d := newDecoder(command)
		r := newRequest(m, d.list(), ix, 1, goOn)
		if len(r.args) == 0 {
			return nil, errMalformed
		}
		r.query = known
		return r, r.parse()
	}
	if c == nil || len(command) > maxCachedCommandBytes {
		return parse(command, nil)
	}
	slot := &c.slots[crc32.ChecksumIEEE(command)%cachedQueries]
	if cached := slot.Load(); cached != nil && cached.index == ix && bytes.Equal(cached.command, command) {
		return parse(command, cached.query)
	}
	command = bytes.Clone(command) // the query aliases its parameters, and outlives the message
	r, err := parse(command, nil)
	if err == nil {
		slot.Store(&cachedQuery{ix, command, r.query})
	}
	return r, err
}
