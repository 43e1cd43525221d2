package kv_test

import (
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/kv"
)

// testSupervisor kills scripts at their first poll, or at their end.
type testSupervisor struct {
	memory        command.ScriptMemory
	atPoll, atEnd *katakv.Error
	swallowed     []string
}

func (s *testSupervisor) Memory() command.ScriptMemory               { return s.memory }
func (s *testSupervisor) Poll(*command.ScriptRun) *katakv.Error      { return s.atPoll }
func (s *testSupervisor) Hold(*command.ScriptRun, int) *katakv.Error { return nil }
func (s *testSupervisor) End(*command.ScriptRun) *katakv.Error       { return s.atEnd }

func (s *testSupervisor) Swallowed(spec *command.Spec, _ *katakv.Error) {
	s.swallowed = append(s.swallowed, spec.Name)
}

func (s *testSupervisor) Spool(command.Encoding, func(command.ResultWriter)) command.Reply {
	return command.Spooled{Bytes: 1, ID: 1}.Reply()
}

func supervisedPlace(t *testing.T, heldBytes int) (*place, *testSupervisor) {
	p, s := newPlace(t), &testSupervisor{memory: command.ScriptMemory{HeldBytes: heldBytes}}
	p.scripts = s
	return p, s
}

func scriptOnA(source string) command.Operation { return do("eval", source, "1", "a") }

// beyondFixedLimits makes more calls than a script without a supervisor may.
const beyondFixedLimits = `for i = 1, 90000 do redis.call('incr', 'a') end `

func (p *place) wantError(words string, op command.Operation) {
	p.t.Helper()
	if got := p.do(op); !strings.Contains(got, words) {
		p.t.Errorf("%.200s: got %.200s, want an error with %q", op.Args, got, words)
	}
}

func TestScriptsRunLong(t *testing.T) {
	p, s := supervisedPlace(t, 1<<20)
	e, reports := kv.NewEvaluator(p.e, p.m), 0
	e.Attach(kv.Host{Scripts: s, Busy: func() { reports++ }})
	_, replies := evaluate(t, e, p.m.Meta().Applied+1, noon, scriptOnA(beyondFixedLimits+`return redis.call('incr', 'a')`))
	if got := text(replies[0]); got != "90001" {
		t.Errorf("got %s, want 90001", got)
	}
	if reports == 0 || !e.Exhausted() {
		t.Errorf("%d reports of progress; the pass ends: %t", reports, e.Exhausted())
	}
}

func TestScriptMemoryCountsWhatIsHeld(t *testing.T) {
	p, _ := supervisedPlace(t, 4<<20)
	p.want("fill", "nil", scriptOnA(`for i = 1, 100 do redis.call('rpush', 'a', ('x'):rep(1e5)) end`))
	p.want("reads 140 MB in pages", "nil", scriptOnA(`for i = 1, 700 do local page = redis.call('lrange', 'a', 0, 1) end`))
	for _, source := range []string{
		`local t = {} for i = 1, 100 do t[i] = redis.call('lindex', 'a', 0) end`,
		`redis.pcall('lrange', 'a', 0, -1)`,
		`for i = 1, 100 do redis.call('publish', 'c', ('x'):rep(1e5)) end`,
		`local t, s = {}, ('x'):rep(1e5) for i = 1, 100 do t[i] = s end return t`,
	} {
		p.wantError("too-large: the script takes too much memory", scriptOnA(`redis.call('lpop', 'a') `+source))
	}
	p.want("after the refusals", "100", do("llen", "a"))
}

func TestSmallNodeLimitsTheChangesOfAScript(t *testing.T) {
	p, s := supervisedPlace(t, 1<<20)
	s.memory.ChangeBytes = 1 << 20
	p.wantError("too-large: the script changes too much", scriptOnA(`for i = 1, 30000 do redis.call('set', '{a}' .. i, 1) end`))
	p.want("writes that replace each other", `OK; nil`, set("a", "1"), scriptOnA(beyondFixedLimits))
	p.want("their result", `"90001"`, get("a"))
}

