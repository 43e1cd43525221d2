package replica

import (
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/raftlog"
)

// TestLeaderContradictsTheLog: a replica whose log holds entries up to 60 of term 2, of which 55 are committed, hears
// from a leader.
func TestLeaderContradictsTheLog(t *testing.T) {
	entries := func(term, first, last uint64) (list []*raftpb.Entry) {
		for index := first; index <= last; index++ {
			list = append(list, &raftpb.Entry{Index: new(index), Term: new(term)})
		}
		return list
	}
	heartbeat := func(term, commit uint64) *raftpb.Message {
		return &raftpb.Message{Type: raftpb.MsgHeartbeat.Enum(), Term: new(term), Commit: new(commit)}
	}
	appends := func(term, previous, previousTerm uint64, list []*raftpb.Entry) *raftpb.Message {
		return &raftpb.Message{
			Type: raftpb.MsgApp.Enum(), Term: new(term), Index: new(previous), LogTerm: new(previousTerm), Entries: list, Commit: new(uint64(50)),
		}
	}
	const sound, forgotten, elsewhere = "sound", "forgotten here", "forgotten elsewhere"
	for _, test := range []struct {
		name string
		m    *raftpb.Message
		want string
	}{
		{"everything is committed", heartbeat(2, 60), sound},
		{"more is committed than the log holds", heartbeat(2, 61), forgotten},
		{"so says a leader that is none any more", heartbeat(1, 61), sound},
		{"committed entries come again", appends(3, 51, 2, entries(2, 52, 56)), sound},
		{"entries that are not committed are replaced", appends(3, 55, 2, entries(3, 56, 57)), sound},
		{"committed entries are replaced", appends(3, 52, 2, entries(3, 53, 53)), elsewhere},
		{"the last committed entry is another one", appends(3, 54, 3, nil), elsewhere},
		{"so says a leader that is none any more", appends(1, 54, 1, nil), sound},
		{"it is older than what is kept in memory", appends(3, 40, 1, nil), sound},
		{"an entry before those in memory has a later term than they", appends(3, 40, 3, nil), elsewhere},
		{"the append follows another entry at the commit index", appends(3, 55, 3, nil), elsewhere},
	} {
		r, err := New(Config{Grants: noGrants{}, ElectionTicks: 10, HeartbeatTicks: 1}, 1, machineAt(t, 50, 11, 12, 13), &raftlog.RecoveredReplica{
			Shard: 1, Replica: 11, Entries: entries(2, 45, 60),
			HardState: &raftpb.HardState{Term: new(uint64(2)), Vote: new(uint64), Commit: new(uint64(55))},
		})
		if err != nil {
			t.Fatal(err)
		}
		test.m.From, test.m.To = new(uint64(12)), new(uint64(11))
		got := sound
		func() {
			defer func() {
				switch cause := recover().(type) {
				case nil:
				case *ContradictionError:
					if got = elsewhere; cause.Forgotten {
						got = forgotten
					}
				default:
					panic(cause)
				}
			}()
			r.Step(test.m, wire.GrantSeries{})
		}()
		if got != test.want {
			t.Errorf("%s: got %s, want %s", test.name, got, test.want)
		}
	}
}

// TestMemberAcknowledgesMoreThanTheLeaderHas expects one append at the leader's last entry for each heartbeat response.
func TestMemberAcknowledgesMoreThanTheLeaderHas(t *testing.T) {
	a := newAlone(t)
	term := uint64(a.Leadership().Term)
	respond := func(kind raftpb.MessageType, index uint64) {
		a.Step(&raftpb.Message{
			Type: kind.Enum(), From: new(uint64(12)), To: new(uint64(11)), Term: new(term), Index: new(index),
		}, wire.GrantSeries{})
	}
	for range 2 {
		respond(raftpb.MsgAppResp, ownTerm+1)
		respond(raftpb.MsgAppResp, ownTerm+1)
		sent := takeAll(&a.raft.outbox)
		if len(sent) != 1 || sent[0].GetIndex() != ownTerm || sent[0].GetLogTerm() != term || sent[0].GetTo() != 12 {
			t.Fatalf("got %v, want one append after entry %d of term %d", sent, ownTerm, term)
		}
		respond(raftpb.MsgHeartbeatResp, 0)
	}
	respond(raftpb.MsgAppResp, ownTerm)
	if len(a.raft.outbox) > 0 {
		t.Errorf("got %v for the last entry", a.raft.outbox)
	}
}
