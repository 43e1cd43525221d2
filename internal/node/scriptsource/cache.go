package scriptsource

import (
	"context"
	"slices"
	"sync"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node/activity"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/scripting"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/lualib"
	"github.com/katakv/katakv/internal/store/search/definitions"
)

// Host is the local node.
type Host interface {
	Topology() *router.Topology
	Ask(ctx context.Context, ops ...command.Operation) []router.Call
}

// Indexes has the definitions of search indexes.
type Indexes interface {
	Catalog(context.Context) (*definitions.Catalog, *katakv.Error)
}

// Cache has the scripts that this node's clients have executed or loaded, and the cluster's function libraries.
type Cache struct {
	host      Host
	indexes   Indexes
	known     *sources
	functions functions
	// hub and network are nil without [Cache.Connect].
	hub     *activity.Hub
	network Network
}

// New returns an empty cache for up to maxBytes of scripts.
func New(host Host, indexes Indexes, maxBytes int) *Cache {
	return &Cache{host: host, indexes: indexes, known: newSources(maxBytes)}
}

// Len returns the number of cached scripts.
func (c *Cache) Len() int { return c.known.len() }

// source returns the script with a hash; nil: it is not known.
func (c *Cache) source(hash []byte) []byte {
	if known := c.known.byHash(hash); known != nil {
		return known.source
	}
	return nil
}

// Name returns the name under which a script appears in activity statistics: its hash, or the name of the function if
// the source is a function call.
func (c *Cache) Name(source []byte) string {
	source, _ = lualib.DetachIndexes(source)
	if function, _, ok := lualib.SplitCall(source[:min(len(source), maxCallHeadBytes)]); ok {
		return function
	}
	known := c.known.bySource(source)
	if known == nil {
		return lualib.Hash(source)
	}
	return known.hash
}

// maxCallHeadBytes is enough of a function call to have its name, without copying the library.
const maxCallHeadBytes = 512

// remember caches a script that a client has sent, so that EVALSHA finds it, and reports whether the script may need
// the definitions of search indexes.
func (c *Cache) remember(source []byte) (needsIndexes bool) {
	if len(source) > lualib.MaxSourceBytes {
		return false
	}
	known := c.known.bySource(source)
	if known != nil {
		return known.needsIndexes
	}
	needsIndexes = scripting.SourceNeedsIndexes(source)
	// The copy of an empty script must not be nil, which stands for an unknown one.
	c.known.add(knownScript{append([]byte{}, source...), lualib.Hash(source), needsIndexes})
	return needsIndexes
}

// Prepare replaces the script hashes and function names in calls by source code, because shards execute scripts only by
// source. It may wait for the shard that stores them. found reports whether the calls contain a script, and read
// whether one of the scripts is read-only. After an error the calls must not be executed.
func (c *Cache) Prepare(ctx context.Context, calls []router.Call) (found, read bool, err *katakv.Error) {
	for i := range calls {
		if calls[i].Operation.MayHaveScripts() {
			return c.prepareEach(ctx, calls[i:])
		}
	}
	return false, false, nil
}

// PrepareCached is [Cache.Prepare] for the write shortcut, which must not block: it uses only the local cache. found
// reports whether the calls contain a script. ok is false if a script is not cached, is a function, is read-only or
// needs index definitions. Then the caller must fall back to Prepare.
func (c *Cache) PrepareCached(calls []router.Call) (found, ok bool) {
	ok = true
	for i := 0; i < len(calls) && ok; i++ {
		if !calls[i].Operation.MayHaveScripts() {
			continue
		}
		txn.EachScript(&calls[i].Operation, func(op *command.Operation) {
			found, ok = true, ok && op.Writes() && c.resolveCached(op)
		})
	}
	return found, ok
}

