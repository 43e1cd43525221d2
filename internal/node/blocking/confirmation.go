package blocking

import (
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/panics"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
)

// maxConfirmationAge is how long before a client's timeout a read may have begun that confirms its nil reply. It limits
// those reads to four a second for each key, however many clients wait.
const maxConfirmationAge = 250 * time.Millisecond

// confirmation is a strong read that asks a shard's leader whether a source is still empty.
//
// Another attempt would tell that too, but an attempt is a write. During a failover a write fails sooner than a read,
// and may have an unknown outcome. A read waits for the next leader for the whole request timeout.
type confirmation struct {
	began time.Duration
	// done is closed once the fields below are set.
	done        chan struct{}
	hasElements bool
	err         *katakv.Error
}

// requestConfirmations returns a recent confirmation for each of the client's keys, and starts those that are missing.
func (w *waiter) requestConfirmations() []*confirmation {
	h := w.hub
	confirmations := make([]*confirmation, len(w.client.places))
	now := clock.Monotonic()
	h.mu.Lock()
	defer h.mu.Unlock()
	defer panics.Fatal() // all blocked clients share the queues

	w.client.asleep = false // it is about to leave, so wake-ups must go to other clients
	for i, p := range w.client.places {
		recent := p.confirmation != nil && now-p.confirmation.began <= maxConfirmationAge
		if !recent {
			after := w.after(i)
			if p.watch != nil { // other consumers of a group may have read further than this one
				after = p.watch.after
			}
			p.confirmation = h.startConfirmation(h.peek(&p.source, after), now)
		}
		confirmations[i] = p.confirmation
	}
	return confirmations
}

// startConfirmation executes read on a new goroutine. Clients share it, so none of them may cancel it.
func (h *Hub) startConfirmation(read command.Operation, now time.Duration) *confirmation {
	c := &confirmation{began: now, done: make(chan struct{})}
	started := h.config.Go(func() {
		defer close(c.done)
		calls := []router.Call{{Operation: read}}
		h.config.Execute(h.ctx, &router.Batch{Mode: router.Forward, Calls: calls})
		c.record(&calls[0].Reply)
	})
	if !started {
		c.err = errStopping
		close(c.done)
	}
	return c
}

// record stores the result of the read that [Hub.peek] has made.
func (c *confirmation) record(reply *command.Reply) {
	switch {
	case reply.WrongType(): // as in Redis, a client that is already blocked ignores a value of another type
	case reply.Kind == command.ReplyError:
		c.err = reply.Err
	case reply.Kind == command.ReplyInt:
		c.hasElements = reply.Int > 0
	default:
		c.hasElements = !reply.NoElements()
	}
}

// peek returns a read that does not block: of the length of a list or sorted set, or of a stream's first entry after
// an id.
func (h *Hub) peek(s *source, after string) command.Operation {
	key := []byte(s.key)
	if s.of != command.TypeStream {
		return h.countElements(s.db, key, s.of)
	}
	op := command.New("xread", []byte("COUNT"), []byte("1"), []byte("STREAMS"), key, []byte(after))
	op.DB = s.db
	return op
}
