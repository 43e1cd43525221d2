package blocking

import (
	"encoding/binary"
	"sync"

	"github.com/katakv/katakv/internal/store/command"
)

// sharedReads combines concurrent reads of the same streams' last ids. An entry wakes all readers of $, and they
// return together.
type sharedReads struct {
	mu sync.Mutex
	// newest has the last round of each list of keys that is being read.
	newest map[string]*round
}

// round is one execution of the reads. Callers join it only before it starts, so its replies are not stale.
type round struct {
	started bool // guarded by sharedReads.mu
	done    chan struct{}
	replies []command.Reply
}

// do calls read, which fetches the last ids of op's streams, and shares one call among concurrent callers with the same
// keys. A caller never joins a read that has already started, since its result could miss a write from before the
// caller's arrival. It joins the next round instead, which starts when the running one ends. The replies are shared,
// and must not be changed.
func (s *sharedReads) do(op *command.Operation, read func() []command.Reply) []command.Reply {
	keys := []byte{op.DB}
	for i := range op.NumKeys() {
		keys = append(binary.AppendUvarint(keys, uint64(len(op.Key(i)))), op.Key(i)...)
	}
	s.mu.Lock()
	previous := s.newest[string(keys)]
	if previous != nil && !previous.started {
		s.mu.Unlock()
		<-previous.done
		return previous.replies
	}
	own := &round{done: make(chan struct{})}
	s.newest[string(keys)] = own
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if close(own.done); s.newest[string(keys)] == own {
			delete(s.newest, string(keys))
		}
	}()

	if previous != nil {
		<-previous.done
	}
	s.mu.Lock()
	own.started = true
	s.mu.Unlock()
	own.replies = read()
	return own.replies
}