// resolveCached resolves one script operation from the local cache alone. It caches the source of an EVAL, and replaces
// the hash of an EVALSHA by the cached source. It returns false if the source or the index definitions must be fetched
// from a shard.
func (c *Cache) resolveCached(op *command.Operation) bool {
	name, by := scripting.ScriptOf(op)
	if by == scripting.BySource {
		return !c.remember(name) && !scripting.ArgumentsNeedIndexes(op)
	}
	if by == scripting.ByHash {
		if known := c.known.byHash(name); known != nil {
			*op = scripting.WithSource(op, known.source)
			return !known.needsIndexes && !scripting.ArgumentsNeedIndexes(op)
		}
	}
	return false
}

// prepareEach is the slow path of [Cache.Prepare]. It replaces each script hash or function name by source code, which
// it fetches if it is not cached, and attaches the index definitions to scripts that may call FT.INFO. The definitions
// are fetched at most once. found reports whether there is a script, and read whether one is read-only.
func (c *Cache) prepareEach(ctx context.Context, calls []router.Call) (found, read bool, err *katakv.Error) {
	catalog := sync.OnceValues(func() (*definitions.Catalog, *katakv.Error) { return c.indexes.Catalog(ctx) })
	for i := range calls {
		txn.EachScript(&calls[i].Operation, func(op *command.Operation) {
			if found, read = true, read || !op.Writes(); c.resolveCached(op) {
				return
			}
			var source []byte
			if name, by := scripting.ScriptOf(op); by == scripting.ByHash {
				source = c.findScript(ctx, name)
			} else if by == scripting.ByFunction && err == nil {
				source, err = c.findFunction(ctx, string(name))
			}
			if source != nil {
				*op = scripting.WithSource(op, source)
			}
			if c.needsIndexes(op) {
				indexes, failure := catalog() // a failure matters only if the script does call FT.INFO
				*op = scripting.WithIndexes(op, indexes, failure)
			}
		})
	}
	return found, read, err
}

// needsIndexes reports whether index definitions must be attached to a script: the script may call FT.INFO.
func (c *Cache) needsIndexes(op *command.Operation) bool {
	source, by := scripting.ScriptOf(op)
	if by != scripting.BySource || c.host.Topology().Map == nil {
		return false
	}
	return scripting.SourceNeedsIndexes(source) || scripting.ArgumentsNeedIndexes(op)
}

// findScript returns the source for the hash of an EVALSHA, or nil if the script is unknown. It tries the local cache,
// then the shard that stores the scripts of SCRIPT LOAD, and then the caches of the other nodes.
func (c *Cache) findScript(ctx context.Context, hash []byte) []byte {
	if len(hash) != lualib.HashLength {
		return nil
	}
	// Scripts are stored under lowercase hashes, but clients may send either case.
	name := slices.Clone(hash)
	for i, digit := range name {
		if 'A' <= digit && digit <= 'F' {
			name[i] += 'a' - 'A'
		}
	}
	if source := c.source(name); source != nil {
		return source
	}
	calls := c.host.Ask(ctx, scripting.StoredScripts("get", name))
	source := calls[0].Reply.Bulk
	if calls[0].Reply.Kind != command.ReplyBulk {
		source = c.FindOnPeers(ctx, name)
		if source == nil {
			return nil
		}
	}
	c.remember(source)
	return source
}

// Observe keeps the cache in step with SCRIPT commands that have completed. They appear in calls as plain commands on
// the internal database of scripts: SET loads a script, and FLUSHDB deletes all. Observe also corrects the replies of
// EXISTS and GET, because a script that arrived by EVAL is only in this cache, and not in that database.
func (c *Cache) Observe(calls []router.Call) {
	for i := range calls {
		op, reply := &calls[i].Operation, &calls[i].Reply
		if op.DB != slot.Scripts || reply.Kind == command.ReplyError {
			continue
		}
		switch op.Spec.Name {
		case "set":
			c.remember(op.Args[2])
		case "exists":
			if c.source(op.Args[1]) != nil {
				reply.Int = 1
			}
		case "get":
			if source := c.source(op.Args[1]); source != nil {
				*reply = command.BulkReply(source)
			}
		case "flushdb":
			c.known.clear()
		}
	}
}
