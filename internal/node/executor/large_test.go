package executor_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
)

// backlog is enough keys for a script to reserve whole shards.
const backlog = 17_000

// fill sets the keys of the backlog. Their TTL is a Lua expression of i.
func (c *cluster) fill(ttl string) {
	source := fmt.Sprintf("for i = 0, %d do redis.call('set', 'k' .. i, 1, 'px', %s) end", backlog-1, ttl)
	lastReply(c, eval(source), nil, effort{2, 1})
}

const flushBacklog = `local cursor, n = '0', 0
	repeat
		local page = redis.call('scan', cursor, 'match', 'k*')
		for _, key in ipairs(page[2]) do n = n + redis.call('del', key) end
		cursor = page[1]
	until cursor == '0'
	return n`

// Another client keeps changing keys that it has just created, which no earlier run has used.
func TestLargeScriptOutlastsWritersOfNewKeys(t *testing.T) {
	c, created := newCluster(t), backlog
	c.fill("1e9")
	c.runTime = 15 * time.Second
	write := func(c *cluster) {
		if len(c.propose(operation("set", keyAt(created), "1")).Replies) > 0 {
			created++
		}
		for i := max(created-20, backlog); i < created; i++ {
			c.propose(operation("set", keyAt(i), "2", "xx"))
		}
	}
	if got := lastReply(c, eval(flushBacklog), write, effort{3, 20}).Int; got <= backlog {
		t.Errorf("deleted %d of %d keys", got, created)
	}
	if c.leaders[0].HasReservations() || c.leaders[1].HasReservations() {
		t.Error("a shard stays reserved")
	}
}

func TestLargeScriptOverExpiringKeysFinishes(t *testing.T) {
	c := newCluster(t)
	c.fill("100 * i + 5000")
	c.runTime = 4 * time.Second
	faster := func(c *cluster) {
		c.runTime -= c.runTime / 5 // a scheduled run then ends far too early
		c.Now += 300 * time.Millisecond
	}
	if lastReply(c, sumOf(backlog, "redis.call('del', k)", ""), faster, effort{1, 2}).Int == 0 {
		t.Error("all keys expired before the script finished")
	}
}

func TestSlowScripts(t *testing.T) {
	for name, test := range map[string]struct {
		source string
		others func(*cluster)
		limit  effort
	}{
		"uses the time":           {"redis.call('xadd', 'a', '*', 'f', 1) return redis.call('incr', 'c')", nil, effort{1, 1}},
		"names a key by the time": {"return redis.call('incr', 'c' .. redis.call('time')[1])", nil, effort{1, 8}},
		"has contended keys":      {"redis.call('hlen', 'a') return redis.call('incr', 'c')", writeBoth, effort{2, 2}},
		"loops on a missing key":  {"repeat until redis.call('get', 'b') return redis.call('incr', 'c')", nil, effort{1, 2}},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			c.do("set", "b", "1")
			c.runTime = 12 * time.Second
			if got := lastReply(c, eval(test.source), test.others, test.limit).Int; got == 0 {
				t.Error("the counter was not incremented")
			}
		})
	}
}

func TestOversizedCommitIsNotRepeated(t *testing.T) {
	f, commits := newFixture(t), 0
	f.Intercept = func(b *router.Batch) bool {
		if b.Atomic != nil {
			commits++
			b.Refuse(katakv.Errorf(katakv.CodeTooLarge, "refused"))
		}
		return b.Atomic != nil
	}
	f.submit(script(incrementBoth, "a", "b"))
	if f.Run(); commits != 1 {
		t.Errorf("got %d commits, want 1", commits)
	}
}

// supervisor counts the runs of scripts, and ends each with err.
type supervisor struct {
	runs int
	err  *katakv.Error
}

func (*supervisor) Memory() command.ScriptMemory               { return command.ScriptMemory{HeldBytes: 32 << 20} }
func (*supervisor) Poll(*command.ScriptRun) *katakv.Error      { return nil }
func (*supervisor) Hold(*command.ScriptRun, int) *katakv.Error { return nil }
func (*supervisor) Swallowed(*command.Spec, *katakv.Error)     {}

func (*supervisor) Spool(command.Encoding, func(command.ResultWriter)) command.Reply {
	panic("no result is large")
}

func (s *supervisor) End(*command.ScriptRun) *katakv.Error {
	s.runs++
	return s.err
}

func TestKilledScriptDoesNotRunAgain(t *testing.T) {
	for _, call := range []string{"'set', 'c', 1", "'incr', 'c'", "'keys', '*'"} {
		c := newCluster(t)
		c.scripts.err = command.ErrScriptKilled
		err := c.run(eval("redis.call("+call+")"), nil, effort{})[0].Reply.Err
		if !command.EndedBySupervisor(err) || c.scripts.runs != 1 || c.do("exists", "c").Int != 0 {
			t.Errorf("%s: got %v after %d runs", call, err, c.scripts.runs)
		}
	}
}

func TestEndlessScriptsEnd(t *testing.T) {
	for call, runs := range map[string]int{"'keys', i .. '*'": 13, "'set', i, 1": 1} {
		c := newCluster(t)
		c.runTime = c.View.Map.Settings.ScriptTimeLimit() / 6
		err := c.run(eval("for i = 1, 1e15 do redis.call("+call+") end"), nil, effort{})[0].Reply.Err
		if err == nil || err.Code != katakv.CodeTooLarge || c.scripts.runs != runs {
			t.Errorf("%s: got %v after %d runs, want a limit after %d", call, err, c.scripts.runs, runs)
		}
	}
}
