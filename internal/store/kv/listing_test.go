package kv_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/workspace"
	"github.com/katakv/katakv/internal/testbed/require"
)

// flushPrefix deletes the keys that match ARGV[1], and counts them.
const flushPrefix = `local cursor, n = '0', 0
	repeat
		local page = redis.call('scan', cursor, 'match', ARGV[1])
		if #page[2] > 0 then n = n + redis.call('del', unpack(page[2])) end
		cursor = page[1]
	until cursor == '0'
	return n`

func numberedKeys(database uint8, prefix string, n int) (ops []command.Operation) {
	for i := range n {
		ops = append(ops, in(database, set(fmt.Sprint(prefix, i), "v")))
	}
	return ops
}

func keylessScript(source string, args ...string) command.Operation {
	return anySlot(do("eval", append([]string{source, "0"}, args...)...))
}

func TestScanLoopTakesLinearWork(t *testing.T) {
	const keys = 20_000
	for _, c := range []struct {
		database uint8
		prefix   string
		passes   int // over the keys
	}{{0, "wp:", 2}, {0, "{wp}:", 4}, {3, "wp:", 2}} {
		h := newHost(t)
		h.do(numberedKeys(c.database, c.prefix, keys)...)
		flush := in(c.database, keylessScript(flushPrefix, c.prefix+"*"))

		counter, reports := &recordCounter{Reader: h.e}, 0
		e := kv.NewEvaluator(counter, h.m)
		e.Attach(kv.Host{Busy: func() { reports++ }})
		_, replies := evaluate(t, e, h.m.Meta().Applied+1, h.clock, flush)
		if replies[0].Int != keys || counter.records > c.passes*keys || reports == 0 {
			t.Errorf("%+v on a shard: got %s after %d records and %d reports of progress", c, texts(replies), counter.records, reports)
		}

		h.local = everywhere(h.e.NewSnapshot())
		result := h.execute(workspace.Member{Commands: []command.Operation{flush}})
		if texts(result.Replies) != texts(replies) || h.runs > 7 {
			t.Errorf("%+v on a workspace: got %s, %v after %d runs", c, texts(result.Replies), result.Err, h.runs)
		}
	}
}

func TestListingsBetweenWritesTakeLinearWork(t *testing.T) {
	const keys = 3000
	for _, call := range []string{"'randomkey'", "'dbsize'", "'keys', '{tag}*'", "'scan', 0"} {
		p := newPlace(t)
		loop := fmt.Sprintf("for i = 1, %d do redis.call('set', 'k' .. i, 1) redis.call(%s) end return 1", keys, call)
		require.AllocBelow(t, keys*16<<10, func() { p.want(call, "1", keylessScript(loop)) })
	}
}

func TestListingsSeeOwnWrites(t *testing.T) {
	const scanAll = `local function scan(each)
			local cursor, n = '0', 0
			repeat
				local page = redis.call('scan', cursor)
				for _, key in ipairs(page[2]) do
					assert(redis.call('exists', key) == 1)
					n = n + 1
				end
				cursor = page[1]
				if each then each(n) end
			until cursor == '0'
			return n
		end
		local function counts() return scan() .. ' ' .. #redis.call('keys', '*') .. ' ' .. redis.call('dbsize') end
		`
	for source, want := range map[string]string{
		"": "300",
		"for i = 250, 399 do redis.call('set', 'k' .. i, 1) end":                                     "400",
		"counts() for i = 250, 399 do redis.call('del', 'k' .. i) end":                               "250",
		"counts() redis.call('rename', 'k1', 'k2') redis.call('pexpire', 'k3', -1)":                  "298",
		"redis.call('sadd', 's', 1) counts() redis.call('spop', 's') redis.call('hset', 'h', 1, 1)":  "301",
		"counts() redis.call('flushdb') redis.call('set', 'k1', 1)":                                  "1",
		"scan(function(n) if n > 30 then redis.call('flushdb') end end)":                             "0",
		"scan(function(n) if n > 30 then for i = 0, 199 do redis.call('del', 'k' .. i) end end end)": "100",
		"while redis.call('dbsize') > 280 do redis.call('del', redis.call('randomkey')) end":         "280",
	} {
		want = fmt.Sprintf(`"%s %[1]s %[1]s"`, want)
		for _, database := range []uint8{0, 3} {
			script, keys := in(database, keylessScript(scanAll+source+" return counts()")), numberedKeys(database, "k", 300)
			h := newHost(t)
			h.do(keys[:100]...)

			// On the shard, a third of the keys is applied, a third proposed, and a third pending.
			e, index := kv.NewEvaluator(h.e, h.m), h.m.Meta().Applied+1
			data, _ := evaluate(t, e, index, h.clock, keys[50:200]...)
			e.Proposed(data)
			_, replies := evaluate(t, e, index+1, h.clock, append(keys[150:], script)...)
			if got := text(replies[len(replies)-1]); got != want {
				t.Errorf("%q in database %d on a shard: got %s, want %s", source, database, got, want)
			}

			h.do(keys...)
			if got := h.atomically(script); got != want {
				t.Errorf("%q in database %d on a workspace: got %s, want %s", source, database, got, want)
			}
		}
	}
}

func TestKeysInAScriptExceedsOneResponse(t *testing.T) {
	h, script := newHost(t), keylessScript("return #redis.call('keys', '*')")
	for i := range 10 {
		h.do(numberedKeys(0, strings.Repeat(fmt.Sprint(i), katakv.MaxReplyBytes/9000), 1000)...)
	}
	if shard, across := h.do(script), h.atomically(script); shard != "10000" || across != shard {
		t.Errorf("got %s on a shard, and %s on a workspace", shard, across)
	}
}

func TestListingsOnAShard(t *testing.T) {
	p := newPlace(t)
	p.do(numberedKeys(0, "k", 5000)...)
	count := anySlot(do("eval_ro", "return #redis.call('keys', '*')", "0"))
	if reply := p.m.ReadAll(p.e, []command.Operation{count}, 0, false, 0)[0]; !kv.TakesTooLong(&reply) {
		t.Errorf("a long walk stays on the core: got %s", text(reply))
	}

	size, counter := keylessScript("return redis.call('dbsize')"), &recordCounter{Reader: p.e}
	p.do(size, set("new", "1"))
	_, replies := evaluate(t, kv.NewEvaluator(counter, p.m), p.m.Meta().Applied+1, p.clock, size)
	if replies[0].Int != 5001 || counter.records > 500 {
		t.Errorf("a second DBSIZE: got %s after %d records", texts(replies), counter.records)
	}

	p.prepare(participantOf(attempt(1), "a", set("a", "1")))
	if reply := read(p.m, p.e, count); !kv.NeedsLeader(&reply) {
		t.Errorf("a read passes a prepared transaction: got %s", text(reply))
	}
	e := kv.NewEvaluator(p.e, p.m)
	_, result := evaluateResult(t, e, p.m.Meta().Applied+1, p.clock, kv.Options{}, size)
	if !result.Blocker.AllKeys {
		t.Error("DBSIZE does not wait for a prepared transaction")
	}

	p = newPlace(t)
	p.m = makeReplica(t, p.e, 1, &slot.Range{Last: katakv.SlotCount - 2})
	for _, call := range []string{"'dbsize'", "'keys', '*'", "'scan', 0", "'randomkey'", "'flushdb'"} {
		if reply := apply(t, p.w, p.m, keylessScript("redis.pcall("+call+")"))[0]; !reply.LacksSlots() {
			t.Errorf("%s without all slots: got %s", call, text(reply))
		}
	}
}
