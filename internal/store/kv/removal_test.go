package kv_test

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/command/patch"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/logical"
	"github.com/katakv/katakv/internal/testbed/require"
)

// drawRemoval returns a command that fills, trims or reads a list or a sorted set of up to some thousand elements.
func drawRemoval(rng *rand.Rand) command.Operation {
	n := func(most int) string { return fmt.Sprint(rng.IntN(most)) }
	member := func(i int) string { return fmt.Sprint(i, strings.Repeat("m", i%3*200)) }
	many := func(name, key string, of func(i int) []string) command.Operation {
		args := []string{key}
		for range rng.IntN(1200) {
			args = append(args, of(rng.IntN(3000))...)
		}
		return do(name, args...)
	}
	switch rng.IntN(10) {
	case 0, 1:
		return many("zadd", "z", func(i int) []string { return []string{fmt.Sprint(i + rng.IntN(2)), member(i)} })
	case 2:
		return many([]string{"lpush", "rpush"}[rng.IntN(2)], "l", func(i int) []string { return []string{member(i)} })
	case 3:
		return many([]string{"zmscore", "zrem"}[rng.IntN(2)], "z", func(i int) []string { return []string{member(i)} })
	}
	all := []command.Operation{
		do("zremrangebyscore", "z", n(2000), n(3000)), do("zremrangebyrank", "z", n(900), "-1"+n(99)),
		do("zpopmin", "z", n(600)), do("zpopmax", "z", n(600)), do("zrange", "z", n(900), "-1", "rev"),
		do("zcount", "z", n(3000), "inf"), do("ltrim", "l", n(500), "-1"+n(99)), do("lpop", "l", n(500)),
		do("rpop", "l", n(500)), do("lrange", "l", n(900), "-1"),
		do("eval", "redis.call('zremrangebyrank', KEYS[1], 100, 600) error('roll back')", "1", "z"),
	}
	return all[rng.IntN(len(all))]
}

// Removals by range give the same replies as the removals one by one of feature level 11: within an entry, behind
// unapplied entries, and on a workspace. Sizes stay exact, and a standby gets the same subkeys.
func TestRangeRemovalsEqualSingleOnes(t *testing.T) {
	require.Integration(t) // a long randomized comparison
	kv.SetRemovalBudget(t, 0)
	limits, ranges := limit(1<<60, placement.NoEviction, 0), 0
	for seed := range uint64(2) {
		rng, l, old, standby := rand.New(rand.NewPCG(seed, 1)), newLeader(t), newLeader(t), newLeader(t)
		h := newHost(t)
		old.evaluator.Settings().FeatureLevel = 11
		l.evaluator.Limits().Set(limits)
		l.measure(t)
		var waiting [][]byte
		for step := range 40 {
			ops := make([]command.Operation, 1+rng.IntN(6))
			for i := range ops {
				ops[i] = drawRemoval(rng)
			}
			data, want := old.propose(t, noon, ops...)
			if patches, _ := logical.Patches(old.next-1, data); slices.ContainsFunc(patches, needsLevel12) {
				t.Fatalf("seed %d, step %d: an entry needs level 12 before the cluster has it", seed, step)
			} else if data != nil {
				old.apply(t, data)
			}
			data, got := l.propose(t, noon, ops...)
			if seed > 0 && step%3 == 0 { // a replica that lags
				h.local = everywhere(h.e.NewSnapshot())
			}
			if onWorkspace := h.atomically(ops...) + "; "; got != want || onWorkspace != want {
				t.Fatalf("seed %d, step %d:\ngot       %.300s\nworkspace %.300s\nwant      %.300s", seed, step, got, onWorkspace, want)
			}
			if data != nil {
				waiting = append(waiting, data)
			}
			if step%4 < 3 {
				continue
			}
			var patches []patch.Patch
			for ; len(waiting) > 0; waiting = waiting[1:] {
				l.apply(t, waiting[0])
				more, _ := logical.Patches(l.machine.Meta().Applied, waiting[0])
				if patches = append(patches, more...); slices.ContainsFunc(more, needsLevel12) {
					ranges++
				}
			}
			applyPatches(t, standby, patches, true)
			if !reflect.DeepEqual(storedPatches(t, standby.engine, 1<<30), storedPatches(t, l.engine, 1<<30)) {
				t.Fatalf("seed %d, step %d: the standby differs", seed, step)
			}
			if sizes, _ := l.evaluator.Limits().Sizes(); !reflect.DeepEqual(sizes, l.counted(t, limits)) {
				t.Fatalf("seed %d, step %d: got sizes %v, want %v", seed, step, sizes, l.counted(t, limits))
			}
		}
	}
	if ranges < 20 {
		t.Errorf("only %d entries with ranges or stale members", ranges)
	}
}

