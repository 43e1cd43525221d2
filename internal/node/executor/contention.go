package executor

import (
	"cmp"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/kv"
)

const (
	// maxHotKeys limits the keys that a lane reserves before any conflict. A queue has a handful.
	maxHotKeys = 64
	// maxHeat is for how many groups without a foreign write a key stays hot at most, and heatPerWrite how many each
	// such write adds. Reserving costs about that fraction of a failed attempt.
	maxHeat, heatPerWrite = 32, 4
)

// contention is what a lane has learned about other writers. It only affects performance.
type contention struct {
	// hot has the keys that others have written recently.
	hot map[kv.UsedKey]hotKey
	// suspects has the revisions that the last attempt has read, if it had a conflict.
	suspects map[kv.UsedKey]katakv.Revision
	// rivals is set after a conflict despite reservations, which suggests that other nodes reserve the keys too.
	rivals bool
}

type hotKey struct {
	revision katakv.Revision
	heat     int
}

// conflicted records the revisions that an attempt had read when it failed validation. The next attempt compares them
// with the current ones, to find the keys that other clients write. reserved says that the attempt had reserved its
// keys.
func (c *contention) conflicted(watched []txn.WatchedIn, reserved bool) {
	c.suspects, c.rivals = make(map[kv.UsedKey]katakv.Revision, len(watched)), c.rivals || reserved
	for i := range watched {
		if !watched[i].OnlyTime {
			c.suspects[keyOf(&watched[i])] = watched[i].Revision
		}
	}
}

// observe updates the heat of a key, given the revision that its leader has reported with a reservation. A write by
// another client raises the heat, and each group without one lowers it. The lane reserves keys in advance while they
// have heat. own is set if the lane's workspace has that revision, so that a change was the lane's own.
func (c *contention) observe(key kv.UsedKey, revision katakv.Revision, own bool) {
	k, hot := c.hot[key]
	read, suspect := c.suspects[key]
	if hot && !own && revision != k.revision || suspect && revision != read {
		k.heat = min(k.heat+heatPerWrite, maxHeat)
	} else {
		k.heat--
	}
	switch k.revision = revision; {
	case k.heat <= 0:
		delete(c.hot, key)
	case c.hot == nil:
		c.hot = map[kv.UsedKey]hotKey{key: k}
	case hot || len(c.hot) < maxHotKeys:
		c.hot[key] = k
	}
}

// order sorts the keys to reserve, and removes duplicates. Keys that other clients keep writing come first. Their heat
// is rounded to three ranks, so that competing nodes mostly agree on the first key, for which they queue.
func (c *contention) order(keys []kv.UsedKey) []kv.UsedKey {
	rank := func(key kv.UsedKey) int { return min((c.hot[key].heat+heatPerWrite-1)/heatPerWrite, 2) }
	slices.SortFunc(keys, func(a, b kv.UsedKey) int {
		return cmp.Or(cmp.Compare(rank(b), rank(a)), cmp.Compare(a.DB, b.DB), cmp.Compare(a.Key, b.Key))
	})
	return slices.Compact(keys)
}
