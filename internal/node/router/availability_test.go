package router_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
)

// burst is a router whose next effects have one group. Its even members need shards 3 and 1, its odd ones 2 and 1.
type burst struct {
	*harness
	members []*router.Batch
	// silent is a node that answers nothing.
	silent katakv.NodeID
	// intercept may replace the answer to a prepare.
	intercept func(*txn.Participant, *command.Reply)
	// tookOver makes the primary report a commit when it is asked to abort.
	tookOver bool
	attempts map[txn.ID]bool
}

// incr is the command of a burst. The SETs of one shard would share a reply.
func incr(key []byte) command.Operation { return command.New("incr", key) }

func newBurst(t *testing.T) *burst {
	b := &burst{harness: newHarness(t), attempts: make(map[txn.ID]bool)}
	for i := range 8 {
		first := b.key(katakv.ShardID(3-i%2), i)
		b.members = append(b.members, b.startAtomic(&client{}, incr(first), incr(b.key(1, i))))
	}
	return b
}

// run answers requests until there are none. No time passes.
func (b *burst) run() {
	for fx := b.router.Effects(); len(fx.Submit)+len(fx.Frames) > 0; fx = b.reply(&fx, b.execute) {
		fx.Frames = slices.DeleteFunc(fx.Frames, func(f router.Frame) bool { return f.To == b.silent })
	}
}

// execute answers each command of a prepare with its key.
func (b *burst) execute(op *command.Operation) command.Reply {
	if !txn.IsPrepare(op) {
		if _, _, step, _ := txn.ParseStep(op.Args); step == txn.StepAbort && !b.tookOver {
			return state(txn.Aborted)(op)
		}
		return state(txn.Committed)(op)
	}
	p, _ := txn.ParseParticipant(op.Args)
	b.attempts[p.Transaction] = true
	answer := txn.ParticipantAnswer{Outcome: txn.ParticipantLogged}
	for i := range p.Commands {
		answer.Replies = append(answer.Replies, command.BulkReply(p.Commands[i].Key(0)))
	}
	reply := answer.Reply()
	if b.intercept != nil {
		b.intercept(p, &reply)
	}
	return reply
}

// want checks the members: + has its own replies, E an error, W a failed watch, and . no answer.
func (b *burst) want(results string) {
	b.t.Helper()
	got := ""
	for _, m := range b.members {
		foreign := func(c router.Call) bool { return string(c.Reply.Bulk) != string(c.Operation.Key(0)) }
		switch {
		case m.Atomic.Err != nil:
			got += "E"
		case m.Atomic.Changed:
			got += "W"
		case slices.ContainsFunc(m.Calls, foreign):
			got += "."
		default:
			got += "+"
		}
	}
	if got != results {
		b.t.Fatalf("got results %s, want %s", got, results)
	}
}

// failFirst gives a reply to each prepare with the first key of the first member.
func (b *burst) failFirst(with command.Reply) {
	b.intercept = func(p *txn.Participant, reply *command.Reply) {
		if string(p.Commands[0].Key(0)) == string(b.key(3, 0)) {
			*reply = with
		}
	}
}

func TestGroupCommitsOnce(t *testing.T) {
	b := newBurst(t)
	b.run()
	b.want("++++++++")
	b.tick(100 * time.Millisecond)
	b.run()
	if f := b.router.Transactions(); len(b.attempts) != 1 || f.Committed != 8 || f.Unfinished != 0 {
		t.Errorf("got %d attempts, %+v", len(b.attempts), f)
	}
	if index, _ := b.members[7].Session.Seen(2); index != 8 {
		t.Errorf("the last member's session has seen index %d of shard 2, want 8", index)
	}
}

func TestGroupCombinesMSets(t *testing.T) {
	h := newHarness(t)
	mset := func(n int) command.Operation {
		return command.New("mset", h.key(1, n), fmt.Append(nil, n), h.key(2, n), []byte("v"))
	}
	members := []*router.Batch{
		h.startAtomic(&client{}, mset(0)), h.startAtomic(&client{}, mset(1), command.New("get", h.key(1, 2)), mset(2)),
	}
	fx := h.router.Effects()
	p, _ := txn.ParseParticipant(fx.Submit[0].Operations[0].Args)
	got := ""
	for i := range p.Commands {
		got += fmt.Sprintf("%s", p.Commands[i].Args)
	}
	want := fmt.Sprintf("[mset %s 0 %s 1][get %s][mset %[3]s 2]", h.key(1, 0), h.key(1, 1), h.key(1, 2))
	if got != want {
		t.Errorf("got commands %s, want %s", got, want)
	}
	h.reply(&fx, logged)
	for i, call := range slices.Concat(members[0].Calls, members[1].Calls) {
		if call.Reply.Kind != command.ReplyOK {
			t.Errorf("call %d: got %+v", i, call.Reply)
		}
	}
}

func TestGroupsFormOnlyUnderLoad(t *testing.T) {
	h := newHarness(t)
	for i, want := range []int{1, 1, 1, 1, 0, 0} {
		h.startAtomic(&client{}, set(h.key(1, i)), set(h.key(2, i)))
		if got := len(h.router.Effects().Submit); got != want {
			t.Fatalf("transaction %d sends %d local prepares, want %d", i, got, want)
		}
	}
	h.router.SetBootTime(100 * time.Millisecond)
	h.tick(100 * time.Millisecond)
	if got := len(h.router.Effects().Submit); got != 1 {
		t.Errorf("got %d local prepares behind stuck attempts, want that of one group", got)
	}
}

