package history

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/test/harness"
)

// tracked is a key whose revisions must rise.
type tracked struct {
	t    *testing.T
	conn *client.Conn
	key  string
	last katakv.Revision
}

func track(t *testing.T, n *localcluster.Node, database int, key string) *tracked {
	k := &tracked{t: t, conn: harness.Dial(t, n.Plain), key: key}
	k.do("SELECT", database)
	return k
}

func (k *tracked) do(args ...any) client.Value {
	k.t.Helper()
	return harness.DoIdempotent(k.t, k.conn, args...)
}

// wantRisen checks that the key exists, with a higher revision than ever before.
func (k *tracked) wantRisen(after string) {
	k.t.Helper()
	revision, err := katakv.ParseRevision(k.do("KATA", "TYPE", k.key).Elems[1].Text())
	if err != nil || revision <= k.last {
		k.t.Fatalf("after %s, %q has the revision %v (%v), want more than %v", after, k.key, revision, err, k.last)
	}
	k.last = revision
}

func (k *tracked) rewrite(after string) {
	k.t.Helper()
	k.do("SET", k.key, "value")
	k.wantRisen(after)
}

// overtake rewrites the key until its revision is above that of another. A command that carried the other's revision
// over would then lower it.
func (k *tracked) overtake(other *tracked) {
	k.t.Helper()
	k.rewrite("SET")
	for k.last <= other.last {
		k.rewrite("SET")
	}
}

// TestRevisionsRise checks that a later write of a key has a higher revision, whatever has happened in between.
func TestRevisionsRise(t *testing.T) {
	c := harness.StartFaulty(t, localcluster.Options{Nodes: 4, Shards: 3})
	t.Run("deletions", func(t *testing.T) { testRevisionsAfterDeletions(t, c) })
	t.Run("replacements", func(t *testing.T) { testRevisionsOfReplacements(t, c) })
	t.Run("databases", func(t *testing.T) { testRevisionsAcrossDatabases(t, c) })
	t.Run("concurrent writes", func(t *testing.T) { testRevisionsOfConcurrentWrites(t, c) })
	t.Run("cluster changes", func(t *testing.T) { testRevisionsAfterClusterChanges(t, c) })
}

func testRevisionsAfterDeletions(t *testing.T, c *localcluster.Cluster) {
	for _, database := range []int{0, 1} {
		k := track(t, c.Nodes[0], database, "{deleted}")
		k.rewrite("SET")
		for _, command := range [][]any{
			{"DEL", k.key}, {"PEXPIRE", k.key, 1}, {"KATA", "DELRANGE", k.key}, {"FLUSHDB"}, {"FLUSHALL"},
		} {
			k.do(command...)
			harness.Eventually(t, func() error {
				if k.do("EXISTS", k.key).Int != 0 {
					return fmt.Errorf("the key exists after %v", command)
				}
				return nil
			})
			k.rewrite(fmt.Sprint(command))
		}
	}
}

// sourceValues are commands that create a key, without its name. The large values are copied in pages.
func sourceValues() [][]any {
	list := []any{"RPUSH"}
	for i := range 3000 {
		list = append(list, fmt.Sprintf("%0100d", i))
	}
	return [][]any{{"SET", "value"}, {"SET", make([]byte, 300<<10)}, {"HSET", "field", "value"}, {"JSON.SET", "$", "{}"}, list}
}

func (k *tracked) create(value []any) {
	k.t.Helper()
	k.do("DEL", k.key)
	k.do(slices.Insert(slices.Clone(value), 1, any(k.key))...)
	k.wantRisen(fmt.Sprint(value[0]))
}

func testRevisionsOfReplacements(t *testing.T, c *localcluster.Cluster) {
	keys := keysOfAllShards(t, c, "replaced")
	target := track(t, c.Nodes[0], 0, keys[0])
	for _, name := range []string{"{" + target.key + "}source", keys[1]} {
		source := track(t, c.Nodes[0], 0, name)
		for _, value := range sourceValues() {
			source.create(value)
			for _, command := range [][]any{
				{"COPY", source.key, target.key, "REPLACE"},
				{"RESTORE", target.key, 0, source.do("DUMP", source.key).Bytes, "REPLACE"},
				{"EVAL", "redis.call('EXISTS', KEYS[1]) return redis.call('APPEND', KEYS[2], 'x')", 2, source.key, target.key},
				{"KATA", "TRANSACTION", source.key, 0, 2, "EXISTS", source.key, 2, "DEL", target.key, 3, "SET", target.key, "x"},
				{"RENAME", source.key, target.key},
			} {
				target.overtake(source)
				harness.Do(t, target.conn, command...)
				target.wantRisen(fmt.Sprintf("%v from %q, created by %v", command[0], source.key, value[0]))
			}
		}
	}
}

