package scripts

import (
	"context"
	"slices"
	"sync"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/scripting"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/script"
	"github.com/katakv/katakv/internal/store/search/definitions"
)

// maxKnownScripts limits the size of the scripts that a node remembers. At the limit it forgets all: clients send them
// again, and loaded ones are looked up.
const maxKnownScripts = 32 << 20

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
	functions functions
	mu        struct {
		sync.RWMutex
		byHash, bySource map[string]*knownScript
		bytes            int
	}
}

// knownScript is an immutable entry of the cache.
type knownScript struct {
	source       []byte
	hash         string
	needsIndexes bool
}

// New returns an empty cache.
func New(host Host, indexes Indexes) *Cache { return &Cache{host: host, indexes: indexes} }

func (c *Cache) lookup(hash []byte) *knownScript {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.mu.byHash[string(hash)]
}

// source returns the script with a hash; nil: it is not known.
func (c *Cache) source(hash []byte) []byte {
	if known := c.lookup(hash); known != nil {
		return known.source
	}
	return nil
}

// Name returns the hash of a script, or the name of the function that the source calls.
func (c *Cache) Name(source []byte) string {
	source, _ = script.DetachIndexes(source)
	if function, _, ok := script.SplitCall(source[:min(len(source), maxCallHeadBytes)]); ok {
		return function
	}
	c.mu.RLock()
	known := c.mu.bySource[string(source)]
	c.mu.RUnlock()
	if known == nil {
		return script.Hash(source)
	}
	return known.hash
}

// maxCallHeadBytes is enough of a function call to have its name, without copying the library.
const maxCallHeadBytes = 512

// remember adds a script that a client has sent, so that EVALSHA finds it. It forgets all others when they take too
// much memory.
func (c *Cache) remember(source []byte) (needsIndexes bool) {
	c.mu.RLock()
	known := c.mu.bySource[string(source)]
	c.mu.RUnlock()
	if known != nil || len(source) > script.MaxSourceBytes {
		return known != nil && known.needsIndexes
	}
	text := string(source)
	known = &knownScript{[]byte(text), script.Hash(source), scripting.SourceNeedsIndexes(source)}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.byHash == nil || c.mu.bytes+len(text) > maxKnownScripts/2 { // each is there twice
		c.mu.byHash, c.mu.bySource, c.mu.bytes = make(map[string]*knownScript), make(map[string]*knownScript), 0
	}
	c.mu.byHash[known.hash], c.mu.bySource[text] = known, known
	c.mu.bytes += len(text)
	return known.needsIndexes
}

func (c *Cache) forget() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.byHash, c.mu.bySource = nil, nil
}

// Prepare replaces the hashes of known scripts in calls by their source. found says whether there are scripts,
// and read whether one of them only reads. After an error the calls must not be executed.
func (c *Cache) Prepare(ctx context.Context, calls []router.Call) (found, read bool, err *katakv.Error) {
	for i := range calls {
		if calls[i].Operation.MayHaveScripts() {
			return c.prepareEach(ctx, calls[i:])
		}
	}
	return false, false, nil
}

// PrepareCached is Prepare without waiting. ok is false if a script is not in the cache, is a function, only reads or
// needs index definitions; then Prepare must follow.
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

// resolveCached remembers a script that comes with its source, and replaces a hash by the source in the cache. It
// returns false if the source or the index definitions have to be looked up.
func (c *Cache) resolveCached(op *command.Operation) bool {
	name, by := scripting.ScriptOf(op)
	if by == scripting.BySource {
		return !c.remember(name) && !scripting.ArgumentsNeedIndexes(op)
	}
	if by == scripting.ByHash {
		if known := c.lookup(name); known != nil {
			*op = scripting.WithSource(op, known.source)
			return !known.needsIndexes && !scripting.ArgumentsNeedIndexes(op)
		}
	}
	return false
}

// prepareEach gives every script its source. found is true if there are scripts, and read if one of them only reads.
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

// needsIndexes reports whether a script may call FT.INFO, and all nodes can execute that.
func (c *Cache) needsIndexes(op *command.Operation) bool {
	source, by := scripting.ScriptOf(op)
	if m := c.host.Topology().Map; by != scripting.BySource || m == nil || m.FeatureLevel < feature.ScriptIndexes {
		return false
	}
	return scripting.SourceNeedsIndexes(source) || scripting.ArgumentsNeedIndexes(op)
}

// findScript returns the source of a script that this node knows, or that was loaded through any node; nil: there is
// none.
func (c *Cache) findScript(ctx context.Context, hash []byte) []byte {
	if len(hash) != script.HashLength {
		return nil
	}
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
	if calls[0].Reply.Kind != command.ReplyBulk {
		return nil
	}
	c.remember(calls[0].Reply.Bulk)
	return calls[0].Reply.Bulk
}

// Observe updates the known scripts after commands that have loaded, checked or deleted scripts.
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
			c.forget()
		}
	}
}
