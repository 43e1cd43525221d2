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

// QueryCache has the latest queries from other nodes, so that this node's shards parse a query once for all
// rounds of a request. The zero value is empty. Any goroutine may use it.
type QueryCache struct {
	slots [cachedQueries]atomic.Pointer[cachedQuery]
}

type cachedQuery struct {
	index   *schema.Index
	command []byte // the encoded list of arguments
	query   *query.Query
}

// parse returns the request of one shard for a search command, given as an encoded list of arguments. It avoids parsing
// the query text again for each shard and round: it takes the parsed query from the original request if that is on this
// node, or else from a small cache. Parsed queries are immutable, so shards can share them.
func (v *View) parse(m Memory, command []byte, ix *schema.Index, goOn func() bool) (*Request, error) {
	parse := func(args [][]byte, known *query.Query) (*Request, error) {
		if len(args) == 0 {
			return nil, errMalformed
		}
		r := newRequest(m, args, ix, 1, goOn)
		r.query = known
		return r, r.parse()
	}
	decode := func(command []byte) [][]byte { d := newDecoder(command); return d.list() }
	switch {
	case v.Origin != nil:
		return parse(v.Origin.args, v.Origin.query)
	case v.Queries == nil || len(command) > maxCachedCommandBytes:
		return parse(decode(command), nil)
	}
	slot := &v.Queries.slots[crc32.ChecksumIEEE(command)%cachedQueries]
	if cached := slot.Load(); cached != nil && cached.index == ix && bytes.Equal(cached.command, command) {
		return parse(decode(command), cached.query)
	}
	command = bytes.Clone(command) // the query aliases its parameters, and outlives the message
	r, err := parse(decode(command), nil)
	if err == nil {
		slot.Store(&cachedQuery{ix, command, r.query})
	}
	return r, err
}
