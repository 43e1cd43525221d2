package kv_test

import (
	"fmt"
	"testing"

	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
)

// fieldsExpire returns the operation that lets fields of a hash expire at noon and so many milliseconds.
func fieldsExpire(key string, after int, fields ...string) command.Operation {
	return do("hpexpireat", append([]string{key, fmt.Sprint(noon + after), "FIELDS", fmt.Sprint(len(fields))}, fields...)...)
}

// A field is gone for everybody once the shard's time is over, and its space returns soon, whether the hash is small or large, and whatever has
// become of it meanwhile.
func TestFieldsReturnTheirSpace(t *testing.T) {
	for _, size := range []int{3, 1000} {
		pairs, fields := []string{"h", "stays", "v"}, []string{}
		for i := range size {
			fields = append(fields, fmt.Sprintf("field %d", i))
			pairs = append(pairs, fields[i], "v")
		}
		for _, tt := range []struct {
			name       string
			then       []command.Operation
			key        string
			left       string // of the key, in the end
			keyMarkers int
		}{
			{"nothing", nil, "h", `["stays" "v" ]`, 0},
			{"all expire", []command.Operation{do("hdel", "h", "stays")}, "h", "[]", 0},
			{"the last one goes later", []command.Operation{fieldsExpire("h", 200_000, "stays")}, "h", `["stays" "v" ]`, 1},
			{"copied", []command.Operation{do("copy", "h", "{h}2"), do("del", "h")}, "{h}2", `["stays" "v" ]`, 0},
			{"renamed", []command.Operation{do("rename", "h", "{h}2")}, "{h}2", `["stays" "v" ]`, 0},
			{"the key was to expire with them", []command.Operation{expireAt("h", 1000), do("persist", "h")}, "h", `["stays" "v" ]`, 0},
			{"another hash", []command.Operation{do("del", "h"), do("hset", "h", "stays", "v")}, "h", `["stays" "v" ]`, 0},
			{"a string", []command.Operation{set("h", "v")}, "h", "", 0},
		} {
			t.Run(fmt.Sprintf("%d fields, %s", size, tt.name), func(t *testing.T) {
				l := newLeader(t)
				data, _ := l.propose(t, noon, append([]command.Operation{do("hset", pairs...), fieldsExpire("h", 1000, fields...)}, tt.then...)...)
				l.apply(t, data)
				l.expire(t, noon)
				if tt.left != "" {
					data, replies := l.propose(t, noon+1000, do("hexists", tt.key, fields[0]), do("hlen", tt.key), do("hkeys", tt.key))
					want := `0; 1; ["stays" ]; `
					if tt.left == "[]" {
						want = "0; 0; []; "
					}
					if replies != want {
						t.Errorf("once the time is over: got %.100s, want %s", replies, want)
					}
					if data != nil {
						l.apply(t, data)
					}
				}
				l.expire(t, noon+100_000)
				if got := text(read(l.machine, l.engine, do("type", tt.key))); tt.left == "[]" && got != "none" {
					t.Errorf("a hash without fields remains: %s", got)
				}
				if got := text(read(l.machine, l.engine, do("hgetall", tt.key))); tt.left != "" && got != tt.left {
					t.Errorf("in the end: got %.100s, want %s", got, tt.left)
				}
				subkeys := 0
				for _, n := range subkeysIn(t, l.engine) {
					subkeys += n
				}
				if markers := markersIn(t, l.engine); subkeys > 2 || len(markers) != tt.keyMarkers {
					t.Errorf("%d parts remain, and the notes %v", subkeys, markers)
				}
			})
		}
	}
}

