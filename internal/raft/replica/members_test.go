package replica

import (
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/raftlog"
)

// TestWhoHasLeftVotes: a replica that was removed while it led has entries that nobody else has. Members that do not
// know yet that it is gone ask for its vote, and get it if they have what it knows to be committed.
func TestWhoHasLeftVotes(t *testing.T) {
	const applied, last = 50, 60
	for _, c := range []struct {
		name    string
		voters  []uint64
		index   uint64 // where the candidate's log ends
		granted bool
	}{
		{"a member, and the candidate has less", []uint64{11, 12, 13}, applied, false},
		{"a member, and the candidate has as much", []uint64{11, 12, 13}, last, true},
		{"who has left, and the candidate has less than its log", []uint64{12, 13, 14}, applied, true},
		{"who has left, and the candidate has less than what is committed", []uint64{12, 13, 14}, applied - 1, false},
	} {
		logged := &raftlog.RecoveredReplica{
			Shard: 1, Replica: 11, HardState: &raftpb.HardState{Term: new(uint64(2)), Vote: new(uint64(11)), Commit: new(uint64(applied))},
		}
		for index := uint64(applied); index <= last; index++ {
			logged.Entries = append(logged.Entries, &raftpb.Entry{Index: new(index), Term: new(uint64(2))})
		}
		e := engine.NewMemory()
		r, err := New(Config{Grants: noGrants{}, Engine: e, ElectionTicks: 10, HeartbeatTicks: 1}, 1, machineAt(t, applied, c.voters...), logged)
		if err != nil {
			t.Fatal(err)
		}
		r.Step(&raftpb.Message{
			Type: raftpb.MsgPreVote.Enum(), From: new(uint64(12)), To: new(uint64(11)), Term: new(uint64(3)),
			Index: new(c.index), LogTerm: new(uint64(2)),
		}, wire.GrantSeries{})
		if got := grantsVote(t, r, e); got != c.granted {
			t.Errorf("%s: granted %v, want %v", c.name, got, c.granted)
		}
	}
}

// grantsVote reports whether what a replica says next is a vote for somebody.
func grantsVote(t *testing.T, r *Replica, e engine.Engine) bool {
	t.Helper()
	var out Output
	if err := r.Collect(kv.NewWriter(e), &out); err != nil {
		t.Fatal(err)
	}
	r.Finish(&out)
	for i := range out.Awaiting {
		r.Durable(&out.Awaiting[i], &out)
	}
	for _, m := range out.Messages {
		if m.Message.GetType() == raftpb.MsgPreVoteResp && katakv.ReplicaID(m.Message.GetTo()) == 12 {
			return !m.Message.GetReject()
		}
	}
	return false
}
