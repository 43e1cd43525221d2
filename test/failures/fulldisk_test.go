package failures

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// diskFull is how a node refuses a write while its disk is nearly full, word for word.
var diskFull = regexp.MustCompile(`^MISCONF the disk of node n[1-3] is nearly full, so only commands that free space are accepted: delete data \(DEL, UNLINK, FLUSHALL\), free disk space, or add nodes; writes then resume automatically$`)

// takeSpace fills part of a disk with a file of its own, and returns how to give the space back.
func takeSpace(t *testing.T, dir string, bytes int64) (free func()) {
	t.Helper()
	require.Linux(t, "fallocate")
	path := filepath.Join(dir, "ballast")
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(allocate(f, bytes), f.Close()); err != nil {
		t.Fatal(err)
	}
	return func() {
		if err := os.Remove(path); err != nil {
			t.Error(err)
		}
	}
}

// filling writes values and knows which of them were acknowledged.
type filling struct {
	*harness.Bulk
	acked []int
	next  int
}

// untilRefused writes on through a node until a write fails, and returns that failure.
func (f *filling) untilRefused(t *testing.T, addr string) error {
	t.Helper()
	conn := harness.Dial(t, addr)
	for ; f.next < f.Count; f.next++ {
		if _, err := conn.Do(t.Context(), "SET", f.Key(f.next), f.Value(f.next)); err != nil {
			return err
		}
		f.acked = append(f.acked, f.next)
	}
	return nil
}

// until writes on through a node until done, and wants each write to succeed.
func (f *filling) until(t *testing.T, addr string, done func() bool) {
	t.Helper()
	const each = 50 // writes between two looks
	conn := harness.Dial(t, addr)
	for ; f.next < f.Count; f.next++ {
		if f.next%each == 0 && done() {
			return
		}
		if _, err := conn.Do(t.Context(), "SET", f.Key(f.next), f.Value(f.next)); err != nil {
			t.Fatalf("after %d values: %v", len(f.acked), err)
		}
		f.acked = append(f.acked, f.next)
	}
}

// onAndOn writes all values through a node, whatever becomes of each, but for being refused for want of room.
func (f *filling) onAndOn(t *testing.T, addr string) {
	t.Helper()
	conn := harness.Dial(t, addr)
	for i := range f.Count {
		_, err := conn.Do(t.Context(), "SET", f.Key(i), f.Value(i))
		if err == nil {
			f.acked = append(f.acked, i)
		} else if conn.Err() != nil || diskFull.MatchString(err.Error()) {
			t.Fatal(err)
		}
	}
}

// check reads every acknowledged value through one node. A leader may be lost meanwhile.
func (f *filling) check(t *testing.T, addr string) {
	t.Helper()
	conn := harness.Dial(t, addr)
	for _, i := range f.acked {
		var got []byte
		harness.Eventually(t, func() error {
			value, err := conn.Do(t.Context(), "GET", f.Key(i))
			got = value.Bytes
			return err
		})
		if !bytes.Equal(got, f.Value(i)) {
			t.Fatalf("%s was acknowledged and reads differently at %s: %d bytes", f.Key(i), addr, len(got))
		}
	}
}

// untilAllRefused writes on through a node until a disk that all nodes share stays full: flushes and compactions
// give some of it back after the first refusals. At the end the other node accepts no write either.
func (f *filling) untilAllRefused(t *testing.T, addr, other string) {
	t.Helper()
	conn := harness.Dial(t, other)
	_ = f.untilRefused(t, addr) // most of the work, so it is not part of the wait; the next call checks the error
	harness.Eventually(t, func() error {
		if err := f.untilRefused(t, addr); err == nil || !diskFull.MatchString(err.Error()) {
			t.Fatalf("after %d values: got %v, want %s", len(f.acked), err, diskFull)
		}
		for i := range harness.ManyKeys {
			_, err := conn.Do(t.Context(), "SET", harness.Key(i), "refused")
			if err == nil {
				return fmt.Errorf("%s was written at %s", harness.Key(i), other)
			}
			if !diskFull.MatchString(err.Error()) {
				t.Fatalf("got %q, want %q", err, diskFull)
			}
		}
		return nil
	})
}

// waitAccepted waits until a node takes writes to every shard.
func waitAccepted(t *testing.T, addr string) {
	t.Helper()
	conn := harness.Dial(t, addr)
	for i := range harness.ManyKeys {
		harness.Eventually(t, func() error {
			_, err := conn.Do(t.Context(), "SET", harness.Key(i), "accepted")
			return err
		})
	}
}

