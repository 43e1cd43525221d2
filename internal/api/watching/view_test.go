package watching

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyrange"
	"github.com/katakv/katakv/internal/testbed/require"
)

// follower applies pages as a client does.
type follower struct {
	cursor
	copied map[string]katakv.Revision
	// highest has the highest revision that it has seen of each key.
	highest map[string]katakv.Revision
	resets  int
}

func newFollower() *follower { return &follower{highest: map[string]katakv.Revision{}} }

// step applies one page, and reports whether there was one.
func (f *follower) step(t *testing.T, from *topic) bool {
	t.Helper()
	page, changed := from.next(&f.cursor, admitAll)
	if page.Reset {
		f.copied = map[string]katakv.Revision{}
		f.resets++
	}
	for _, r := range page.Records {
		key := string(r.Key)
		if r.Revision == 0 {
			delete(f.copied, key)
			continue
		}
		if r.Revision < f.highest[key] {
			t.Fatalf("%s went back from %v to %v", key, f.highest[key], r.Revision)
		}
		f.copied[key], f.highest[key] = r.Revision, r.Revision
	}
	return changed == nil
}

func (f *follower) catchUp(t *testing.T, from *topic) {
	t.Helper()
	for f.step(t, from) {
	}
}

func admitAll(int) bool { return true }

func store(to *topic, key string, revision int) {
	to.store([]keyrange.Record{{Key: []byte(key), Revision: katakv.Revision(revision)}})
}

func TestFollowersOfAnySpeedConverge(t *testing.T) {
	for _, seed := range require.Seeds(t, 20) {
		rng := rand.New(rand.NewPCG(seed, 0))
		watched, want := newTopic(t.Context(), Query{}), map[string]katakv.Revision{}
		followers := []*follower{newFollower(), newFollower(), newFollower(), newFollower()}
		keys := 1 + rng.IntN(4*pageEntries)
		for revision := 1; revision < 5000; revision++ {
			key := fmt.Sprint(rng.IntN(keys))
			if rng.IntN(3) == 0 {
				delete(want, key)
			} else {
				want[key] = katakv.Revision(revision)
			}
			store(watched, key, int(want[key]))
			for i, f := range followers {
				if rng.IntN(1<<(3*i)) == 0 {
					f.step(t, watched)
				}
			}
		}
		for i, f := range followers {
			f.catchUp(t, watched)
			if !maps.Equal(f.copied, want) || f.resets != 1 {
				t.Errorf("seed %d: follower %d has %d keys after %d resets, want %d", seed, i, len(f.copied), f.resets, len(want))
			}
		}
	}
}

func TestPresentRecordsAreInOrder(t *testing.T) {
	watched := newTopic(t.Context(), Query{})
	for i := range 3 * pageEntries {
		store(watched, fmt.Sprint(i), i+1)
	}
	var keys []string
	var c cursor
	for page := (Page{}); !page.Synced; {
		page, _ = watched.next(&c, admitAll)
		for _, r := range page.Records {
			keys = append(keys, string(r.Key))
		}
	}
	if len(keys) != 3*pageEntries || !slices.IsSorted(keys) {
		t.Errorf("got %v", keys)
	}
}

func TestDeletionsTakeBoundedMemory(t *testing.T) {
	watched, fast, stalled := newTopic(t.Context(), Query{}), newFollower(), newFollower()
	churn := func(from, count int) {
		for i := from; i < from+count; i++ {
			store(watched, fmt.Sprint(i), i+1)
			store(watched, fmt.Sprint(i), 0)
			fast.catchUp(t, watched)
		}
	}
	churn(0, 1000)
	if got := watched.mu.view.byKey.Len(); got > 2*minPruned {
		t.Errorf("%d tombstones are kept for a follower that has seen them", got)
	}
	store(watched, "deleted meanwhile", 1)
	stalled.catchUp(t, watched)
	store(watched, "deleted meanwhile", 0)
	churn(1000, 3*maxTombstones)
	if got := watched.mu.view.byKey.Len(); got > 2*maxTombstones+minPruned {
		t.Errorf("%d tombstones are kept for a stalled follower", got)
	}
	stalled.catchUp(t, watched)
	if len(stalled.copied) > 0 || stalled.resets != 2 || fast.resets != 1 {
		t.Errorf("the stalled follower has %v after %d resets, and the fast one had %d", stalled.copied, stalled.resets, fast.resets)
	}
}
