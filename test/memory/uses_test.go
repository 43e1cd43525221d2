package memory

import (
	"fmt"
	"math"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// TestUses runs what has got nodes killed, one use at a time, and kills and restarts the node afterwards.
func TestUses(t *testing.T) {
	page := load{script: "SET page VALUE", connections: 1, valueBytes: 100_000}
	for _, use := range []struct {
		name  string
		loads []load
		// refusal is in the error with which the last load may be refused. Otherwise all must succeed.
		refusal string
	}{
		{name: "one hot key", loads: []load{{script: "SET hot VALUE", connections: 1, rounds: 9000, valueBytes: 30_000}}},
		{name: "many reads", loads: []load{page, {script: "GET page", connections: 5000, depth: 2}}},
		{name: "many unread replies", loads: []load{page, {script: "GET page", connections: 5000, depth: 2, lazy: true}}},
		{name: "many pipelines", refusal: "nothing was changed", loads: []load{
			{script: "SET key:# VALUE", connections: 5000, depth: 100, keys: 1000, valueBytes: 10},
		}},
		{name: "many HTTP clients", loads: []load{
			{script: "HSET hash <field:@ VALUE>", connections: 1, elements: 35, valueBytes: 75},
			{script: "GET /v1/kv/hash?items=1000", connections: 3500, rounds: 5},
		}},
		{name: "large jobs", loads: []load{
			{script: "RPUSH jobs:# VALUE; LPOP jobs:#", connections: 8, keys: 8, rounds: 10, valueBytes: 6_000_000},
		}},
		{name: "transactions with large replies", loads: []load{
			{script: "MULTI; GET m:@; EXEC", connections: 1, rounds: 20, elements: 20},
			{script: "SET m:@ VALUE", connections: 1, elements: 20, valueBytes: 1_000_000},
			{script: "MULTI; GET m:@; EXEC", connections: 30, rounds: 2, elements: 20},
		}},
		{name: "a million members", refusal: "memory", loads: []load{
			{script: "SADD set <member:@>", connections: 1, elements: 1_000_000},
		}},
		{name: "a long transaction", refusal: "memory", loads: []load{
			{script: "MULTI; SET key:@ value; EXEC", connections: 1, elements: 200_000},
		}},
	} {
		t.Run(use.name, func(t *testing.T) {
			c := start(t, 1, 256)
			for _, l := range use.loads {
				r := c.run(t, l)
				refused := use.refusal != "" && strings.Contains(r.String(), use.refusal)
				if r.closed.Load() > 0 || r.errors.Load() > 0 && !refused {
					t.Errorf("got %v", r)
				}
			}
			c.crash(t)
		})
	}
}

// TestWatchers sends large values that keep changing to thousands of watchers.
func TestWatchers(t *testing.T) {
	const watchers, pages = 4000, 3
	results := start(t, 1, 256).runUntil(t,
		func(results []*result) {
			require.Eventually(t, harness.Patience, func() error {
				if results[0].replies.Load() < watchers*pages {
					return fmt.Errorf("got %v", results[0])
				}
				return nil
			})
		},
		load{script: "KATA OBSERVE watched: PACKED", connections: watchers, rounds: pages},
		load{script: "GET /v1/watch/keys?prefix=watched:", connections: 300},
		load{script: "SET watched:# VALUE", connections: 2, keys: 2, rounds: math.MaxInt, valueBytes: 100_000},
	)
	for _, r := range results {
		if r.errors.Load()+r.closed.Load() > 0 {
			t.Errorf("got %v", r)
		}
	}
}

// TestBlockedClients fills the smallest container with the workers of a job queue. None may be refused.
func TestBlockedClients(t *testing.T) {
	const workers = 2700
	for name, script := range map[string]string{"one key": "BLPOP q 1", "several slots": "BLPOP q r s 1"} {
		t.Run(name, func(t *testing.T) {
			results := start(t, 1, 128).runUntil(t, nil,
				load{script: script, connections: workers, rounds: 2},
				load{script: "RPUSH q VALUE", connections: 4, rounds: 200, valueBytes: 1000},
			)
			if r := results[0]; r.errors.Load()+r.closed.Load() > 0 {
				t.Errorf("got %v", r)
			}
		})
	}
}

// TestArchive takes the base copy of a shard that is larger than its node's free memory, and restores it with a tool
// that runs in the group of the target.
func TestArchive(t *testing.T) {
	const values = 700
	source, target, dir := start(t, 1, 128), start(t, 1, 128), t.TempDir()
	fill := load{script: "SET {tag}# VALUE", connections: 1, depth: values, keys: values, valueBytes: 100_000}
	source.run(t, fill)
	harness.Change(t, source.Cluster, "set", "archive="+dir)
	harness.ArchivedAfter(t, dir, time.Time{})
	source.crash(t)

	restore := exec.CommandContext(t.Context(), harness.Executable,
		"restore", dir, "--addr", target.Nodes[0].HTTP, "--scratch", t.TempDir())
	target.confine[0](restore)
	output, err := restore.CombinedOutput()
	if err != nil {
		t.Fatalf("restore: %v: %s", err, output)
	}
	got := harness.Do(t, harness.Dial(t, target.Nodes[0].Plain), "KEYS", "{tag}*")
	if len(got.Elems) != values {
		t.Errorf("got %d keys, want %d", len(got.Elems), values)
	}
}
