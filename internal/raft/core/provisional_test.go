package core_test

import (
	"testing"

	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/replica"
)

func (h *harness) submitSettled(r *replica.Request) {
	h.cores[h.leader(r.Shard)].Submit(r)
	h.settle()
}

func (h *harness) provisional(name string) *replica.Request {
	r := h.request(1, name)
	r.Provisional = true
	return r
}

func TestProvisionalWritesAreHiddenUntilDurable(t *testing.T) {
	h := newHarness(t, 1, 1)
	h.elect()
	h.holdDisk = true
	barrier := h.request(1, "exists")
	for _, name := range []string{"incr", "exists"} {
		h.submitSettled(h.provisional(name))
		done := h.take(1)[0]
		if barrier.After.Index = done.Index; !done.Provisional || done.Replies[0].Int != 1 {
			t.Fatalf("%s: got %+v, want a provisional 1", name, done)
		}
	}
	h.submitSettled(barrier)
	h.submitSettled(h.request(1, "exists"))
	if done := h.take(1)[0]; done.Request == barrier || done.Replies[0].Int != 0 {
		t.Fatalf("another client got %+v before the sync", done)
	}
	h.releaseDisks()
	if done := h.take(1)[0]; done.Provisional || done.Replies[0].Int != 1 {
		t.Fatalf("got %+v after the sync", done)
	}
}

func TestProvisionalAnswersNeedOneVoterAndOneShard(t *testing.T) {
	for name, c := range map[string]struct {
		nodes, shards int
		grows         bool
	}{"voters": {3, 1, false}, "shards": {1, 2, false}, "change of members": {1, 1, true}} {
		t.Run(name, func(t *testing.T) {
			h := newHarness(t, c.nodes, c.shards)
			h.elect()
			if h.holdDisk = true; c.grows {
				h.change(placement.Change{AddNode: &placement.AddNode{
					FeatureLevel: h.m.FeatureLevel, Token: "two", Weight: 1, Addresses: placement.Addresses{Peer: "10.0.0.2:1"},
				}})
				h.cores = append(h.cores, h.newCore(2, nil))
				h.change(placement.Change{BeginMove: &placement.BeginMove{
					Shard: 1, Configured: h.m.Shard(1).Configured, Source: 1, Target: 2,
				}})
			}
			h.submitSettled(h.provisional("incr"))
			h.take(0)
			h.releaseDisks()
			if done := h.take(1)[0]; done.Provisional || done.Err != nil {
				t.Errorf("got %+v", done)
			}
		})
	}
}
