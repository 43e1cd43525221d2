package node

import (
	"testing"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/reactor"
	"github.com/katakv/katakv/internal/raft/core"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/store/command"
)

func TestWritesWaitForTheirCommitGroup(t *testing.T) {
	request := func(name string, args ...[]byte) []*replica.Request {
		return []*replica.Request{{Operations: []command.Operation{command.New(name, args...)}}}
	}
	key := []byte("k")
	var b *inbox
	delivering := false
	write := func() { b.putRequests(request("incr", key)) }
	sync := func() {
		b.recordWritten(1)
		b.mu.group.writtenAt += 1000 * maxGroupDelay // the sync stays young, however slow the test is
	}
	synced := func() {
		b.Put(reactor.Event{Durable: 1})
		b.releaseDue(b.mu.group.since)
	}
	deliver := func() { delivering = true }
	beginPass, endPass := func() { b.take(nil) }, func() { b.endPass(b.mu.group.since) }
	for _, test := range []struct {
		name  string
		steps []func()
		want  int // requests that the core gets
	}{
		{"idle", []func(){write}, 1},
		{"during a sync", []func(){sync, write, write}, 0},
		{"after the sync", []func(){sync, write, write, synced}, 2},
		{"a read", []func(){sync, write, func() { b.putRequests(request("get", key)) }}, 2},
		{"a tick", []func(){sync, write, func() { b.Put(reactor.Event{Do: func(*core.Core) error { return nil }}) }}, 1},
		{"a full group", []func(){sync, write, func() { b.putRequests(request("set", key, make([]byte, maxGroupBytes))) }}, 2},
		{"a stalled sync", []func(){sync, func() { b.mu.group.writtenAt = clock.BootByNow() - maxGroupDelay }, write}, 1},
		{"during a delivery", []func(){sync, write, deliver, synced}, 0},
		{"after the delivery", []func(){deliver, write, func() { delivering = false; b.releaseDue(b.mu.group.since) }}, 1},
		{"after a pass", []func(){beginPass, write, endPass}, 1},
		{"a pass that begins a sync", []func(){beginPass, write, sync, endPass}, 0},
		{"a pass that begins a delivery", []func(){beginPass, write, deliver, endPass}, 0},
		{"endless deliveries", []func(){deliver, write, func() { b.releaseDue(b.mu.group.since + maxGroupDelay) }}, 1},
	} {
		b, delivering = newInbox(func() bool { return delivering }), false
		for _, step := range test.steps {
			step()
		}
		events, _ := b.take(nil)
		got := 0
		for i := range events {
			if events[i].Request != nil {
				got++
			}
		}
		if got != test.want || got > 0 && len(b.wake.woken) == 0 {
			t.Errorf("%s: the core gets %d requests and %d wake-ups, want %d requests", test.name, got, len(b.wake.woken), test.want)
		}
		if left := b.close(); test.want == 0 && len(left) == 0 {
			t.Errorf("%s: closing loses the deferred writes", test.name)
		}
	}
}
