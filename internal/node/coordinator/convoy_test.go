package coordinator_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/coordinator"
	"github.com/katakv/katakv/internal/store/command"
)

// healthyPlacement has all shards on the same nodes, with leaders.
type healthyPlacement struct{}

func (healthyPlacement) HasLeaders() bool                 { return true }
func (healthyPlacement) Available() bool                  { return true }
func (healthyPlacement) SameNodes(_, _ katakv.Slot) bool  { return true }
func (healthyPlacement) SameLeader(_, _ katakv.Slot) bool { return true }
func (healthyPlacement) LeadsHere(katakv.Slot) bool       { return true }

// The pipelines of three nodes together use a tenth of all keys at a time, and no key is hot.
func TestConvoyLimitsAttempts(t *testing.T) {
	const clients, rounds, depth, keys, shards = 150, 20, 16, 24_000, 4
	w, answered := newWorld(1, 3), 0
	var send func(n *node, left int)
	send = func(n *node, left int) {
		tx := &coordinator.Transaction{RepeatUntil: w.now + time.Minute, Deadline: time.Hour}
		for range depth {
			key := w.rng.IntN(keys)
			tx.Commands = append(tx.Commands, command.New("set", fmt.Appendf(nil, "{%d}%d", key%shards, key), []byte("1")))
		}
		w.start(n, tx, func() {
			answered++
			if tx.Err != nil || len(tx.Replies) != depth {
				t.Fatalf("got %d replies and %v", len(tx.Replies), tx.Err)
			}
			if left > 1 {
				w.after(0, func() { send(n, left-1) })
			}
		})
	}
	for i := range clients {
		n := w.nodes[i%len(w.nodes)]
		n.c.Placement = healthyPlacement{}
		send(n, rounds)
	}
	w.runUntil(time.Minute, func() bool { return answered == clients*rounds })
	attempts := uint64(0)
	for _, n := range w.nodes {
		attempts += n.c.Stats().Committed + n.c.Stats().Repeated
	}
	if answered != clients*rounds || attempts > clients*rounds/2 {
		t.Errorf("%d of %d transactions are answered, after %d attempts", answered, clients*rounds, attempts)
	}
}
