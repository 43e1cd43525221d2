package survivor_test

import (
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/ops/recovery"
	"github.com/katakv/katakv/internal/ops/recovery/survivor"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/datadir"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/engine/pebble"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/inventory"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/raftlog"
)

// first is the index of the first entry of any shard.
const first = 11

// must fails the test on any error.
func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// newMap returns the map of five nodes with a replica each of one data shard, s1 (r6 to r10), and of the meta shard.
func newMap(t *testing.T) *placement.Map {
	t.Helper()
	m, err := placement.Bootstrap(7, make([]placement.Node, 5), 1, placement.Settings{Replicas: 5})
	must(t, err)
	return m
}

// newSurvivor makes the data directory of a node as a crash leaves it: its state engine holds none of the log's entries.
func newSurvivor(t *testing.T, self katakv.NodeID, m *placement.Map, updates ...raftlog.Update) string {
	t.Helper()
	path := t.TempDir()
	dir, err := datadir.Open(path)
	must(t, err)
	e, err := pebble.Open(dir.StatePath(), pebble.Options{})
	must(t, err)
	must(t, inventory.WriteInitialState(e, self, m), e.Close())
	log, _, err := raftlog.Open(dir.LogPath(0), raftlog.Options{SegmentBytes: 1 << 16})
	must(t, err)
	for i := range updates {
		if i == 0 {
			updates[i].Snapshot = raftlog.SnapshotMark{Index: first - 1, Term: 1} // as the first start writes it
		}
		must(t, log.Append([]*raftlog.Batch{{Updates: updates[i : i+1]}}))
	}
	must(t, log.Close(), dir.SetMap(m),
		dir.SetIdentity(datadir.Identity{Cluster: m.Cluster, Node: self, Cores: 1, Stage: datadir.Active, Boot: 1}), dir.Close())
	return path
}

// evaluate returns the entry that a leader makes of an operation, with the slots that the map gives its shard.
func evaluate(t *testing.T, m *placement.Map, shard katakv.ShardID, index, term uint64, op command.Operation) *raftpb.Entry {
	t.Helper()
	e := engine.NewMemory()
	must(t, inventory.WriteInitialState(e, 1, m))
	machine, err := kv.Open(e, shard)
	must(t, err)
	leader := kv.NewEvaluator(e, machine)
	leader.Begin(katakv.Index(index), layout.Stamp{Clock: 1, Time: 1})
	result, err := leader.Execute([]command.Operation{op}, kv.Options{})
	replies := result.Replies
	must(t, err)
	if replies[0].Err != nil {
		t.Fatal(replies[0].Err)
	}
	data, err := leader.Entry()
	must(t, err)
	return &raftpb.Entry{Index: &index, Term: &term, Data: data}
}

// writer returns a function that makes entries of s1, each of which sets a key.
func writer(t *testing.T, m *placement.Map) func(index, term uint64, key, value string) *raftpb.Entry {
	return func(index, term uint64, key, value string) *raftpb.Entry {
		t.Helper()
		return evaluate(t, m, 1, index, term, command.New("set", []byte(key), []byte(value)))
	}
}

// removal holds a change of members that leaves r6 and r7.
func removal(t *testing.T, index, term uint64) *raftpb.Entry {
	t.Helper()
	change := &raftpb.ConfChangeV2{Context: binary.BigEndian.AppendUint64(nil, 2)}
	for _, id := range []uint64{8, 9, 10} {
		change.Changes = append(change.Changes, &raftpb.ConfChangeSingle{Type: raftpb.ConfChangeRemoveNode.Enum(), NodeId: &id})
	}
	data, err := proto.Marshal(change)
	must(t, err)
	return &raftpb.Entry{Index: &index, Term: &term, Type: raftpb.EntryConfChangeV2.Enum(), Data: data}
}

func fatal(t *testing.T) func(error) { return func(err error) { panic(err) } }

// decide inspects directories and accepts all losses.
func decide(t *testing.T, dirs ...string) *recovery.Plan {
	t.Helper()
	var reports []*recovery.Report
	for _, dir := range dirs {
		r, err := survivor.Inspect(dir, fatal(t))
		must(t, err)
		reports = append(reports, r)
	}
	p, err := recovery.Decide(reports)
	must(t, err)
	must(t, p.Accept([]recovery.Loss{recovery.LossWrites, recovery.LossShard}))
	return p
}