// TestFullDisk fills the disk that all nodes share, and that of one node only.
func TestFullDisk(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("takes long: left out by -short")
	}
	t.Run("of all nodes", func(t *testing.T) {
		t.Parallel()
		fullDiskOfAll(t)
	})
	t.Run("of one node", func(t *testing.T) {
		t.Parallel()
		fullDiskOfOne(t)
	})
}

func fullDiskOfAll(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "cluster")
	harness.SmallDisk(t, 1024, dir)
	free := takeSpace(t, dir, 400<<20)
	c := harness.Start(t, localcluster.Options{Dir: dir, Shards: 6})
	f := &filling{Bulk: &harness.Bulk{Count: 1 << 20, ValueBytes: 64 << 10, Prefix: "fill:", Seed: 3}}
	f.untilAllRefused(t, c.Nodes[0].Plain, c.Nodes[1].Plain)
	harness.Figure(t, "values of 64 KiB until the disk of all was full", float64(len(f.acked)), "")
	for _, n := range c.Nodes {
		f.check(t, n.Plain) // reads go on
		if !n.Running() {
			t.Fatalf("node %d has ended: %s", n.ID, n.LogTail())
		}
	}
	harness.Change(t, c, "set", "hold=true") // and so does what an administrator does about it
	harness.Change(t, c, "set", "hold=false")
	free()
	waitAccepted(t, c.Nodes[1].Plain)
	harness.KillAll(t, c)
	harness.StartAll(t, c)
	harness.WaitReady(t, c)
	f.check(t, c.Nodes[2].Plain)
	waitAccepted(t, c.Nodes[0].Plain)
	harness.SameChecksums(t, c)
}

// standing returns what one node tells of another.
func standing(t *testing.T, asked, about *localcluster.Node) adminapi.NodeRow {
	t.Helper()
	for _, row := range harness.View(t, asked).Nodes {
		if int(row.ID) == about.ID {
			return row
		}
	}
	t.Fatalf("node %d does not know node %d", asked.ID, about.ID)
	return adminapi.NodeRow{}
}

func fullDiskOfOne(t *testing.T) {
	dir := t.TempDir()
	home := filepath.Join(dir, "small") // the log lies elsewhere, and has room for the last words
	harness.SmallDisk(t, 300, home)
	c := harness.Start(t, localcluster.Options{Dir: filepath.Join(dir, "cluster"), Shards: 6, DataDirs: []string{filepath.Join(home, "data")}})
	harness.SpreadLeaders(t, c) // the full disk must be the reason why its node loses its leaders
	poor, rich := c.Nodes[0], c.Nodes[1]
	free := takeSpace(t, home, 150<<20)
	f := &filling{Bulk: &harness.Bulk{Count: 1 << 20, ValueBytes: 16 << 10, Prefix: "fill:", Seed: 4}}
	full := func() bool { return standing(t, rich, poor).DiskNearlyFull }
	f.until(t, rich.Plain, full)
	harness.Figure(t, "values of 16 KiB until the disk of one was full", float64(len(f.acked)), "")
	for _, n := range c.Nodes {
		harness.Eventually(t, func() error {
			if !full() { // the node has made room by flushing and compacting
				f.until(t, rich.Plain, full)
			}
			if row := standing(t, n, poor); !row.DiskNearlyFull || row.Leads > 0 {
				return fmt.Errorf("node %d says of the one with the full disk: %+v", n.ID, row)
			}
			return nil
		})
		harness.WriteAll(t, n.Plain, "room")
	}
	f.check(t, poor.Plain)

	// All shards go on. The poor node follows as long as it can, then stops in good order.
	rounds := []*filling{f}
	for poor.Running() {
		if len(rounds) > 400 { // twice the size of the disk
			t.Fatal("the node with the full disk runs still")
		}
		more := &filling{Bulk: &harness.Bulk{Count: 100, ValueBytes: 16 << 10, Prefix: fmt.Sprintf("more:%d:", len(rounds)), Seed: 5}}
		more.onAndOn(t, rich.Plain)
		rounds = append(rounds, more)
	}
	if last := lastLine(poor); !strings.Contains(last, "free space, then start the node again") {
		t.Errorf("the last words of the node with the full disk do not say what to do: %q", last)
	}
	waitAccepted(t, rich.Plain)
	free()
	if err := poor.Start(); err != nil {
		t.Fatal(err)
	}
	harness.WaitReady(t, c)
	for _, round := range rounds {
		round.check(t, poor.Plain)
	}
	waitAccepted(t, poor.Plain)
	harness.SameChecksums(t, c)
}
