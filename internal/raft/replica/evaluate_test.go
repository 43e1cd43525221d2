package replica

import (
	"bytes"
	"reflect"
	"strings"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/kata"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/expiry"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// alone is a shard's only replica. It leads, and its disk is moved by hand.
type alone struct {
	*Replica
	t      *testing.T
	writer *kv.Writer
	disk   []Awaiting      // what waits for it
	logged []*raftpb.Entry // since anybody looked
	done   map[*Request]Completion
	counts int // requests that left the core
}

// ownTerm is the index of the empty entry with which the leadership of one who is alone begins.
const ownTerm = 51

func newAlone(t *testing.T) *alone {
	t.Helper()
	e := engine.NewMemory()
	r, err := New(Config{Grants: noGrants{}, Engine: e, ElectionTicks: 10, HeartbeatTicks: 1}, 1, machineAt(t, ownTerm-1, 11), nil)
	if err != nil {
		t.Fatal(err)
	}
	a := &alone{Replica: r, t: t, writer: kv.NewWriter(e), done: make(map[*Request]Completion)}
	a.Election.Campaign()
	a.sync()
	if a.Applied() != ownTerm || !a.Leadership().Leads {
		t.Fatalf("it has applied %d, and leads: %v", a.Applied(), a.Leadership().Leads)
	}
	a.logged = nil
	return a
}

// pass goes on until nothing moves but the disk. As in a core, there is one pass after whatever has come.
func (a *alone) pass() {
	a.t.Helper()
	for more := true; more; more = a.HasWork() {
		var out Output
		err := a.Collect(a.writer, &out)
		if err == nil {
			err = a.writer.Commit()
		}
		if err != nil {
			a.t.Fatal(err)
		}
		a.Finish(&out)
		a.disk = append(a.disk, out.Awaiting...)
		for _, u := range out.Updates {
			a.logged = append(a.logged, u.Entries...)
		}
		for _, c := range out.Completions {
			a.done[c.Request] = c
		}
		for _, search := range out.ExpirySearches {
			err := search.Run(expiry.Readers{Engine: a.cfg.Engine})
			if err != nil {
				a.t.Fatal(err)
			}
			a.ExpirySearched(search)
		}
		for _, c := range out.LongReads {
			a.counts++
			if done := c.Answer(func() bool { return true }); c.NeedsLeader() {
				a.Submit(done.Request, &Output{})
			} else {
				a.done[done.Request] = done
			}
		}
	}
}

// sync lets the disk keep up until nothing moves.
func (a *alone) sync() {
	a.t.Helper()
	for a.pass(); len(a.disk) > 0; a.pass() {
		disk := a.disk
		a.disk = nil
		for i := range disk {
			a.Durable(&disk[i], &Output{})
		}
	}
}

// submit hands in a request, and lets the leader look at it.
func (a *alone) submit(ops ...command.Operation) *Request {
	a.t.Helper()
	r := &Request{Shard: 1, Operations: ops}
	a.Submit(r, &Output{})
	a.pass()
	return r
}

// replies returns the answer to a request, which must have come.
func (a *alone) replies(r *Request) []command.Reply {
	a.t.Helper()
	done, ok := a.done[r]
	if !ok || done.Err != nil {
		a.t.Fatalf("answered %v: %v", ok, done.Err)
	}
	return done.Replies
}

// args returns words as arguments.
func args(words ...string) [][]byte {
	list := make([][]byte, len(words))
	for i, w := range words {
		list[i] = []byte(w)
	}
	return list
}

func do(name string, words ...string) command.Operation { return command.New(name, args(words...)...) }

func idempotent(op command.Operation) command.Operation {
	op.Idempotent = &command.Idempotent{ID: []byte("id"), Retention: katakv.DefaultRequestRetention}
	return op
}

func TestCommandsInFlightSeeEachOther(t *testing.T) {
	a := newAlone(t)
	first := a.submit(do("incr", "n"))
	second := a.submit(do("get", "n"), do("incr", "n"), do("get", "n"))
	third := a.submit(do("append", "n", "0"), do("incrby", "n", "5"))
	if len(a.logged) != 3 || len(a.done) != 0 {
		t.Fatalf("%d entries are logged and %d requests answered; want 3 that wait for the disk", len(a.logged), len(a.done))
	}
	a.sync()
	got := [][]command.Reply{a.replies(first), a.replies(second), a.replies(third)}
	want := [][]command.Reply{
		{command.IntReply(1)},
		{command.BulkReply([]byte("1")), command.IntReply(2), command.BulkReply([]byte("2"))},
		{command.IntReply(2), command.IntReply(25)},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v; want %+v", got, want)
	}
}

// What changes nothing makes no entry. It may have seen what is not committed: so it is answered only with that.
func TestWritesThatChangeNothing(t *testing.T) {
	seen := katakv.NewRevision(ownTerm+1, 0)
	for _, tt := range []struct {
		name string
		ops  []command.Operation
		want []command.Reply
	}{
		{"SETNX", []command.Operation{do("setnx", "n", "x")}, []command.Reply{command.IntReply(0)}},
		{"SET XX of an absent key", []command.Operation{do("set", "other", "x", "xx")}, []command.Reply{{}}},
		{"DEL of an absent key", []command.Operation{do("del", "other")}, []command.Reply{command.IntReply(0)}},
		{
			"KATA SET IF ABSENT",
			[]command.Operation{kata.SetRecord([]byte("n"), nil, kata.Condition{Absent: true}, kata.Expiry{})},
			[]command.Reply{kata.Change{Revision: seen}.Reply()},
		},
		{
			"KATA DEL IF an older revision",
			[]command.Operation{kata.DeleteRecord([]byte("n"), kata.Condition{Revision: katakv.NewRevision(5, 0)})},
			[]command.Reply{kata.Change{Revision: seen}.Reply()},
		},
		{
			"GET beside it",
			[]command.Operation{do("setnx", "n", "x"), do("get", "n")},
			[]command.Reply{command.IntReply(0), command.BulkReply([]byte("1"))},
		},
		{"the same request again", []command.Operation{idempotent(do("incr", "n"))}, []command.Reply{command.IntReply(1)}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			a := newAlone(t)
			a.submit(idempotent(do("incr", "n")))
			a.logged = nil
			r := a.submit(tt.ops...)
			if len(a.logged) != 0 || len(a.done) != 0 {
				t.Fatalf("%d entries more are logged, and %d requests answered before the first one is committed", len(a.logged), len(a.done))
			}
			a.sync()
			if got := a.replies(r); !reflect.DeepEqual(got, tt.want) {
				t.Errorf("got %+v; want %+v", got, tt.want)
			}
			if got := a.done[r].Index; got != seen.Index() {
				t.Errorf("the answer is of index %d; want %d", got, seen.Index())
			}
		})
	}
}

