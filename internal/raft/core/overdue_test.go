package core_test

import (
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/subcode"
	"github.com/katakv/katakv/internal/raft/replica"
)

// What a leader comes to too late it leaves alone: its client may have sent it again.
func TestOverdueWritesAreNotProposed(t *testing.T) {
	h := newHarness(t, 3, 1)
	h.elect()
	leader := h.cores[h.leader(1)]
	late, timely, read := h.request(1, "incr"), h.request(1, "incr"), h.request(1, "get")
	late.Until, timely.Until = 10*time.Second, 10*time.Second+1
	leader.SetTime(replica.Time{Monotonic: 10 * time.Second})
	for _, r := range []*replica.Request{late, timely, read} {
		leader.Submit(r)
	}
	h.settle()
	for _, d := range h.take(3) {
		if (d.Err != nil) != (d.Request == late) {
			t.Errorf("until %v: got %+v, %v", d.Request.Until, d.Replies, d.Err)
		}
		if d.Err != nil && d.Err.Code != subcode.Overdue {
			t.Errorf("got %v", d.Err)
		}
	}
}

// Otherwise a write that is sent again with little time would always be overdue behind newer ones.
func TestOverdueWriteKeepsItsPlace(t *testing.T) {
	h := newHarness(t, 3, 1)
	h.elect()
	leader := h.cores[h.leader(1)]
	leader.SetTime(replica.Time{Monotonic: 10 * time.Second})
	newest, older, oldest := h.request(1, "incr"), h.request(1, "incr"), h.request(1, "incr")
	older.Waited, oldest.Waited = 2*time.Second, 3*time.Second
	for _, r := range []*replica.Request{newest, oldest, older} {
		leader.Submit(r)
	}
	h.settle()
	want := map[*replica.Request]int64{oldest: 1, older: 2, newest: 3}
	for _, d := range h.take(3) {
		if d.Err != nil || d.Replies[0].Int != want[d.Request] {
			t.Errorf("after a wait of %v: got %+v, %v, want %d", d.Request.Waited, d.Replies, d.Err, want[d.Request])
		}
	}
}

// A slow command must not begin while the first in the queue is on its way back, or that would be overdue again.
func TestLeaderAwaitsAnOverdueWrite(t *testing.T) {
	for _, returns := range []bool{true, false} {
		h := newHarness(t, 3, 1)
		h.elect()
		leader := h.cores[h.leader(1)]
		leader.SetTime(replica.Time{Monotonic: 10 * time.Second})
		newer, first := h.request(1, "incr"), h.request(1, "incr")
		first.Waited, first.Until = 2*time.Second, 10*time.Second
		leader.Submit(newer)
		leader.Submit(first)
		h.settle()
		if d := h.take(1)[0]; d.Request != first || d.Err == nil {
			t.Fatalf("got %+v, want only the refusal", d)
		}
		want := []*replica.Request{first, newer}
		if returns {
			first.Until += time.Second
			leader.Submit(first)
		} else {
			want = want[1:]
			for range 3 {
				leader.Tick()
			}
		}
		h.settle()
		for i, d := range h.take(len(want)) {
			if d.Request != want[i] || d.Err != nil {
				t.Errorf("returns %v: answer %d is %+v", returns, i, d)
			}
		}
	}
}

// What a leader proposes that hears no majority may take effect much later. One node that is silent stops nobody.
func TestLeadersWithoutAMajorityProposeNothing(t *testing.T) {
	h := newHarness(t, 3, 1)
	h.elect()
	at := h.leader(1)
	leader := h.cores[at]
	write := func(want katakv.Code) {
		t.Helper()
		leader.Submit(h.request(1, "incr"))
		h.settle()
		d := h.take(1)[0]
		if d.Err == nil && want != 0 || d.Err != nil && d.Err.Code != want {
			t.Errorf("got %+v, %v; want code %v", d.Replies, d.Err, want)
		}
	}
	first, second := h.m.Nodes[(at+1)%3].ID, h.m.Nodes[(at+2)%3].ID
	leader.Suspect(first)
	write(0)
	leader.Suspect(second)
	write(katakv.CodeTryAgain)
	leader.ClearSuspicion(first)
	write(0)
	// Expired lease grants have the same effect, before anybody is suspected.
	grants := map[katakv.NodeID]replica.Grant{first: {Until: 10 * time.Second}, second: {Until: 10 * time.Second}}
	leader.ClearSuspicion(second)
	leader.SetGrants(grants)
	leader.SetTime(replica.Time{Monotonic: 10 * time.Second})
	write(0)
	leader.SetTime(replica.Time{Monotonic: 11 * time.Second})
	write(katakv.CodeTryAgain)
	leader.SetGrants(map[katakv.NodeID]replica.Grant{first: {Until: 11 * time.Second}, second: grants[second]})
	write(0)
}