// A hash whose fields have all expired is no key any more for anybody, although it lies there until it is swept.
func TestHashWithoutFieldsIsNoKey(t *testing.T) {
	for _, size := range []int{1, 500} {
		t.Run(fmt.Sprint(size, " fields"), func(t *testing.T) {
			l := newLeader(t)
			pairs, fields := []string{"{t}h"}, []string{}
			for i := range size {
				fields = append(fields, fmt.Sprintf("field %d", i))
				pairs = append(pairs, fields[i], "v")
			}
			data, _ := l.propose(t, noon, do("hset", pairs...), expireAt("{t}h", 100_000), fieldsExpire("{t}h", 1000, fields...), set("{t}s", "v"))
			l.apply(t, data)
			for _, tt := range []struct {
				op            command.Operation
				before, after string
			}{
				{do("exists", "{t}h", "{t}s"), "2", "1"},
				{do("type", "{t}h"), "hash", "none"},
				{do("pexpiretime", "{t}h"), fmt.Sprint(noon + 100_000), "-2"},
				{do("hlen", "{t}h"), fmt.Sprint(size), "0"},
				{keyspace.CountKeys(slot.Of([]byte("{t}"))), "2", "1"},
			} {
				if got := text(read(l.machine, l.engine, tt.op)); got != tt.before {
					t.Errorf("%s: got %s, want %s", tt.op.Args, got, tt.before)
				}
				if got := text(read(l.machine.FrozenAt(noon+1000), l.engine, tt.op)); got != tt.after {
					t.Errorf("%s once its fields have expired: got %s, want %s", tt.op.Args, got, tt.after)
				}
			}
			// Who writes there makes a new key, which does not expire with the old one.
			data, replies := l.propose(t, noon+1000, do("renamenx", "{t}s", "{t}h"), do("del", "{t}h"), do("hset", "{t}h", "f", "v"))
			if want := `1; 1; 1; `; replies != want {
				t.Errorf("got %s, want %s", replies, want)
			}
			l.apply(t, data)
			l.expire(t, noon+200_000)
			if got := text(read(l.machine, l.engine, do("hgetall", "{t}h"))); got != `["f" "v" ]` {
				t.Errorf("later: %s", got)
			}
			if subkeys := subkeysIn(t, l.engine); len(subkeys) > 0 {
				t.Errorf("parts remain: %v", subkeys)
			}
		})
	}
}

// Fields of a large hash are deleted without the pauses for requests. Other keys that are due still wait for those.
func TestPromptFieldsDoNotHurryOtherKeys(t *testing.T) {
	const keys, fields, millis, batchesAllowed = 20_000, 300, 500, 500/10 + 1
	c := &cache{newLeader(t), noon}
	for _, key := range names("key", keys) {
		c.do(t, set(key, "v"), expireAt(key, 60_000))
	}
	for i, field := range names("field", fields) {
		c.do(t, do("hsetex", "large", "pxat", fmt.Sprint(noon+60_000+i), "fields", "1", field, "value"))
	}
	if len(subkeysIn(t, c.engine)) == 0 {
		t.Fatal("the hash is not large")
	}
	c.now = noon + 60_000
	for range millis {
		c.do(t, get("other"))
	}
	isStored := len(subkeysIn(t, c.engine)) > 0
	expired := c.evaluator.TakeExpired()
	if isStored || expired > 200*batchesAllowed {
		t.Errorf("the hash is stored: %t; %d other keys were deleted; want false, and one batch for each pause", isStored, expired)
	}
}

// setExpiringFields returns an HSETEX of count numbered fields, from first on.
func setExpiringFields(key string, ttlMillis, first, count int) command.Operation {
	args := []string{key, "px", fmt.Sprint(ttlMillis), "fields", fmt.Sprint(count)}
	for i := range count {
		args = append(args, fmt.Sprint("field", first+i), "value")
	}
	return do("hsetex", args...)
}

// Each entry adds more fields with a short TTL to a large hash than a usual batch deletes. Entries are applied late,
// as in a cluster, so most of them cannot see the hash's marker.
func TestFieldExpiryKeepsPaceWithWrites(t *testing.T) {
	const entries, fieldsPerEntry, millisPerEntry, ttlMillis, maxUnapplied = 100, 1000, 10, 100, 2
	l := newLeader(t)
	var unapplied [][]byte
	for entry := range entries {
		now := noon + int64(entry*millisPerEntry)
		data, _ := l.propose(t, now, setExpiringFields("large", ttlMillis, entry*fieldsPerEntry, fieldsPerEntry))
		unapplied = append(unapplied, data)
		if len(unapplied) > maxUnapplied {
			l.apply(t, unapplied[0])
			unapplied = unapplied[1:]
		}
	}
	stored := 0
	for _, subkeys := range subkeysIn(t, l.engine) {
		stored += subkeys / 2 // a field and its entry in the expiry index
	}
	// A sweep that has caught up pauses for 50 ms.
	const most = (ttlMillis + 100) / millisPerEntry * fieldsPerEntry
	if stored == 0 || stored > most {
		t.Errorf("%d fields are stored, want some, and at most %d", stored, most)
	}
}