// The replies to writes are in memory until the log tells their fate. However many want large ones, and however long
// the disk takes, there are no more than fit.
func TestRepliesThatWaitAreBounded(t *testing.T) {
	const size, many = 4 << 20, 10
	for _, write := range []command.Operation{do("incr", "n"), do("setnx", "large", "x")} {
		t.Run(write.Spec.Name, func(t *testing.T) {
			a := newAlone(t)
			a.submit(command.New("set", []byte("large"), make([]byte, size)))
			a.sync()
			a.submit(do("incr", "n")) // and the disk stands still
			var requests []*Request
			for range many {
				requests = append(requests, a.submit(write, do("get", "large")))
				a.Tick()
				a.pass()
			}
			evaluated := many - len(a.writes.proposals.queue)
			if want := maxHeldReplyBytes / size; evaluated != want {
				t.Errorf("%d replies of %d MiB wait; want %d", evaluated, size>>20, want)
			}
			a.sync()
			for _, r := range requests {
				if got := a.replies(r)[1]; len(got.Bulk) != size {
					t.Errorf("got %d bytes, %v", len(got.Bulk), got.Err)
				}
			}
		})
	}
}

// Raft takes no more while too much is not committed. What it has refused has never happened, and is evaluated once
// more.
func TestDroppedProposalsTakeEffectOnce(t *testing.T) {
	const size, many = 5 << 20, 7
	a := newAlone(t)
	var requests []*Request
	value := bytes.Repeat([]byte("x"), size) // zeros would not be logged
	for range many {
		requests = append(requests, a.submit(do("incr", "n"), command.New("kata|set", []byte("large"), value)))
	}
	if got, want := len(a.logged), maxUncommittedBytes/size; got != want {
		t.Fatalf("raft took %d entries; want %d", got, want)
	}
	a.sync()
	for i, r := range requests {
		replies := a.replies(r)
		change, err := kata.DecodeChange(&replies[1])
		if replies[0].Int != int64(i+1) || err != nil || change.Revision.Index() != a.done[r].Index {
			t.Errorf("request %d: got %d and %+v, %v, at index %d", i, replies[0].Int, change, err, a.done[r].Index)
		}
	}
}