func TestKilledScriptIsRolledBack(t *testing.T) {
	p, s := supervisedPlace(t, 1<<20)
	const want = `OK; error invalid: Script killed by user with SCRIPT KILL...`
	s.atEnd = command.ErrScriptKilled
	p.want("at its end", want, set("a", "1"), scriptOnA(beyondFixedLimits))
	p.want("after it", `"1"`, get("a"))
	s.atPoll, s.atEnd = command.ErrScriptKilled, nil
	p.want("in pcall", want, set("a", "1"), scriptOnA(`while true do pcall(redis.call, 'incr', 'a') end`))
	p.want("after it", `"1"`, get("a"))
}

func TestPreparedScriptOutlastsTheLimitsOfTheNextLeader(t *testing.T) {
	p, _ := supervisedPlace(t, 16<<20)
	script := scriptOnA(`local s = ('x'):rep(1e6) ` + beyondFixedLimits)
	for i, next := range []command.ScriptSupervisor{nil, &testSupervisor{memory: command.ScriptMemory{HeldBytes: 1, ChangeBytes: 1}}} {
		id, first := attempt(uint64(i+1)), p.scripts
		if answer := p.prepare(shardParticipant(id, script)); answer.Outcome != txn.ParticipantLogged {
			t.Fatalf("got %+v", answer)
		}
		p.scripts = next
		p.do(txn.StepOf(id, 0, txn.StepCommit))
		p.scripts = first
	}
	p.want("both transactions", `"180000"`, get("a"))
}

func TestLimitErrorsInScriptsAreReportedOnce(t *testing.T) {
	p, s := supervisedPlace(t, 1<<20)
	const call = `('set', ('k'):rep(70000), 1)`
	p.wantError("too-large: key of 70000 bytes", scriptOnA(`redis.call`+call))
	p.want("caught", "1", scriptOnA(`redis.pcall`+call+` return 1`))
	if len(s.swallowed) != 1 || s.swallowed[0] != "set" {
		t.Errorf("swallowed: %v", s.swallowed)
	}
}

func TestScriptCreatesCollectionsAfterAMillionWrites(t *testing.T) {
	p, _ := supervisedPlace(t, 1<<20)
	p.want("script", "nil", scriptOnA(`for i = 1, 1100000 do redis.call('incr', 'a') end
		for i = 1, 200 do redis.call('sadd', '{a}1', 'x' .. i) redis.call('sadd', '{a}2', 'y' .. i) end`))
	p.want("separate subkeys", "1; 0", do("sismember", "{a}1", "x1"), do("sismember", "{a}1", "y1"))
}

func TestScriptMovesMostOfAnEntryOutOfASortedSet(t *testing.T) {
	p, _ := supervisedPlace(t, 256<<20)
	for _, members := range []string{"1, 2200", "2201, 4400", "4401, 6600"} {
		p.want("fill", "nil", scriptOnA(`for i = `+members+` do redis.call('zadd', 'a', i, i .. ('x'):rep(1e4)) end`))
	}
	p.want("move", "nil", scriptOnA(`local due = redis.call('zrangebyscore', 'a', 0, 5500)
		redis.call('zremrangebyrank', 'a', 0, #due - 1)
		for _, job in ipairs(due) do redis.call('rpush', '{a}ready', job) end`))
	p.want("sizes", "1100; 5500", do("zcard", "a"), do("llen", "{a}ready"))
}

func TestLongReadOnlyScriptLeavesTheCore(t *testing.T) {
	p := newPlace(t)
	for source, leaves := range map[string]bool{`while true do end`: true, `return #('x'):rep(1e7)`: true, `return 1`: false} {
		replies := p.m.ReadAll(p.e, []command.Operation{do("eval_ro", source, "0")}, noon, true, 0)
		if kv.TakesTooLong(&replies[0]) != leaves {
			t.Errorf("%s: got %s", source, text(replies[0]))
		}
	}
}

func TestSpooledResultIsNotStoredForARetry(t *testing.T) {
	p, _ := supervisedPlace(t, 1<<20)
	op := scriptOnA(`redis.call('incr', 'a') return ('x'):rep(3e5)`)
	op.Encoding, op.Idempotent = command.RESP2, command.NodeIdempotent(2, 1)
	if _, replies := evaluateAndApply(p, op); replies[0].Kind != command.ReplySpooled {
		t.Fatalf("got %.100s", text(replies[0]))
	}
	p.wantError("the write was applied, but its reply was lost", op)
}
