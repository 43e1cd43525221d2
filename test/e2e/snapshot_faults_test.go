package e2e

import (
	"bufio"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/faultfs"
	"github.com/katakv/katakv/internal/lab/powercut"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

func mountFaulty(t *testing.T) *faultfs.FS {
	t.Helper()
	require.Available(t, faultfs.Available())
	disk, err := faultfs.Mount(t.TempDir(), t.TempDir(), faultfs.Options{})
	check(t, err)
	t.Cleanup(func() { check(t, disk.Unmount()) })
	return disk
}

func mountCuttable(t *testing.T) *powercut.Disk {
	t.Helper()
	require.Root(t)
	require.Tool(t, "mkfs.ext4")
	require.Available(t, powercut.Available())
	disk, err := powercut.Create(filepath.Join(t.TempDir(), "disk"), powercut.Options{})
	check(t, err)
	t.Cleanup(func() { check(t, disk.Close()) })
	return disk
}

func freeBytesOf(t *testing.T, disk *powercut.Disk) int64 {
	t.Helper()
	free, err := disk.FreeBytes()
	check(t, err)
	return free
}

// wantSnapshotsOf checks that Redis loads one of two values of the key k, from the RDB file and from the AOF.
func wantSnapshotsOf(t *testing.T, dir, previous, next string) {
	t.Helper()
	for layout, args := range layouts {
		addr := loadedBy(t, require.Redis, dir, args...)
		if got := harness.Do(t, harness.Dial(t, addr), "GET", "k").Text(); got != previous && got != next {
			t.Fatalf("%s: got %q, want %q or %q", layout, got, previous, next)
		}
		shutDown(t, addr, "NOSAVE")
	}
}

// TestSnapshotsSurviveFaults ends the node at each sync of a snapshot in turn: by a kill, and by a power cut.
func TestSnapshotsSurviveFaults(t *testing.T) {
	t.Parallel()
	for _, cutsPower := range []bool{false, true} {
		t.Run(fmt.Sprint("power cut ", cutsPower), func(t *testing.T) {
			t.Parallel()
			require.Available(t, faultfs.Available())
			backing, mountpoint := t.TempDir(), t.TempDir()
			var power *powercut.Disk
			if cutsPower {
				power = mountCuttable(t)
				backing = power.Dir()
			}
			value := ""
			for step, complete := uint64(1), false; !complete; step++ {
				disk, err := faultfs.Mount(backing, mountpoint, faultfs.Options{})
				check(t, err)
				a := adopt(t, mountpoint, appendOnly...)
				conn := harness.Dial(t, a.addr)
				if got := harness.Do(t, conn, "GET", "k").Text(); got != value {
					t.Errorf("step %d: got %q, want %q:\n%s", step, got, value, a.log())
				}
				harness.Do(t, conn, "SAVE")
				previous := value
				value = strconv.FormatUint(step, 10)
				harness.Do(t, conn, "SET", "k", value)
				complete = runUntilSync(t, disk, step, func() error {
					_, err := conn.Do(t.Context(), "SAVE")
					return err
				}, func() {
					check(t, a.cmd.Process.Kill())
					if cutsPower {
						check(t, power.Cut())
					}
				})
				<-a.exited
				unmountIdle(t, disk, backing)
				if cutsPower {
					harness.Eventually(t, power.Restore)
				}
				if complete {
					previous = value
				}
				wantSnapshotsOf(t, backing, previous, value)
			}
		})
	}
}

// unmountIdle unmounts a disk once it has closed its files in backing. The kernel tells a FUSE server of closed files
// in the background, and no longer after an unmount.
func unmountIdle(t *testing.T, disk *faultfs.FS, backing string) {
	t.Helper()
	harness.Eventually(t, func() error {
		descriptors, err := filepath.Glob("/proc/self/fd/*")
		for _, descriptor := range descriptors {
			if path, _ := os.Readlink(descriptor); strings.HasPrefix(path, backing+"/") {
				return fmt.Errorf("%s is open", path)
			}
		}
		return err
	})
	check(t, disk.Unmount())
}

// runUntilSync runs work on a slowed disk, and calls interrupt once that many syncs have begun, or work has ended. It
// reports whether work has succeeded.
func runUntilSync(t *testing.T, disk *faultfs.FS, syncs uint64, work func() error, interrupt func()) (complete bool) {
	t.Helper()
	count := func() uint64 { c := disk.Counters(); return c.Syncs + c.DirSyncs }
	disk.Set(faultfs.Faults{SyncDelay: 20 * time.Millisecond})
	defer disk.Clear()
	goal, ended := count()+syncs, make(chan error, 1)
	go func() { ended <- work() }()
	for count() < goal && len(ended) == 0 {
		time.Sleep(time.Millisecond) // real time: polls a counter, more often than a sync ends
	}
	interrupt()
	return <-ended == nil
}

// TestRestoreSurvivesCrashes ends the node at ever later syncs of a restore, in turn by a kill and by a power cut. The
// next start must finish the restore.
func TestRestoreSurvivesCrashes(t *testing.T) {
	t.Parallel()
	require.Available(t, faultfs.Available())
	power, mountpoint := mountCuttable(t), t.TempDir()
	v := volume{t: t, dir: power.Dir()}
	v.serves("", "old", syscall.SIGTERM)
	for step, complete := 1, false; !complete; step += harness.Sized(7, 1) {
		v.put(rdbOf(t, "k", strconv.Itoa(step)))
		harness.Eventually(t, power.Restore) // syncs that file
		disk, err := faultfs.Mount(v.dir, mountpoint, faultfs.Options{})
		check(t, err)
		a := launchAdopter(t, mountpoint)
		complete = runUntilSync(t, disk, uint64(step), func() error {
			if !a.awaitServing(t) {
				return errors.New("killed")
			}
			return nil
		}, func() {
			if a.cmd.Process.Kill() != nil {
				t.Errorf("step %d: the node has exited:\n%s", step, a.log())
			}
			if step%2 == 0 {
				check(t, power.Cut())
			}
		})
		<-a.exited
		unmountIdle(t, disk, v.dir)
		harness.Eventually(t, power.Restore)
		v.serves(strconv.Itoa(step), "old", syscall.SIGTERM).wantLog(t, "the snapshot is complete")
		removing("replaced-*")(t, v.dir+"/katakv") // or they would fill the disk
	}
}

// TestSnapshotsOnAFullDisk checks that a snapshot or restore without space fails alone.
func TestSnapshotsOnAFullDisk(t *testing.T) {
	t.Parallel()
	disk := mountCuttable(t)
	capacity := freeBytesOf(t, disk)
	v := volume{t, disk.Dir(), appendOnly}
	a := v.start("KATAKV_MEMORY=96MiB") // small memtables keep the log short
	conn := harness.Dial(t, a.addr)
	harness.Do(t, conn, "SET", "k", "saved")
	harness.Do(t, conn, "SAVE")
	// The node frees space whenever it trims its log or ends a compaction. A snapshot must be larger than the spare
	// space and all that the node occupies beyond these values, which it cannot compress.
	const values, valueBytes, spareBytes = 32, 4 << 20, 32 << 20
	large, random := make([]byte, valueBytes), rand.NewChaCha8([32]byte{})
	for i := range values {
		_, _ = random.Read(large) // never fails
		harness.Do(t, conn, "SET", i, large)
	}
	harness.Eventually(t, func() error {
		const snapshotBytes = values * valueBytes
		freeable := capacity - freeBytesOf(t, disk) - snapshotBytes
		if freeable+spareBytes >= snapshotBytes {
			return fmt.Errorf("the node can still free %d bytes", freeable)
		}
		return nil
	})
	check(t, disk.Fill(150<<20)) // the reserve is about 120 MiB
	wantRejection(t, conn, "the disk space that the node needs", "SAVE")
	if got := syncAnswer(t, a.addr); got[0] != '-' || !strings.Contains(got, "the disk space that the node needs") {
		t.Errorf("SYNC: got %q, want an error about the disk space", got)
	}
	harness.Do(t, conn, "SET", "k", "unsaved")
	a.stop(syscall.SIGTERM)
	a.wantLog(t, filesOutdated)
	check(t, disk.Free())
	wantSnapshotsOf(t, v.dir, "saved", "saved")

	a = v.start()
	conn = harness.Dial(t, a.addr)
	for i := range values { // so that the next snapshot has enough space
		harness.Do(t, conn, "DEL", i)
	}
	a.stop(os.Kill)
	v.serves("unsaved", "kept", syscall.SIGTERM)
	v.put(rdbOf(t, "k", "restored"))
	check(t, disk.Fill(1<<20))
	keep := choiceIn(t, v.refuses("cannot adopt"), "keep")
	check(t, disk.Free())
	v.serves("kept", "", os.Kill, keep)
}

// syncAnswer returns the first line of the reply to SYNC, after the newlines that a slow snapshot sends.
func syncAnswer(t *testing.T, addr string) string {
	t.Helper()
	conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", addr)
	check(t, err)
	defer func() { _ = conn.Close() }()
	check(t, conn.SetDeadline(time.Now().Add(harness.Patience)))
	_, err = conn.Write([]byte("SYNC\r\n"))
	check(t, err)
	for r := bufio.NewReader(conn); ; {
		line, err := r.ReadString('\n')
		if check(t, err); line != "\n" {
			return line
		}
	}
}

// TestAdviceAfterAFailedSync fails one sync, which loses what it should have written, under both commands.
func TestAdviceAfterAFailedSync(t *testing.T) {
	t.Parallel()
	for _, command := range []string{"redis-server", "serve"} {
		t.Run(command, func(t *testing.T) {
			t.Parallel()
			disk := mountFaulty(t)
			launch := func(words ...string) *adopter {
				if command == "serve" {
					return launchSingle(t, disk.Dir(), words...)
				}
				return launchAdopter(t, disk.Dir(), words...)
			}
			refused := func(words ...string) string {
				t.Helper()
				a := launch(words...)
				if a.awaitServing(t) {
					t.Fatalf("the start did not fail:\n%s", a.log())
				}
				return a.log()
			}
			serving := func(words ...string) (*adopter, *client.Conn) {
				t.Helper()
				a := launch(words...)
				if !a.awaitServing(t) {
					t.Fatalf("the node has exited:\n%s", a.log())
				}
				return a, harness.Dial(t, a.addr)
			}
			a, conn := serving()
			var choices []string
			for range 2 { // the first choice must not answer the second refusal
				acknowledged := harness.Do(t, conn, "INCRBY", "n", 10).Int
				harness.Eventually(t, func() error { // the sync may be that of a file which the node just writes again
					disk.Set(faultfs.Faults{FailSyncs: 1, DropUnsynced: true})
					if _, err := conn.Do(t.Context(), "SET", "other", 1); err == nil {
						return errors.New("the log still works")
					}
					return nil
				})
				<-a.exited
				disk.Clear()
				choices = []string{recoveryIn(t, refused(choices...), "retry")}
				if a, conn = serving(choices...); harness.Do(t, conn, "INCRBY", "n", 0).Int != acknowledged {
					t.Fatalf("an acknowledged write is lost:\n%s", a.log())
				}
			}

			backup := filepath.Join(t.TempDir(), "backup")
			runTool(t, harness.Executable, "backup", backup, "--addr", a.addr)
			a.stop(os.Kill)
			data := disk.Dir()
			if command != "serve" {
				data += "/katakv"
			}
			damages["no engine"](t, data)
			a, _ = serving(recoveryIn(t, refused(), "empty"))
			runTool(t, harness.Executable, "restore", backup, "--addr", a.addr)
			harness.WantGet(t, a.addr, "n", "20")
		})
	}
}

// launchSingle is launchAdopter for `katakv serve --single`.
func launchSingle(t *testing.T, data string, variables ...string) *adopter {
	t.Helper()
	addr := require.FreeAddr(t)
	return launchServer(t, addr, slices.Concat([]string{
		"serve", "--single", "--data", data, "--plain-listen", addr, "--peer-listen", require.FreeAddr(t),
		"--cluster-listen", require.FreeAddr(t), "--http-listen", require.FreeAddr(t),
	}, variables))
}
