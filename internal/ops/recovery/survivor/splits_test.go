package survivor_test

import (
	"reflect"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/ops/recovery"
	"github.com/katakv/katakv/internal/ops/recovery/survivor"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/datadir"
	"github.com/katakv/katakv/internal/store/engine/pebble"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/raftlog"
)

// middle is the slot from which on s2 is split from s1.
const middle katakv.Slot = 8000

// split returns the map with s2, and the entry that divides s1.
func split(t *testing.T, m *placement.Map, index, term uint64) (*placement.Map, *raftpb.Entry) {
	t.Helper()
	divided, err := m.Apply(placement.Change{SplitShard: &placement.SplitShard{Shard: 1, Configured: m.Shards[1].Configured, At: middle}})
	must(t, err)
	child := divided.Shard(2)
	s := layout.Split{Child: child.ID, At: middle, Configured: child.Configured}
	for _, r := range divided.Shard(1).Replicas {
		here, _ := child.ReplicaOn(r.Node)
		s.Replicas = append(s.Replicas, layout.SplitReplica{Parent: r.ID, Child: here.ID})
	}
	return divided, &raftpb.Entry{Index: &index, Term: &term, Data: s.Entry(m.Shard(1).Slots)}
}

// TestSplitThatNotAllHave recovers where survivors have divided what the newest map knows whole, or have whole what it has divided.
func TestSplitThatNotAllHave(t *testing.T) {
	low, high := slot.Range{First: 7, Last: 7}.Key("low"), slot.Range{First: middle + 7, Last: middle + 7}.Key("high")
	m := newMap(t)
	divided, entryOfSplit := split(t, m, first+2, 2)
	entry, behind := writer(t, m), writer(t, divided)
	both := []*raftpb.Entry{entry(first, 2, low, "1"), entry(first+1, 2, high, "1")}
	type log = []*raftpb.Entry
	for _, test := range []struct {
		name      string
		m         *placement.Map
		logs      []log           // of the survivors, n1 first
		nodes     []katakv.NodeID // where s1 and s2 go on
		low, high string
	}{
		{"nobody has the split", divided, []log{both}, []katakv.NodeID{1, 1}, "1", "1"},
		{"nobody has it, and two are equal", divided, []log{both, both}, []katakv.NodeID{2, 1}, "1", "1"},
		{"one has it", divided, []log{both, append(both[:2:2], entryOfSplit, behind(first+3, 2, low, "2"))}, []katakv.NodeID{2, 2}, "2", "1"},
		{"the map does not know of it", m, []log{both, append(both[:2:2], entryOfSplit, behind(first+3, 2, low, "2"))}, []katakv.NodeID{2, 2}, "2", "1"},
		{"it never came to be", divided, []log{append(both[:2:2], entry(first+2, 3, high, "3")), append(both[:2:2], entryOfSplit)}, []katakv.NodeID{1, 1}, "1", "3"},
	} {
		t.Run(test.name, func(t *testing.T) {
			var paths []string
			for i, entries := range test.logs {
				node := katakv.NodeID(i + 1)
				here, _ := m.Shard(1).ReplicaOn(node)
				path := newSurvivor(t, node, m, raftlog.Update{Shard: 1, Replica: here.ID, Entries: entries})
				dir, err := datadir.Open(path)
				must(t, err)
				must(t, dir.SetMap(test.m), dir.Close())
				paths = append(paths, path)
			}
			p := decide(t, paths...)
			for _, path := range paths {
				_, err := survivor.Apply(path, p, fatal(t))
				must(t, err)
			}
			if got := []katakv.NodeID{p.Shards[1].Node, p.Shards[2].Node}; !reflect.DeepEqual(got, test.nodes) {
				t.Fatalf("they go on on %v, want %v: %+v", got, test.nodes, p.Shards)
			}
			for i, want := range []string{test.low, test.high} {
				s := &p.Shards[i+1]
				if s.Loss != recovery.LossWrites || s.Voters != 5 {
					t.Errorf("got %+v", s)
				}
				checkShard(t, paths[s.Node-1], s, []string{low, high}[i], want)
			}
		})
	}
}

// checkShard checks that a directory has a shard with its slots, and the value of a key.
func checkShard(t *testing.T, path string, s *recovery.Shard, key, want string) {
	t.Helper()
	dir, err := datadir.Open(path)
	must(t, err)
	defer dir.Close()
	e, err := pebble.Open(dir.StatePath(), pebble.Options{})
	must(t, err)
	defer e.Close()
	machine, err := kv.Open(e, s.ID)
	must(t, err)
	got := machine.Read(e, new(command.New("get", []byte(key))))
	if string(got.Bulk) != want || *machine.Meta().Slots != *s.Slots || machine.Meta().Applied != s.Index {
		t.Errorf("%v: %s is %+v, want %q; %+v", s.ID, key, got, want, machine.Meta())
	}
}