func testRevisionsAcrossDatabases(t *testing.T, c *localcluster.Cluster) {
	const key = "moved"
	in := map[int]*tracked{}
	for _, database := range []int{0, 1, 2, 9} {
		in[database] = track(t, c.Nodes[0], database, key)
	}
	for _, value := range sourceValues() {
		for _, pair := range [][2]int{{0, 1}, {1, 0}, {1, 2}, {9, 1}} {
			source, target := in[pair[0]], in[pair[1]]
			source.create(value)
			target.overtake(source)
			source.do("COPY", key, key, "DB", pair[1], "REPLACE")
			target.wantRisen(fmt.Sprint("COPY between databases ", pair))
			target.do("DEL", key)
			source.do("MOVE", key, pair[1])
			target.wantRisen(fmt.Sprint("MOVE between databases ", pair))
			if slices.Contains(pair[:], 0) { // a sharded database cannot be swapped
				continue
			}
			source.create(value)
			target.overtake(source)
			harness.Do(t, source.conn, "SWAPDB", pair[0], pair[1])
			source.wantRisen(fmt.Sprint("SWAPDB ", pair))
			target.wantRisen(fmt.Sprint("SWAPDB ", pair))
		}
	}
}

// testRevisionsOfConcurrentWrites lets single commands and cross-shard writes share log entries. The length of the value
// gives the order of the writes.
func testRevisionsOfConcurrentWrites(t *testing.T, c *localcluster.Cluster) {
	keys, shared := keysOfAllShards(t, c, "appended"), openClient(t, plainPorts(c)...)
	key, other := keys[0], keys[1]
	commands := [][]any{
		{"APPEND", key, "x"},
		{"APPEND", key, "x"},
		{"KATA", "TRANSACTION", other, 0, 2, "INCR", other, 3, "APPEND", key, "x"},
		{"EVAL", "redis.call('INCR', KEYS[1]) return redis.call('APPEND', KEYS[2], 'x')", 2, other, key},
	}
	seen := make([][]client.Record, len(commands))
	failures := make([]error, len(commands))
	var running sync.WaitGroup
	for i, command := range commands {
		running.Go(func() {
			for range 100 {
				_, writeErr := shared.Do(t.Context(), command...)
				record, readErr := shared.GetRecord(t.Context(), key)
				seen[i], failures[i] = append(seen[i], record), errors.Join(failures[i], writeErr, readErr)
			}
		})
	}
	running.Wait()
	must(t, errors.Join(failures...))
	records := slices.Concat(seen...)
	slices.SortFunc(records, func(a, b client.Record) int { return len(a.Value) - len(b.Value) })
	for i, later := range records[1:] {
		earlier := records[i]
		isSame := len(later.Value) == len(earlier.Value)
		isOrdered := isSame && later.Revision == earlier.Revision || !isSame && later.Revision > earlier.Revision
		if !isOrdered {
			t.Fatalf("write %d has the revision %v, and write %d has %v", len(earlier.Value), earlier.Revision, len(later.Value), later.Revision)
		}
	}
}

// testRevisionsAfterClusterChanges deletes the key before each change, so that no record carries its revision along.
func testRevisionsAfterClusterChanges(t *testing.T, c *localcluster.Cluster) {
	const key = "changed"
	k := track(t, c.Nodes[0], 0, key)
	across := func(name string, change func()) {
		t.Helper()
		k.rewrite("SET")
		k.do("DEL", key)
		change()
		k.conn = harness.Dial(t, c.Nodes[slices.IndexFunc(c.Nodes, (*localcluster.Node).Running)].Plain)
		k.rewrite(name)
	}
	across("a split", func() { splitAtKey(t, c, key, func() {}) })
	across("a move", func() { moveLeader(t, c, key) })
	leader := leaderOfKey(t, c, key)
	across("a failover", func() { must(t, leader.Kill()) })
	across("a crash of all nodes", func() {
		must(t, leader.Start())
		harness.KillAll(t, c)
		harness.StartAll(t, c)
		harness.WaitReady(t, c)
	})
}

// moveLeader moves a replica of a key's shard to the node that has none, and lets the new replica lead.
func moveLeader(t *testing.T, c *localcluster.Cluster, key string) {
	harness.Settled(t, c.Nodes[0])
	row := shardOfKey(t, c, key)
	target := katakv.NodeID(1)
	for slices.ContainsFunc(row.Replicas, func(r placement.Replica) bool { return r.Node == target }) {
		target++
	}
	harness.Change(t, c, "move", row.ID.String(), row.Replicas[0].Node.String(), target.String(), "--wait")
	harness.Change(t, c, "lead", row.ID.String(), target.String())
	harness.Eventually(t, func() error {
		leader := shardOfKey(t, c, key).Leader
		if leader != target {
			return fmt.Errorf("%v leads, want %v", leader, target)
		}
		return nil
	})
}
