package replica

import (
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
)

// A shard that nobody writes to keeps no time. Reads see keys expire all the same, and records go.
func TestKeysExpireInAnIdleShard(t *testing.T) {
	a, now := newAlone(t), at(0, 0)
	a.cfg.Now = &now
	a.submit(do("set", "k", "v"), do("pexpire", "k", "1000"), do("set", "l", "v"), do("pexpire", "l", "5000"))
	a.sync()
	now = at(0.05, 0.05) // it has looked for more, and rests
	a.sync()
	a.logged = nil
	read := func(level katakv.Level, op command.Operation) command.Reply {
		r := &Request{Shard: 1, Read: katakv.Consistency{Level: level}, Operations: []command.Operation{op}}
		a.Submit(r, &Output{})
		a.sync()
		return a.replies(r)[0]
	}
	for _, level := range []katakv.Level{katakv.LevelStrong, katakv.LevelEventual} {
		now = at(0.999, 0.999)
		if got, ttl := read(level, do("get", "k")), read(level, do("pttl", "k")); string(got.Bulk) != "v" || ttl.Int != 1 || len(a.logged) != 0 {
			t.Errorf("level %v: got %q, %d ms to live, %d entries; want v, 1, 0", level, got.Bulk, ttl.Int, len(a.logged))
		}
	}
	now = at(1, 1)
	if got := read(katakv.LevelStrong, do("get", "k")); got.Kind != command.ReplyNil || len(a.logged) != 1 {
		t.Errorf("when it expires: got %q and %d entries; want none, and one that moves the clock", got.Bulk, len(a.logged))
	}
	now = Time{Monotonic: 6 * time.Second, Wall: at(6, 6).Wall}
	a.sync()
	if got := read(katakv.LevelEventual, do("get", "l")); got.Kind != command.ReplyNil || len(a.logged) != 2 {
		t.Errorf("nobody has asked, and the record is %q after %d entries; want none after 2", got.Bulk, len(a.logged))
	}
}

// A read of many keys leaves the core. One that meets a key which may have expired comes back, to be answered by a
// later clock.
func TestLongReadsLeaveTheCore(t *testing.T) {
	a, now := newAlone(t), at(0, 0)
	a.cfg.Now = &now
	a.submit(do("set", "k", "v"), do("pexpire", "k", "1000"))
	a.sync()
	a.logged = nil
	many := make([]string, MaxQuickArguments)
	for i := range many {
		many[i] = "k"
	}
	for _, tt := range []struct {
		now    float64
		values int
		counts int // by then
	}{{0.999, len(many), 1}, {1, 0, 2}, {1.001, 0, 3}} {
		now = at(tt.now, tt.now)
		r, values := a.submit(do("mget", many...)), 0
		a.sync()
		replies := a.replies(r)[0].Array
		for _, value := range replies {
			if value.Kind == command.ReplyBulk {
				values++
			}
		}
		if len(replies) != len(many) || values != tt.values || a.counts != tt.counts {
			t.Errorf("after %v s: got %d replies, %d values, %d long reads; want %+v", tt.now, len(replies), values, a.counts, tt)
		}
	}
}

// Who asks for the keys of a shard is told of none that has expired, although no entry has shown that yet.
func TestListingsLeaveOutWhatHasExpired(t *testing.T) {
	scan := keyspace.ScanOptions{Count: 10}
	for name, op := range map[string]command.Operation{
		"DBSIZE": keyspace.CountRange(slot.All), "KEYS": keyspace.ListRange(slot.All, []byte("*"), 1000, 1000),
		"SCAN": scan.ScanRange(slot.All.Last, true), "SCAN of a large slot": scan.ScanRange(slot.All.Last, false),
	} {
		a, now := newAlone(t), at(0, 0)
		a.cfg.Now = &now
		a.submit(do("set", "k", "v"), do("pexpire", "k", "1000"), do("set", "{k}l", "v"), do("pexpire", "{k}l", "9000"))
		a.sync()
		now = at(0.9, 0.9) // it has looked for more, and rests
		a.sync()
		for _, tt := range []struct {
			now  float64
			keys int64
		}{{0.999, 2}, {1, 1}} {
			now = at(tt.now, tt.now)
			r := a.submit(op)
			a.sync()
			if page, err := keyspace.DecodeKeyPage(&a.replies(r)[0]); err != nil || page.Count != tt.keys {
				t.Errorf("%s after %v s: %d keys (%v); want %d", name, tt.now, page.Count, err, tt.keys)
			}
		}
	}
}