func TestGroupMembersFailSeparately(t *testing.T) {
	changed := txn.ParticipantAnswer{Outcome: txn.ParticipantChanged}
	for want, reply := range map[string]command.Reply{
		"E+++++++": command.ErrorReply(katakv.Errorf(katakv.CodeFull, "full")),
		"W+++++++": changed.Reply(),
		"E+E+E+E+": command.ErrorReply(katakv.Errorf(katakv.CodeUnknown, "the replies of shard 3 are lost")),
	} {
		b := newBurst(t)
		b.tookOver = reply.Err != nil && reply.Err.Code == katakv.CodeUnknown
		b.failFirst(reply)
		b.run()
		b.want(want)
	}
}

func TestGroupDropsADisconnectedMember(t *testing.T) {
	b := newBurst(t)
	b.members[3].Client, b.members[3].Received = &client{gone: true}, 1
	b.router.SetBootTime(time.Second)
	b.run()
	b.want("+++E++++")
}

func TestLeaderlessShardDelaysNoOtherTransaction(t *testing.T) {
	loseLeader := func(b *burst) { b.router.Leadership([]replica.Leadership{{Shard: 3, Term: 6}}) }
	for name, fail := range map[string]func(*burst){
		"before the group forms": loseLeader,
		"node suspected during the attempt": func(b *burst) {
			b.run()
			b.router.Suspect(3)
		},
		"election during the attempt": func(b *burst) {
			b.run()
			loseLeader(b)
			b.tick(0)
		},
		"before the failure is detected": func(b *burst) {
			b.run()
			b.tick(75 * time.Millisecond)
		},
		"prepare not sent": func(b *burst) {
			fx := b.router.Effects()
			at := slices.IndexFunc(fx.Frames, func(f router.Frame) bool { return f.To == 3 })
			unsent := fx.Frames[at]
			fx.Frames = slices.Delete(fx.Frames, at, at+1)
			b.reply(&fx, b.execute)
			b.router.Unsent(unsent)
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBurst(t)
			b.silent = 3
			fail(b)
			b.run()
			b.want(".+.+.+.+")
		})
	}
}

func TestNoGroupsWhileAShardIsLate(t *testing.T) {
	b := newBurst(t)
	b.silent = 3
	b.run()
	for _, wait := range []time.Duration{75 * time.Millisecond, 400 * time.Millisecond} {
		b.tick(wait)
		b.run()
	}
	b.members = nil
	for i := 10; i < 14; i++ {
		b.members = append(b.members, b.startAtomic(&client{}, set(b.key(katakv.ShardID(3-i%2), i)), set(b.key(1, i))))
	}
	b.run()
	b.want(".+.+")
}

func TestSlowClusterKeepsItsGroups(t *testing.T) {
	b := newBurst(t)
	fx := b.router.Effects()
	b.tick(100 * time.Millisecond)
	b.reply(&router.Effects{Submit: fx.Submit}, b.execute)
	b.tick(200 * time.Millisecond)
	b.reply(&router.Effects{Frames: fx.Frames}, b.execute)
	b.want("++++++++")
}

// Transactions with a common key are merged, and only one of them needs the shard without a leader.
func TestMergedTransactionsDoNotShareAnOutage(t *testing.T) {
	b := &burst{harness: newHarness(t), attempts: make(map[txn.ID]bool)}
	b.router.Leadership([]replica.Leadership{{Shard: 3, Term: 6}})
	for i, shard := range []katakv.ShardID{2, 2, 3, 2} {
		b.members = append(b.members, b.startAtomic(&client{}, set(b.key(1, 0)), set(b.key(shard, i))))
	}
	b.run()
	b.want("++.+")
}

func TestConflictsSuspendGroups(t *testing.T) {
	b := newBurst(t)
	conflict := txn.ParticipantAnswer{Outcome: txn.ParticipantConflict, Key: []byte("hot"), HasPriority: true}
	b.intercept = func(_ *txn.Participant, reply *command.Reply) {
		if len(b.attempts) <= 11 { // three groups, and each member alone
			*reply = conflict.Reply()
		}
	}
	b.run()
	b.want("++++++++")
	b.intercept = nil
	var attempts []int
	for range 20 {
		clear(b.attempts)
		for i := range 8 {
			b.startAtomic(&client{}, set(b.key(1, i)), set(b.key(2, i)))
		}
		b.run()
		attempts = append(attempts, len(b.attempts))
	}
	if attempts[0] != 8 || attempts[19] != 1 {
		t.Errorf("bursts take %v attempts, want 8 after the conflicts and 1 in the end", attempts)
	}
}

// The primary of the first member must not lock the keys of members that survive the loss of its nodes.
func TestGroupMembersNeedThePrimarysNodes(t *testing.T) {
	b := newBurst(t)
	b.m.Shard(3).Replicas[0].Node, b.silent = 4, 3
	b.run()
	b.want(".+.+.+.+")
}

// Only the primary can abort a group. If another node leads it, members that do not need that node stay out.
func TestGroupMembersNeedARemotePrimarysLeader(t *testing.T) {
	b := &burst{harness: newHarness(t), attempts: make(map[txn.ID]bool), silent: 3}
	for i := range 8 {
		first := b.key(katakv.ShardID(3-i%2), i)
		b.members = append(b.members, b.startAtomic(&client{}, incr(first), incr(b.key(2, 8+i))))
	}
	b.run()
	b.want(".+.+.+.+")
}
