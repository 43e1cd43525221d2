package failures

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// logBatch is where one batch of a Raft log lies in its segment file; the format is drawn in docs/formats.md and
// read once more here, so that a change of it is noticed.
type logBatch struct {
	offset, end int64
	records     int64 // bytes behind the batch's header
}

// readBatches returns the batches of a node's newest segment.
func readBatches(t *testing.T, n *localcluster.Node) (path string, batches []logBatch) {
	t.Helper()
	const segmentHeader, batchHeader = 64, 40
	paths, err := filepath.Glob(filepath.Join(n.Data, "log-0", "*.raftlog"))
	if err != nil || len(paths) == 0 {
		t.Fatalf("no segments of a log in %s: %v", n.Data, err)
	}
	path = slices.Max(paths)
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for at := segmentHeader; at+batchHeader <= len(data) && string(data[at:at+4]) == "KRLB"; {
		if binary.LittleEndian.Uint64(data[at+24:]) != uint64(at) {
			break // left from the segment's earlier life
		}
		records := int(binary.LittleEndian.Uint32(data[at+8:]))
		batches = append(batches, logBatch{offset: int64(at), end: int64(at + batchHeader + records), records: int64(records)})
		at += batchHeader + records
	}
	return path, batches
}

// stopIdle waits until the node's log says that everything in it is synced, and kills the node.
func stopIdle(t *testing.T, n *localcluster.Node) (path string, batches []logBatch) {
	t.Helper()
	harness.Eventually(t, func() error {
		if !n.Running() {
			if err := n.Start(); err != nil {
				return err
			}
		}
		if err := endsIdle(t, n); err != nil {
			return err
		}
		if err := n.Kill(); err != nil {
			return err
		}
		return endsIdle(t, n) // a batch may have come between the look and the kill: it would be one that counts
	})
	return readBatches(t, n)
}

// endsIdle returns an error unless the log of n ends in a batch without records.
func endsIdle(t *testing.T, n *localcluster.Node) error {
	t.Helper()
	_, batches := readBatches(t, n)
	if len(batches) < 3 || batches[len(batches)-1].records != 0 {
		return fmt.Errorf("the log of node %d has %d batches and does not end in an empty one", n.ID, len(batches))
	}
	return nil
}

// overwrite changes bytes of a file in place.
func overwrite(t *testing.T, path string, offset int64, data []byte) (before []byte) {
	t.Helper()
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	before = make([]byte, len(data))
	if _, err := f.ReadAt(before, offset); err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt(data, offset); err != nil {
		t.Fatal(err)
	}
	return before
}

// TestCorruptedLogByte changes one byte in the middle of a node's log while all nodes are down. That node refuses
// to start, and the others lose nothing.
func TestCorruptedLogByte(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Shards: 4})
	harness.WriteAll(t, c.Nodes[0].Plain, "kept ")
	victim := c.Nodes[0]
	path, batches := stopIdle(t, victim)
	for _, n := range c.Nodes[1:] {
		if err := n.Kill(); err != nil {
			t.Fatal(err)
		}
	}
	middle := batches[len(batches)/2]
	at := middle.offset + (middle.end-middle.offset)/2
	sound := overwrite(t, path, at, []byte{0})
	overwrite(t, path, at, []byte{sound[0] ^ 0x10})
	damaged := fileSums(t, victim.Data)

	harness.StartAll(t, c)
	<-victim.Done()
	log := victim.LogTail()
	for _, words := range []string{path, fmt.Sprintf("at offset %d", middle.offset), "checksum does not match", "let the node rejoin the cluster as a new one"} {
		if !strings.Contains(log, words) {
			t.Errorf("the node does not say %q on its end:\n%s", words, log)
		}
	}
	if !sameFiles(damaged, fileSums(t, victim.Data)) {
		t.Error("the start that was refused has changed the log or the state")
	}
	harness.WaitReady(t, c)
	for _, n := range c.Nodes[1:] {
		harness.ReadAll(t, n.Plain, "kept ")
	}
	harness.WriteAll(t, c.Nodes[1].Plain, "new ")
	harness.ReadAll(t, c.Nodes[2].Plain, "new ")

	// With the byte as it was, the node is sound: nothing else was touched.
	overwrite(t, path, at, sound)
	if err := victim.Start(); err != nil {
		t.Fatal(err)
	}
	harness.WaitReady(t, c)
	harness.ReadAll(t, victim.Plain, "new ")
	harness.SameChecksums(t, c)
}