// needsLevel12 reports whether a patch deletes a range of subkeys, or has a sorted set with stale members.
func needsLevel12(p patch.Patch) bool {
	isRange := func(s patch.SubkeyChange) bool { return s.Kind == patch.SubkeyDeleteRange }
	return slices.ContainsFunc(p.Subkeys, isRange) || command.HeadLevel(p.Type, p.Head) == 12
}

// Trimming more than a command may read or an entry may hold makes a small entry, and keeps the expiry time.
func TestTrimmingBeyondTheReadLimit(t *testing.T) {
	l := newLeader(t)
	for i := range 100 {
		push, add := []string{"l"}, []string{"z"}
		for j := range 25 {
			element := fmt.Sprint(i*25+j, strings.Repeat("x", 40_000))
			push, add = append(push, element), append(add, fmt.Sprint(i*25+j), element)
		}
		data, _ := l.propose(t, noon, do("rpush", push...), do("zadd", add...), do("expire", "l", "9"), do("expire", "z", "9"))
		l.apply(t, data)
	}
	data, got := l.propose(t, noon, do("lrem", "l", "0", "absent"), do("ltrim", "l", "1800", "-1"), do("llen", "l"),
		do("zremrangebyscore", "z", "0", "1799"), do("ltrim", "l", "0", "0"), do("zremrangebyrank", "z", "1", "-1"),
		do("ttl", "l"), do("ttl", "z"))
	if want := "0; OK; 700; 1800; OK; 699; 9; 9; "; got != want || len(data) > 1<<20 {
		t.Errorf("got %s in an entry of %d bytes, want %s", got, len(data), want)
	}
}

// The leader does not read all that a large removal deletes: it has the database counted again.
func TestLargeRemovalIsCountedAgain(t *testing.T) {
	kv.SetRemovalBudget(t, 0)
	l, limits := newLeader(t), limit(1<<60, placement.NoEviction, 0)
	l.evaluator.Limits().Set(limits)
	l.measure(t)
	for _, op := range []command.Operation{
		do("rpush", append([]string{"l"}, slices.Repeat([]string{"a", "b"}, 70_000)...)...),
		do("lrem", "l", "0", "a"), do("ltrim", "l", "67000", "-1"), keyspace.FlushRange(slot.All, false),
	} {
		data, _ := l.propose(t, noon, op)
		if congested := len(data) > 1<<20; l.evaluator.Congested() != congested {
			t.Errorf("%s: an entry of %d bytes, but congested is %t", op.Args[0], len(data), !congested)
		}
		l.apply(t, data)
		l.measure(t)
		if sizes, _ := l.evaluator.Limits().Sizes(); !reflect.DeepEqual(sizes, l.counted(t, limits)) || l.evaluator.Congested() {
			t.Errorf("%s: got sizes %v, want %v", op.Args[0], sizes, l.counted(t, limits))
		}
	}
}

// The entry with a large removal knows only part of the space that it frees, and must not evict by that figure.
func TestLargeRemovalEvictsNothing(t *testing.T) {
	kv.SetRemovalBudget(t, 0)
	l := newLeader(t)
	data, _ := l.propose(t, noon, do("set", "bystander", "v"),
		do("rpush", append([]string{"l"}, slices.Repeat([]string{"a"}, 140_000)...)...))
	l.apply(t, data)
	size := l.counted(t, limit(1<<60, placement.NoEviction, 0))[0].Bytes
	l.evaluator.Limits().Set(limit(size+1, placement.AllKeysRandom, 0))
	l.measure(t)
	data, _ = l.propose(t, noon, do("ltrim", "l", "135000", "-1"), do("set", "new", strings.Repeat("v", int(size*3/4))))
	l.apply(t, data)
	if _, got := l.propose(t, noon, do("exists", "new"), do("exists", "bystander")); got != "1; 1; " {
		t.Errorf("got %s, want both keys: the database has shrunk", got)
	}
}
