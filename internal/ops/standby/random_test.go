package standby_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/ops/standby"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/testbed/require"
)

// TestPromotionAtAnyInstant replicates random commands on all types while requests are lost, repeated and late, answers
// break off, shards split, histories are trimmed and appliers compete. Whenever the fence is open, and after the
// promotion, the standby must equal the primary at a cut, although its own clock is an hour ahead.
func TestPromotionAtAnyInstant(t *testing.T) {
	for _, seed := range require.Seeds(t, 8) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			r := &randomRun{pair: newPair(t, 1+random.IntN(4), 1+random.IntN(4)), random: random}
			r.standby.now += 3_600_000
			r.run()
		})
	}
}

type randomRun struct {
	*pair
	random *rand.Rand
	late   []command.Operation
	rival  *standby.Applier
	nested bool
}

var errLost = katakv.Errorf(katakv.CodeUnknown, "lost")

func (r *randomRun) chance(oneIn int) bool { return r.random.IntN(oneIn) == 0 }
func (r *randomRun) anySlot() katakv.Slot  { return katakv.Slot(r.random.IntN(katakv.SlotCount)) }

func (r *randomRun) run() {
	r.writeMany(40)
	r.between, r.answer, r.deliver = r.writeOne, r.breakOff, r.deliverBadly
	r.rival = standby.NewApplier(r, r.link, standby.Origin{})
	for range 20 + r.random.IntN(30) {
		r.writeMany(r.random.IntN(15))
		switch r.random.IntN(25) {
		case 0:
			r.primary.trim(r.anySlot())
		case 1, 2:
			r.primary.split(r.anySlot())
		case 3:
			r.restart()
		case 4:
			r.applier.MaxStagedBytes = 1
		}
		_, _ = r.step()
		r.standby.sweep()
	}
	for {
		state, err := standby.Promote(r, r.link, false)
		if errors.Is(err, standby.ErrInconsistent) {
			_, _ = r.step()
		}
		if err != nil {
			continue
		}
		for _, op := range r.late {
			r.standby.execute(op)
		}
		r.wantLiveContentAt(state)
		return
	}
}

// wantLiveContentAt compares after a promotion. The promoted shards have deleted expired keys since, so both sides
// leave out what has a TTL.
func (r *randomRun) wantLiveContentAt(state standby.State) {
	lasting := func(content string) (kept []string) {
		for line := range strings.Lines(content) {
			if !strings.Contains(line, "ttl") {
				kept = append(kept, line)
			}
		}
		return kept
	}
	got, want := lasting(r.standby.content()), lasting(r.primary.contents[state.Instant.UnixMilli()])
	if fmt.Sprint(got) != fmt.Sprint(want) {
		r.t.Fatalf("the promoted standby has\n%s\nbut the primary had\n%s", got, want)
	}
}

func (r *randomRun) breakOff(answer []byte) []byte {
	if r.chance(8) {
		return answer[:r.random.IntN(len(answer))]
	}
	return answer
}

func (r *randomRun) deliverBadly(op command.Operation) command.Reply {
	switch r.random.IntN(120) {
	case 0:
		r.standby.split(r.anySlot())
	case 1:
		r.late = append(r.late, op)
		return command.ErrorReply(errLost)
	case 2:
		r.standby.execute(op)
		return command.ErrorReply(errLost)
	case 3, 4, 5:
		r.late = append(r.late, op)
	case 6, 7, 8, 9:
		if len(r.late) > 0 {
			r.standby.execute(r.late[r.random.IntN(len(r.late))])
		}
	case 10:
		if !r.nested {
			r.nested = true
			_, _ = r.rival.Step(r, r.applier.State().Until)
			r.nested = false
		}
	}
	reply := r.standby.execute(op).Reply
	if reply.Err != nil {
		r.t.Fatalf("%s: %v", op.Spec.Name, reply.Err)
	}
	r.checkFence()
	return reply
}

func (r *randomRun) checkFence() {
	fence := standby.Fence(r.standby.execute(standby.ReadFence()).Reply.Bulk)
	if fence == "" || fence.Closed() || !r.chance(3) {
		return
	}
	quiet := &pair{standby: r.standby, deliver: func(op command.Operation) command.Reply { return r.standby.execute(op).Reply }}
	state, err := standby.ReadState(quiet)
	must(r.t, err)
	r.wantContentAt(state.Instant)
}

func (r *randomRun) writeMany(n int) {
	for range n {
		r.writeOne()
	}
}

// writeOne writes an entry with a few commands on one slot.
func (r *randomRun) writeOne() {
	r.primary.now += int64(r.random.IntN(20))
	database, tag := []uint8{0, 0, 0, 3, slot.Single}[r.random.IntN(5)], r.random.IntN(4)
	ops := make([]command.Operation, 1+r.random.IntN(3))
	for i := range ops {
		ops[i] = r.command(database, tag)
	}
	s := r.primary.shardAt(ops[0].Slot())
	switch r.random.IntN(150) {
	case 0:
		ops = append(ops, keyspace.FlushRange(*s.Meta().Slots, true))
	case 1, 2:
		ops = []command.Operation{operation(slot.Functions, "set", "libraries", r.random.Int())}
		s = r.primary.shardAt(ops[0].Slot())
	}
	r.primary.write(s, ops...)
}

func (r *randomRun) command(database uint8, tag int) command.Operation {
	family := []string{"", "ttl"}[r.random.IntN(2)]
	key := func(kind string) string { return fmt.Sprintf("{%d}%s%s%d", tag, family, kind, r.random.IntN(2)) }
	n, value := r.random.IntN(300), strings.Repeat(fmt.Sprint(r.random.IntN(10)), 1+r.random.IntN(400))
	many := func(name, kind string, element func(i int) []any) command.Operation {
		args := []any{key(kind)}
		for i := range n + 1 {
			args = append(args, element(i)...)
		}
		return operation(database, name, args...)
	}
	kind := []string{"string", "list", "hash", "set", "zset", "stream"}[r.random.IntN(6)]
	switch r.random.IntN(19) {
	case 0:
		return operation(database, "set", key("string"), value)
	case 1:
		return operation(database, "setrange", key("string"), n*n*4, value)
	case 2:
		return many("rpush", "list", func(int) []any { return []any{value} })
	case 3:
		return operation(database, "lpop", key("list"), n)
	case 4:
		return many("hset", "hash", func(i int) []any { return []any{i, value} })
	case 5:
		return operation(database, "hdel", key("hash"), n)
	case 6:
		return many("sadd", "set", func(i int) []any { return []any{fmt.Sprint("member", i*n)} })
	case 7:
		return operation(database, "spop", key("set"), n)
	case 8:
		return many("zadd", "zset", func(i int) []any { return []any{i * n % 97, i} })
	case 9:
		return operation(database, "zpopmin", key("zset"), n)
	case 10, 11:
		return operation(database, "xadd", key("stream"), "MAXLEN", 1+n%20, "*", "field", strings.Repeat(value, 8))
	case 12, 13:
		return operation(database, "rename", key(kind), key(kind))
	case 14:
		return operation(database, "copy", key(kind), key(kind), "REPLACE")
	case 15:
		return operation(database, "del", key(kind))
	}
	if family = "ttl"; r.chance(3) {
		return operation(database, "hpexpire", key("hash"), 1+n*3, "FIELDS", 1, n%10)
	}
	return operation(database, "pexpire", key(kind), 1+n*3)
}