// TestDamagedIdentity damages the file that says whose directory this is, and takes it away: the data beside it must
// never pass for nothing.
func TestDamagedIdentity(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 2})
	victim := c.Nodes[0]
	harness.WriteAll(t, victim.Plain, "kept ")
	if err := victim.Terminate(); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(victim.Data, "IDENTITY")
	sound, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	cores := int64(bytes.Index(sound, []byte(`"cores": 1`)) + len(`"cores": `))
	overwrite(t, path, cores, []byte("3"))
	before := fileSums(t, victim.Data)
	harness.WantFailure(t, 1, "IDENTITY is damaged (its checksum does not match)", victim.Args()...)
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	harness.WantFailure(t, 1, "no valid IDENTITY", victim.Args()...)
	if !sameFiles(before, fileSums(t, victim.Data)) {
		t.Error("the starts that were refused have changed something")
	}
	if err := os.WriteFile(path, sound, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := victim.Start(); err != nil {
		t.Fatal(err)
	}
	harness.WaitReady(t, c)
	harness.ReadAll(t, victim.Plain, "kept ")
}

// TestDeletedLog deletes the Raft log of a node, as somebody might who takes it for a log file.
func TestDeletedLog(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 2})
	victim := c.Nodes[0]
	harness.WriteAll(t, victim.Plain, "kept ")
	if err := victim.Terminate(); err != nil {
		t.Fatal(err)
	}
	log, away := filepath.Join(victim.Data, "log-0"), filepath.Join(t.TempDir(), "log-0")
	if err := os.Rename(log, away); err != nil {
		t.Fatal(err)
	}
	harness.WantFailure(t, 1, "log-0 is missing or empty", victim.Args()...)
	if err := os.Rename(away, log); err != nil {
		t.Fatal(err)
	}
	if err := victim.Start(); err != nil {
		t.Fatal(err)
	}
	harness.WaitReady(t, c)
	harness.ReadAll(t, victim.Plain, "kept ")
}

// TestTornLogTail cuts and smears what stands behind the last synced byte of a log: the node goes on.
func TestTornLogTail(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Shards: 4})
	harness.WriteAll(t, c.Nodes[0].Plain, "kept ")
	tears := []struct {
		name string
		tear func(path string, last logBatch) error
	}{
		{"the file ends within the last batch", func(path string, last logBatch) error {
			return os.Truncate(path, last.offset+20)
		}},
		{"the last batch is half zeroes", func(path string, last logBatch) error {
			overwrite(t, path, last.offset+20, make([]byte, 20))
			return nil
		}},
		{"garbage follows the last batch", func(path string, last logBatch) error {
			overwrite(t, path, last.end, bytes.Repeat([]byte{0xa5, 0x5a, 0x17}, 1000))
			return nil
		}},
	}
	for i, tear := range tears {
		victim := c.Nodes[i]
		path, batches := stopIdle(t, victim)
		if err := tear.tear(path, batches[len(batches)-1]); err != nil {
			t.Fatal(err)
		}
		if err := victim.Start(); err != nil {
			t.Fatal(err)
		}
		harness.WaitReady(t, c)
		if !victim.Running() {
			t.Fatalf("%s: node %d did not start: %s", tear.name, victim.ID, victim.LogTail())
		}
		harness.ReadAll(t, victim.Plain, "kept ")
		harness.Do(t, harness.Dial(t, victim.Plain), "SET", "after tear", i)
		harness.SameChecksums(t, c)
	}
}