// read returns what a directory holds of s1: its records, and the replica.
func read(t *testing.T, path string, keys ...string) (values []string, meta layout.Meta, found bool) {
	t.Helper()
	dir, err := datadir.Open(path)
	must(t, err)
	defer dir.Close()
	e, err := pebble.Open(dir.StatePath(), pebble.Options{})
	must(t, err)
	defer e.Close()
	machine, err := kv.Open(e, 1)
	if err != nil {
		return nil, meta, false
	}
	for _, key := range keys {
		reply := machine.Read(e, new(command.New("get", []byte(key))))
		values = append(values, string(reply.Bulk))
	}
	return values, *machine.Meta(), true
}

// TestWholeLogCounts recovers from the better of two survivors, neither of which knows what was committed.
func TestWholeLogCounts(t *testing.T) {
	m := newMap(t)
	entry := writer(t, m)
	behind := newSurvivor(t, 1, m, raftlog.Update{Shard: 1, Replica: 6, Entries: []*raftpb.Entry{entry(first, 2, "a", "1"), entry(first+1, 2, "b", "stale")}})
	best := newSurvivor(t, 2, m, raftlog.Update{Shard: 1, Replica: 7, Entries: []*raftpb.Entry{
		entry(first, 2, "a", "1"), entry(first+1, 3, "b", "2"), removal(t, first+2, 3), entry(first+3, 3, "c", "3"),
	}})
	p := decide(t, behind, best)
	if s := p.Shards[1]; s.Node != 2 || s.Loss != recovery.LossWrites || s.Copies[0].Index != first+3 {
		// Were the removal known to be committed, two would be enough.
		t.Fatalf("got %+v", s)
	}
	for _, path := range []string{behind, best} {
		done, err := survivor.Apply(path, p, fatal(t))
		must(t, err)
		if done.Kept == "" {
			t.Error("nothing was kept")
		}
	}
	if _, _, found := read(t, behind); found {
		t.Error("the other survivor still has a replica")
	}
	values, meta, found := read(t, best, "a", "b", "c")
	if !found || !reflect.DeepEqual(values, []string{"1", "2", "3"}) {
		t.Errorf("got %q, %t", values, found)
	}
	placed := p.Map.Shard(1)
	if meta.Replica != placed.Replicas[0].ID || meta.Applied != p.Shards[1].Index || meta.AppliedTerm != 3 ||
		meta.Configured != placed.Configured || !reflect.DeepEqual(meta.ConfState.GetVoters(), []uint64{uint64(meta.Replica)}) {
		t.Errorf("got %+v for %+v", meta, placed)
	}
}

// TestDamagedSurvivor recovers from a log with a changed byte: the state alone is left, and that is said.
func TestDamagedSurvivor(t *testing.T) {
	m := newMap(t)
	entry := writer(t, m)
	path := newSurvivor(t, 1, m,
		raftlog.Update{Shard: 1, Replica: 6, Entries: []*raftpb.Entry{entry(first, 2, "a", "1")}},
		raftlog.Update{Shard: 1, Replica: 6, Entries: []*raftpb.Entry{entry(first+1, 2, "b", "2")}})
	must(t, os.WriteFile(filepath.Join(path, "FAILED"), []byte("sync failed\n"), 0o600))
	if p := decide(t, path); p.Survivors[0].Suspect != "its disk failed: sync failed" || p.Shards[1].Copies[0].Index != first+1 {
		t.Errorf("got %+v", p)
	}
	segments, err := filepath.Glob(filepath.Join(path, "log-0", "*.raftlog"))
	must(t, err)
	data, err := os.ReadFile(segments[0])
	must(t, err)
	data[64+50] ^= 1 // in the first batch
	must(t, os.WriteFile(segments[0], data, 0o600))

	dir, err := datadir.OpenStopped(path)
	must(t, err)
	must(t, dir.RecordLogs(), dir.Close())
	must(t, os.Remove(filepath.Join(path, "FAILED")), os.Rename(filepath.Join(path, "log-0"), filepath.Join(path, "moved")))
	if p := decide(t, path); !strings.Contains(p.Survivors[0].Suspect, "log-0 is gone") || p.Shards[1].Copies[0].Index != first-1 {
		t.Errorf("without its log: got %+v", p)
	}
	must(t, os.Rename(filepath.Join(path, "moved"), filepath.Join(path, "log-0")))

	p := decide(t, path)
	if s := p.Survivors[0].Suspect; !strings.Contains(s, "its log is damaged") || p.Shards[1].Copies[0].Index != first-1 {
		t.Errorf("got %q and %+v", s, p.Shards[1])
	}
	_, err = survivor.Apply(path, p, fatal(t))
	must(t, err)
	if values, _, found := read(t, path, "a"); !found || values[0] != "" {
		t.Errorf("got %q, %t", values, found)
	}
}

