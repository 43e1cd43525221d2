package scripts

import (
	"context"
	"slices"
	"sync"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/scripting"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/script"
)

// maxKnownScripts limits the size of the scripts that a node remembers. At the limit it forgets all: clients send them
// again, and loaded ones are looked up.
const maxKnownScripts = 32 << 20

// Host is the local node.
type Host interface {
	Topology() *router.Topology
	Ask(ctx context.Context, ops ...command.Operation) []router.Call
}

// Cache has the scripts that this node's clients have executed or loaded, and the cluster's function libraries.
type Cache struct {
	host      Host
	functions functions
	mu        struct {
		sync.RWMutex
		sources map[string][]byte // by hash
		hashes  map[string]string // by source
		bytes   int
	}
}

// New returns an empty cache.
func New(host Host) *Cache { return &Cache{host: host} }

// source returns the script with a hash; nil: it is not known.
func (c *Cache) source(hash []byte) []byte {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.mu.sources[string(hash)]
}

// Name returns the hash of a script, or the name of the function that the source calls.
func (c *Cache) Name(source []byte) string {
	if function, _, ok := script.SplitCall(source[:min(len(source), maxCallHeadBytes)]); ok {
		return function
	}
	c.mu.RLock()
	hash, known := c.mu.hashes[string(source)]
	c.mu.RUnlock()
	if !known {
		return script.Hash(source)
	}
	return hash
}

// maxCallHeadBytes is enough of a function call to have its name, without copying the library.
const maxCallHeadBytes = 512

// remember adds a script that a client has sent, so that EVALSHA finds it. It forgets all others when they take too
// much memory.
func (c *Cache) remember(source []byte) {
	c.mu.RLock()
	_, known := c.mu.hashes[string(source)]
	c.mu.RUnlock()
	if known || len(source) > script.MaxSourceBytes {
		return
	}
	hash, text := script.Hash(source), string(source)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.sources == nil || c.mu.bytes+len(text) > maxKnownScripts/2 { // each is there twice
		c.mu.sources, c.mu.hashes, c.mu.bytes = make(map[string][]byte), make(map[string]string), 0
	}
	c.mu.sources[hash], c.mu.hashes[text] = []byte(text), hash
	c.mu.bytes += len(text)
}

func (c *Cache) forget() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.sources, c.mu.hashes = nil, nil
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

// PrepareCached is Prepare without waiting. ok is false if a script is not in the cache, is a function, or only reads;
// then Prepare must follow.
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
// returns false if the source has to be looked up.
func (c *Cache) resolveCached(op *command.Operation) bool {
	name, by := scripting.ScriptOf(op)
	if by == scripting.BySource {
		c.remember(name)
		return true
	}
	if by == scripting.ByHash {
		if source := c.source(name); source != nil {
			*op = scripting.WithSource(op, source)
			return true
		}
	}
	return false
}

// prepareEach gives every script its source. found is true if there are scripts, and read if one of them only reads.
func (c *Cache) prepareEach(ctx context.Context, calls []router.Call) (found, read bool, err *katakv.Error) {
	for i := range calls {
		txn.EachScript(&calls[i].Operation, func(op *command.Operation) {
			if found, read = true, read || !op.Writes(); c.resolveCached(op) {
				return
			}
			var source []byte
			if name, by := scripting.ScriptOf(op); by == scripting.ByHash {
				source = c.findScript(ctx, name)
			} else if err == nil {
				source, err = c.findFunction(ctx, string(name))
			}
			if source != nil {
				*op = scripting.WithSource(op, source)
			}
		})
	}
	return found, read, err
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