// TestCorruptedStateFile changes bytes in a node's tables. Whoever reads them is never told a wrong value:
// the node stops, says why, and refuses to start again; the others lose nothing.
func TestCorruptedStateFile(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name  string
		nodes int // of one, the node leads everything, and clients' reads meet the damage
		meet  func(t *testing.T, all *harness.Bulk, victim, last *localcluster.Node)
	}{
		{"a read of a client", 1, func(t *testing.T, all *harness.Bulk, victim, _ *localcluster.Node) {
			if err := firstDifference(t, all, victim.Plain); err == nil || strings.Contains(err.Error(), "differs") {
				t.Errorf("got %v, want a failed read", err)
			}
		}},
		{"a read that another node forwards", 3, func(t *testing.T, all *harness.Bulk, _, last *localcluster.Node) {
			if err := firstDifference(t, all, last.Plain); err != nil && strings.Contains(err.Error(), "differs") {
				t.Error(err)
			}
		}},
		{"a checksum over everything", 3, func(t *testing.T, _ *harness.Bulk, victim, _ *localcluster.Node) {
			var answer any
			if err := adminapi.Fetch(t.Context(), victim.HTTP, "/v1/checksums", &answer); err == nil {
				t.Errorf("got %v, want an error", answer)
			}
		}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			// With little memory, tables are written early.
			c := harness.Start(t, localcluster.Options{Nodes: test.nodes, Shards: 4, ServeArgs: []string{"--memory", "384MiB", "--log-level", "debug"}})
			harness.SpreadLeaders(t, c) // reads must reach the damaged node
			all := &harness.Bulk{Count: 300, ValueBytes: 10_000, Prefix: "table:", Seed: 7}
			all.Write(t, c.Nodes...)
			victim := c.Nodes[0]
			damageTables(t, c, victim)
			harness.StartAll(t, c)
			waitReadyOrEnded(t, c, victim)
			if victim.Running() {
				test.meet(t, all, victim, c.Nodes[len(c.Nodes)-1])
			}
			select {
			case <-victim.Done():
			case <-time.After(harness.Patience):
				t.Fatal("the node with the damaged table neither ends nor says why")
			}
			log, advice := lastLine(victim), "rejoin the cluster as a new one"
			if test.nodes == 1 { // its choices follow, one on each line
				tail := victim.LogTail()
				log, advice = tail[strings.LastIndex(tail, "\nkatakv: ")+1:], "KATAKV_RECOVER=empty-"
			}
			for _, words := range []string{"katakv: ", "corrupt file ", ".sst: ", "checksum mismatch"} {
				if !strings.Contains(log, words) {
					t.Errorf("the node does not say %q in its last words: %q", words, log)
				}
			}
			harness.WantFailure(t, 1, advice, victim.Args()...)
			if sound := c.Nodes[1:]; len(sound) > 0 {
				harness.Eventually(t, func() error { return firstDifference(t, all, sound[0].Plain) })
				all.Read(t, sound...)
			}
		})
	}
}

// damageTables kills all nodes once the victim has a table worth damaging, and damages it all over.
func damageTables(t *testing.T, c *localcluster.Cluster, victim *localcluster.Node) {
	t.Helper()
	filler := &harness.Bulk{Count: 100, ValueBytes: 10_000, Prefix: "filler:"}
	flushed := regexp.MustCompile(`msg=flushed inputBytes=[0-9]{7,}`) // a table is in use only once it is whole
	const maxFillers = 1000                                           // a megabyte each: many memtables, however slow the machine is
	for n := 0; ; n++ {
		log, err := os.ReadFile(victim.Log)
		if err != nil || n == maxFillers {
			t.Fatalf("no memtable was flushed after %d MB: %v", n, err)
		}
		if flushed.Match(log) {
			break
		}
		filler.Write(t, victim) // until the first memtable is full: with one table only, nothing is compacted
	}
	harness.KillAll(t, c)
	tables, err := filepath.Glob(filepath.Join(victim.Data, "state", "*.sst"))
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range tables { // one of them may not have been whole; the start removes it
		info, err := os.Stat(path)
		if err != nil {
			t.Fatal(err)
		}
		const step = 64 << 10 // not in the index behind all blocks: the table opens, and its blocks are read later
		for at := int64(step); at < info.Size()*9/10; at += step {
			overwrite(t, path, at, []byte("damage in the middle of a table"))
		}
	}
}

