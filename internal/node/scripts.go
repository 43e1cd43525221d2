package node

import (
	"context"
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

// maxReadingScripts limits how many scripts that only read run at a time, because each may take 128 MiB. Scripts that
// write run one after the other on each core.
const maxReadingScripts = 8

// scripts remembers the source of scripts by hash, because shards only execute scripts by source. It has those that
// clients of this node have executed, and loaded ones that were looked up.
type scripts struct {
	reading chan struct{} // has a token for each running script that only reads
	mu      struct {
		sync.RWMutex
		sources map[string][]byte // by hash
		hashes  map[string]string // by source
		bytes   int
	}
}

// source returns the script with a hash; nil: it is not known.
func (s *scripts) source(hash []byte) []byte {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.mu.sources[string(hash)]
}

// name returns the hash of a script, or the name of the function that the source calls.
func (s *scripts) name(source []byte) string {
	if function, _, ok := script.SplitCall(source[:min(len(source), maxCallHeadBytes)]); ok {
		return function
	}
	s.mu.RLock()
	hash, known := s.mu.hashes[string(source)]
	s.mu.RUnlock()
	if !known {
		return script.Hash(source)
	}
	return hash
}

// maxCallHeadBytes is enough of a function call to have its name, without copying the library.
const maxCallHeadBytes = 512

// remember adds a script that a client has sent, so that EVALSHA finds it. It forgets all others when they take too
// much memory.
func (s *scripts) remember(source []byte) {
	s.mu.RLock()
	_, known := s.mu.hashes[string(source)]
	s.mu.RUnlock()
	if known || len(source) > script.MaxSourceBytes {
		return
	}
	hash, text := script.Hash(source), string(source)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.sources == nil || s.mu.bytes+len(text) > maxKnownScripts/2 { // each is there twice
		s.mu.sources, s.mu.hashes, s.mu.bytes = make(map[string][]byte), make(map[string]string), 0
	}
	s.mu.sources[hash], s.mu.hashes[text] = []byte(text), hash
	s.mu.bytes += len(text)
}

func (s *scripts) forget() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.sources, s.mu.hashes = nil, nil
}

// prepareScripts replaces the hashes of known scripts in calls by their source. found says whether there are scripts,
// and read whether one of them only reads. After an error the calls must not be executed.
func (n *Node) prepareScripts(ctx context.Context, calls []router.Call) (found, read bool, err *katakv.Error) {
	for i := range calls {
		if calls[i].Operation.MayHaveScripts() {
			return n.prepareEach(ctx, calls[i:])
		}
	}
	return false, false, nil
}

// prepareEach remembers scripts that come with their source, and puts the source in place of other names. found is true
// if there are scripts, and read if one of them only reads.
func (n *Node) prepareEach(ctx context.Context, calls []router.Call) (found, read bool, err *katakv.Error) {
	for i := range calls {
		txn.EachScript(&calls[i].Operation, func(op *command.Operation) {
			found, read = true, read || !op.Writes()
			var source []byte
			switch name, by := scripting.ScriptOf(op); by {
			case scripting.BySource:
				n.scripts.remember(name)
			case scripting.ByHash:
				source = n.findScript(ctx, name)
			case scripting.ByFunction:
				if err == nil {
					source, err = n.findFunction(ctx, string(name))
				}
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
func (n *Node) findScript(ctx context.Context, hash []byte) []byte {
	if len(hash) != script.HashLength {
		return nil
	}
	name := make([]byte, script.HashLength)
	for i, c := range hash {
		if 'A' <= c && c <= 'F' {
			c += 'a' - 'A'
		}
		name[i] = c
	}
	if source := n.scripts.source(name); source != nil {
		return source
	}
	calls := n.Ask(ctx, scripting.StoredScripts("get", name))
	if calls[0].Reply.Kind != command.ReplyBulk {
		return nil
	}
	n.scripts.remember(calls[0].Reply.Bulk)
	return calls[0].Reply.Bulk
}

// followScripts updates the known scripts after commands that have loaded, checked or deleted scripts.
func (n *Node) followScripts(calls []router.Call) {
	for i := range calls {
		op, reply := &calls[i].Operation, &calls[i].Reply
		if op.DB != slot.Scripts || reply.Kind == command.ReplyError {
			continue
		}
		switch op.Spec.Name {
		case "set":
			n.scripts.remember(op.Args[2])
		case "exists":
			if n.scripts.source(op.Args[1]) != nil {
				reply.Int = 1
			}
		case "get":
			if source := n.scripts.source(op.Args[1]); source != nil {
				*reply = command.BulkReply(source)
			}
		case "flushdb":
			n.scripts.forget()
		}
	}
}
