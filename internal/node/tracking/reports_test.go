package tracking_test

import (
	"slices"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/tracking"
	"github.com/katakv/katakv/internal/raft/wire"
)

func TestReportsToWhoAsks(t *testing.T) {
	var r tracking.Reports
	r.Record([]wire.Written{{Shard: 1, Term: 5, Index: 9}}) // nobody listens
	if !r.Request(3, 0) || r.Request(2, time.Second) || !slices.Equal(r.Receivers(), []katakv.NodeID{2, 3}) {
		t.Fatalf("reports go to %v", r.Receivers())
	}
	r.Record([]wire.Written{{Shard: 1, Term: 5, After: 9, Index: 12}, {Shard: 2, Term: 4, After: 1, Index: 2}})
	leading := []wire.Leading{{Shard: 1, Term: 5}, {Shard: 2, Term: 6}, {Shard: 3, Term: 1}}
	got, ends := r.Heartbeats(leading, 2*time.Second)
	if ends || len(got) != 1 || got[0].Shard != 1 || got[0].After != 12 || got[0].Index != 12 || got[0].Term != 5 {
		t.Errorf("got %+v, and that it ends: %v; want only the shard that was reported in this term", got, ends)
	}
	if _, ends := r.Heartbeats(leading, 3500*time.Millisecond); ends || !slices.Equal(r.Receivers(), []katakv.NodeID{2}) {
		t.Errorf("later reports go to %v", r.Receivers())
	}
	if got, ends := r.Heartbeats(leading, time.Hour); !ends || len(got) > 0 || r.Wanted() {
		t.Errorf("nobody has asked for long: got %+v, and that it ends: %v", got, ends)
	}
	if !r.Request(2, time.Hour) {
		t.Error("the reports do not begin again")
	}
}