func TestVeryLargeEntryIsProposedBehindASmallOne(t *testing.T) {
	a := newAlone(t)
	a.submit(do("incr", "n"))
	value := make([]byte, maxUncommittedBytes/2)
	a.submit(command.New("rpush", []byte("large"), value, value, value))
	if len(a.logged) != 2 {
		t.Errorf("raft took %d entries; want 2", len(a.logged))
	}
}

// aSplit gives the last slot to a new shard.
var aSplit = Members{Voters: []katakv.ReplicaID{11}, Split: &layout.Split{
	Child: 2, At: slot.All.Last, Replicas: []layout.SplitReplica{{Parent: 11, Child: 12}},
}}

// A revision tells the index of its entry before that has one.
func TestRevisionsBesideOtherEntries(t *testing.T) {
	aLearner := Members{Epoch: 2, Voters: []katakv.ReplicaID{11}, Learners: []katakv.ReplicaID{12}}
	for name, propose := range map[string]func(*alone){
		"a change of members": func(a *alone) { a.SetMembers(aLearner) },
		"a split":             func(a *alone) { a.SetMembers(aSplit) },
		"an empty entry":      func(a *alone) { a.members.membersKnown() },
	} {
		t.Run(name, func(t *testing.T) {
			a := newAlone(t)
			propose(a)
			set := kata.SetRecord([]byte("k"), nil, kata.Condition{}, kata.Expiry{})
			requests := []*Request{a.submit(set)}
			if len(a.logged) != 2 {
				t.Fatalf("%d entries are logged at a time; want 2", len(a.logged))
			}
			requests = append(requests, a.submit(set), a.submit(set))
			a.sync()
			for i, r := range requests {
				change, err := kata.DecodeChange(&a.replies(r)[0])
				if at := a.done[r].Index; err != nil || change.Revision.Index() != at {
					t.Errorf("write %d: got revision %v, %v, of the entry at %d", i, change.Revision, err, at)
				}
			}
		})
	}
}

// What came behind a split would meet fewer slots than it was evaluated with. So it waits, and is refused whole if one
// of its slots is gone by then.
func TestWritesWaitForASplit(t *testing.T) {
	a := newAlone(t)
	a.SetMembers(aSplit)
	a.pass()
	gone := slot.Range{First: aSplit.Split.At, Last: slot.All.Last}.Key("gone")
	misplaced, stays := a.submit(do("incr", "n"), do("incr", gone)), a.submit(do("incr", "n"))
	if len(a.logged) != 1 || len(a.done) != 0 {
		t.Fatalf("%d entries are logged and %d requests answered; want the split alone", len(a.logged), len(a.done))
	}
	a.sync()
	if err := a.done[misplaced].Err; err == nil || err.Code != katakv.CodeNotLeader {
		t.Errorf("who writes to a slot that is gone gets %v", err)
	}
	if got := a.replies(stays)[0]; got.Int != 1 {
		t.Errorf("got %+v; want 1", got)
	}
}

// TestRequestsWaitForTheNextEntry hands in two requests at once whose changes do not fit into one entry.
func TestRequestsWaitForTheNextEntry(t *testing.T) {
	a := newAlone(t)
	value := strings.Repeat("v", katakv.MaxValueBytes)
	a.submit(do("set", "{t}a", value))
	a.sync()
	a.logged = nil
	large, _ := (&txn.Transaction{Commands: []command.Operation{do("copy", "{t}a", "{t}b"), do("set", "{t}c", value[:700<<10])}}).Operation()
	small, next := &Request{Shard: 1, Operations: []command.Operation{do("set", "{t}d", value[:200<<10])}}, &Request{Shard: 1, Operations: []command.Operation{large}}
	a.Submit(small, &Output{})
	a.Submit(next, &Output{})
	a.sync()
	if got := a.replies(next)[0]; got.Kind != command.ReplyArray || a.replies(small)[0].Kind != command.ReplyOK || len(a.logged) != 2 {
		t.Errorf("got %+v in %d entries, want 2", got, len(a.logged))
	}
}