// TestNewestMap finds a change of the cluster map that is in the log only.
func TestNewestMap(t *testing.T) {
	m := newMap(t)
	change := placement.EncodeChange(placement.Change{SetHold: &placement.SetHold{Hold: true}})
	e := evaluate(t, m, katakv.MetaShard, first, 2, internode.ChangeMap(change))
	path := newSurvivor(t, 1, m, raftlog.Update{Shard: 0, Replica: 1, Entries: []*raftpb.Entry{e}})
	report, err := survivor.Inspect(path, fatal(t))
	must(t, err)
	if report.Map.Epoch != m.Epoch+1 || !report.Map.Settings.Hold {
		t.Errorf("got %+v", report.Map)
	}
}

// TestPlanIsOutOfDate applies a plan to nodes that have run since, and to nodes that it does not know.
func TestPlanIsOutOfDate(t *testing.T) {
	m := newMap(t)
	entry := writer(t, m)
	update := func(replica katakv.ReplicaID, count uint64) raftlog.Update {
		u := raftlog.Update{Shard: 1, Replica: replica}
		for i := range count {
			u.Entries = append(u.Entries, entry(first+i, 2, "a", "1"))
		}
		return u
	}
	p := decide(t, newSurvivor(t, 1, m, update(6, 2)), newSurvivor(t, 2, m, update(7, 3)))
	other := newMap(t)
	other.Cluster++
	tests := []struct {
		name, path, want string
	}{
		{"the best survivor has less", newSurvivor(t, 2, m, update(7, 2)), "has run since"},
		{"the best survivor has more", newSurvivor(t, 2, m, update(7, 4)), ""},
		{"another one has more than the best", newSurvivor(t, 1, m, update(6, 4)), "has run since"},
		{"another one has more than it had", newSurvivor(t, 1, m, update(6, 3)), ""},
		{"a node that was given up", newSurvivor(t, 3, m), "node n3 is not in the plan"},
		{"a node of another cluster", newSurvivor(t, 1, other), "the plan is for cluster 0000000000000007"},
	}
	for _, test := range tests {
		_, err := survivor.Apply(test.path, p, fatal(t))
		if (err == nil) != (test.want == "") || err != nil && !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: got %v, want %q", test.name, err, test.want)
		}
	}
}

// TestQuarantinedSurvivorWithLongerLog applies a plan that passes over the longest log, because its replica is quarantined.
func TestQuarantinedSurvivorWithLongerLog(t *testing.T) {
	m := newMap(t)
	m.Shard(1).Replicas[0].Quarantined = true // on node 1
	entry := writer(t, m)
	node := func(id katakv.NodeID, entries uint64) string {
		u := raftlog.Update{Shard: 1, Replica: katakv.ReplicaID(5 + id)}
		for i := range entries {
			u.Entries = append(u.Entries, entry(first+i, 2, "a", "1"))
		}
		return newSurvivor(t, id, m, u)
	}
	quarantined := node(1, 3)
	p := decide(t, quarantined, node(2, 2))
	if got := p.Shards[1].Node; got != 2 {
		t.Fatalf("the shard continues on node %v, want n2", got)
	}
	if _, err := survivor.Apply(quarantined, p, fatal(t)); err != nil {
		t.Errorf("as it was inspected: got %v, want no error", err)
	}
	if _, err := survivor.Apply(node(1, 4), p, fatal(t)); err == nil || !strings.Contains(err.Error(), "has run since") {
		t.Errorf("with a further entry: got %v, want that it has run since", err)
	}
}