// TestForeignDirectoryChangesNothing starts a node with the directory of another cluster at its address: both
// sides say so, and the directory serves at home afterwards as if nothing had been.
func TestForeignDirectoryChangesNothing(t *testing.T) {
	t.Parallel()
	ours, theirs := harness.Start(t, localcluster.Options{Shards: 2}), harness.Start(t, localcluster.Options{Nodes: 1, Shards: 2})
	harness.WriteAll(t, ours.Nodes[0].Plain, "ours ")
	harness.WriteAll(t, theirs.Nodes[0].Plain, "theirs ")
	place, stranger := ours.Nodes[0], theirs.Nodes[0]
	if err := place.Terminate(); err != nil {
		t.Fatal(err)
	}
	if err := stranger.Terminate(); err != nil {
		t.Fatal(err)
	}
	rename(t, place.Data, place.Data+".kept")
	rename(t, stranger.Data, place.Data)
	if err := place.Start(); err != nil {
		t.Fatal(err)
	}
	for _, n := range ours.Nodes {
		harness.WaitForLog(t, n, "part of cluster") // and which one it wanted
	}
	for _, n := range ours.Nodes[1:] {
		harness.ReadAll(t, n.Plain, "ours ")
	}
	harness.WriteAll(t, ours.Nodes[1].Plain, "still ours ")
	// It serves its own cluster there, of which it is the only node.
	harness.ReadAll(t, place.Plain, "theirs ")
	if err := place.Terminate(); err != nil {
		t.Fatal(err)
	}

	rename(t, place.Data, stranger.Data)
	rename(t, place.Data+".kept", place.Data)
	if err := place.Start(); err != nil {
		t.Fatal(err)
	}
	if err := stranger.Start(); err != nil {
		t.Fatal(err)
	}
	harness.WaitReady(t, ours)
	harness.WaitReady(t, theirs)
	harness.ReadAll(t, place.Plain, "still ours ")
	harness.ReadAll(t, stranger.Plain, "theirs ")
	harness.SameChecksums(t, ours)
}

func rename(t *testing.T, from, to string) {
	t.Helper()
	if err := os.Rename(from, to); err != nil {
		t.Fatal(err)
	}
}

// waitReadyOrEnded waits until every node is ready, of which one may end instead.
func waitReadyOrEnded(t *testing.T, c *localcluster.Cluster, mayEnd *localcluster.Node) {
	t.Helper()
	harness.Eventually(t, func() error {
		for _, n := range c.Nodes {
			if n == mayEnd && !n.Running() {
				continue
			}
			ctx, cancel := context.WithTimeout(t.Context(), harness.Patience)
			err := n.Ready(ctx)
			cancel()
			if err != nil && (n != mayEnd || n.Running()) {
				return err
			}
		}
		return nil
	})
}

// firstDifference reads every key through one node and returns the first error: one that says "differs" if a value
// is not what was written.
func firstDifference(t *testing.T, all *harness.Bulk, addr string) error {
	t.Helper()
	conn, err := client.Dial(t.Context(), addr, client.Options{})
	if err != nil {
		return err
	}
	defer conn.Close()
	var first error
	for i := range all.Count {
		value, err := conn.Do(t.Context(), "GET", all.Key(i))
		if err == nil && !bytes.Equal(value.Bytes, all.Value(i)) {
			return fmt.Errorf("%s read from %s differs from what was written: %v", all.Key(i), addr, value)
		}
		if first == nil {
			first = err
		}
		if conn.Err() != nil {
			break
		}
	}
	return first
}

// lastLine returns what a node that has ended said last.
func lastLine(n *localcluster.Node) string {
	lines := strings.Split(strings.TrimSpace(n.LogTail()), "\n")
	return lines[len(lines)-1]
}

// fileSums returns the contents of what holds data in a directory: the log and the tables.
func fileSums(t *testing.T, dir string) map[string][]byte {
	t.Helper()
	files := map[string][]byte{}
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || !strings.HasSuffix(path, ".raftlog") && !strings.HasSuffix(path, ".sst") {
			return err
		}
		files[path], err = os.ReadFile(path)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// sameFiles reports whether every file of before is there unchanged.
func sameFiles(before, after map[string][]byte) bool {
	for path, data := range before {
		if !bytes.Equal(after[path], data) {
			return false
		}
	}
	return true
}
