package failures

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/faultfs"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/lab/powercut"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// counting sets one key after the other through one node and knows which were acknowledged.
type counting struct {
	addr  string
	acked []int
	next  int
	count atomic.Int64 // len(acked), for other goroutines
}

// run writes until stop is closed, over a connection anew after each that broke.
func (c *counting) run(t *testing.T, stop <-chan struct{}) {
	t.Helper()
	var conn *client.Conn
	for ; ; c.next++ {
		select {
		case <-stop:
			return
		default:
		}
		if conn == nil || conn.Err() != nil {
			fresh, err := client.Dial(t.Context(), c.addr, client.Options{Timeout: harness.Patience})
			if err != nil {
				time.Sleep(20 * time.Millisecond) // real time: retry backoff
				continue
			}
			conn = fresh
			defer fresh.Close()
		}
		if _, err := conn.Do(t.Context(), "SET", c.key(c.next), c.next); err == nil {
			c.acked = append(c.acked, c.next)
			c.count.Add(1)
		}
	}
}

func (c *counting) key(i int) string { return fmt.Sprintf("counting:%d", i) }

// check reads every acknowledged value through a node.
func (c *counting) check(t *testing.T, n *localcluster.Node) {
	t.Helper()
	conn := harness.Dial(t, n.Plain)
	for _, i := range c.acked {
		harness.Eventually(t, func() error {
			value, err := conn.Do(t.Context(), "GET", c.key(i))
			if err == nil && value.Text() != fmt.Sprint(i) {
				t.Fatalf("%s was acknowledged and reads %v at node %d", c.key(i), value, n.ID)
			}
			return err
		})
	}
}

// during writes through a node while f runs, and returns what was written. progress waits for more acknowledged writes.
func during(t *testing.T, n *localcluster.Node, f func(progress func())) *counting {
	t.Helper()
	c := &counting{addr: n.Plain}
	stop, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		c.run(t, stop)
	}()
	defer func() { <-done }()
	defer close(stop)
	f(func() { harness.WaitForMore(t, 500, "writes", &c.count) })
	return c
}

// TestFaultyDisk runs a node on a disk that stops to sync and forgets what it did not: the node must stop, and refuse
// to start again even though not one sync of its marker went through. Somebody who takes the marker away all the same
// finds nothing missing that was acknowledged. A disk that only hangs must not stop the node.
func TestFaultyDisk(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("takes long: left out by -short")
	}
	require.Root(t)
	require.Available(t, faultfs.Available())
	dir := t.TempDir()
	disk := faultyDisk(t, filepath.Join(dir, "node-2", "data"))
	c := harness.Start(t, localcluster.Options{Dir: dir, Shards: 6})
	sound, faulty := c.Nodes[0], c.Nodes[1]
	written := during(t, sound, func(progress func()) {
		progress()
		disk.Set(faultfs.Faults{StallSyncs: true})
		harness.Eventually(t, func() error {
			if disk.Counters().Stalled == 0 {
				return errors.New("no sync hangs")
			}
			return nil
		})
		time.Sleep(time.Second) // real time: the fault's duration
		disk.Clear()
		progress()
		if !faulty.Running() {
			t.Fatalf("the node did not survive a disk that hung for a second: %s", faulty.LogTail())
		}
		disk.Set(faultfs.Faults{FailSyncs: faultfs.Forever, DropUnsynced: true})
		select {
		case <-faulty.Done():
		case <-time.After(harness.Patience):
			t.Fatal("the node runs on although its disk does not sync")
		}
		disk.Clear()
		progress()
	})
	t.Logf("acknowledged %d writes; the disk: %+v; the node's last words: %s", len(written.acked), disk.Counters(), lastLine(faulty))
	for range 2 {
		harness.WantFailure(t, 1, "on a healthy disk, let the node rejoin the cluster as a new one: move its data directory away", faulty.Args()...)
	}
	if err := os.Remove(filepath.Join(faulty.Data, "FAILED")); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if err := faulty.Restart(); err != nil {
			t.Fatal(err)
		}
		harness.WaitReady(t, c)
		written.check(t, faulty)
	}
	harness.SameChecksums(t, c)
}

// cuttableDisk makes a disk for a node.
func cuttableDisk(t *testing.T, dir string) *powercut.Disk {
	t.Helper()
	disk, err := powercut.Create(dir, powercut.Options{SizeMiB: 600})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := disk.Close(); err != nil {
			t.Error(err)
		}
	})
	return disk
}

// faultyDisk mounts a disk for a node that fails when it is told to.
func faultyDisk(t *testing.T, dir string) *faultfs.FS {
	t.Helper()
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	disk, err := faultfs.Mount(t.TempDir(), dir, faultfs.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := disk.Unmount(); err != nil {
			t.Error(err)
		}
	})
	return disk
}

// TestPowerCut takes the power of all nodes' disks away at once.
func TestPowerCut(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("takes long: left out by -short")
	}
	require.Root(t)
	require.Tool(t, "mkfs.ext4")
	require.Available(t, powercut.Available())
	dir := t.TempDir()
	disks := make([]*powercut.Disk, 3)
	for i := range disks {
		disks[i] = cuttableDisk(t, filepath.Join(dir, fmt.Sprintf("node-%d", i+1)))
	}
	c := harness.Start(t, localcluster.Options{Dir: dir, Shards: 6})
	for range 2 {
		written := during(t, c.Nodes[0], func(progress func()) {
			progress()
			cutPower(t, c, disks)
		})
		harness.StartAll(t, c)
		harness.WaitReady(t, c)
		t.Logf("acknowledged %d writes", len(written.acked))
		for _, n := range c.Nodes {
			written.check(t, n)
		}
	}
	harness.SameChecksums(t, c)
}

// cutPower takes the power of all nodes' disks away at once, and gives it back once the processes have ended.
func cutPower(t *testing.T, c *localcluster.Cluster, disks []*powercut.Disk) {
	t.Helper()
	// The processes first: a sync in flight during the cut may be called a success (see powercut).
	for _, n := range c.Nodes {
		if err := n.BeginKill(); err != nil && n.Running() {
			t.Fatal(err)
		}
	}
	for _, disk := range disks {
		if err := disk.Cut(); err != nil {
			t.Fatal(err)
		}
	}
	for _, n := range c.Nodes {
		if err := n.Kill(); err != nil && n.Running() {
			t.Fatal(err)
		}
	}
	var failed error
	for _, disk := range disks {
		failed = errors.Join(failed, disk.Restore())
	}
	if failed != nil {
		t.Fatal(failed)
	}
}
