package datadir

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
)

var errCut = errors.New("cut short")

// stoppedDir makes the directory of a node that stopped because its disk failed.
func stoppedDir(t *testing.T) string {
	t.Helper()
	path := t.TempDir()
	d, err := Open(path)
	if err != nil {
		t.Fatal(err)
	}
	err = errors.Join(
		d.SetIdentity(Identity{Cluster: 7, Node: 3, Cores: 1, Stage: Active, Boot: 5}),
		d.SetMap(newClusterMap(t, 7)),
		os.Mkdir(d.StatePath(), 0o700),
		os.WriteFile(filepath.Join(d.StatePath(), "table"), []byte("old"), 0o600),
		os.Mkdir(d.LogPath(0), 0o700),
		d.Fail(errors.New("log 0 failed")),
		d.Close(),
	)
	if err != nil {
		t.Fatal(err)
	}
	return path
}

func newClusterMap(t *testing.T, cluster katakv.ClusterID) *placement.Map {
	t.Helper()
	m, err := placement.Bootstrap(cluster, make([]placement.Node, 3), 1, placement.Settings{Replicas: 1})
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// rebuildOnce does what a recovery does, on a disk on which only so many syncs succeed.
func rebuildOnce(t *testing.T, path string, syncs int) error {
	t.Helper()
	r, err := openStopped(path, func(f *os.File) error {
		if syncs--; syncs < 0 {
			return errCut
		}
		return f.Sync()
	})
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	if r.Identity().Cluster == 7 {
		state, err := r.Begin()
		if err != nil {
			return err
		}
		if err := errors.Join(os.Mkdir(state, 0o700), os.WriteFile(filepath.Join(state, "table"), []byte("new"), 0o600)); err != nil {
			t.Fatal(err)
		}
		if err := r.Commit(newClusterMap(t, 8)); err != nil {
			return err
		}
	}
	if !r.Interrupted() {
		return nil
	}
	_, err = r.Finish()
	return err
}

// TestRebuildCutShort cuts a recovery off at each of its syncs, and then lets it go on.
func TestRebuildCutShort(t *testing.T) {
	for syncs := 0; ; syncs++ {
		path := stoppedDir(t)
		err := rebuildOnce(t, path, syncs)
		if err == nil {
			if syncs < 10 {
				t.Errorf("only %d syncs", syncs)
			}
			return
		}
		if !errors.Is(err, errCut) {
			t.Fatalf("after %d syncs: %v", syncs, err)
		}
		if d, err := Open(path); err == nil && d.Identity().Cluster != 8 {
			t.Errorf("after %d syncs a node starts as %+v", syncs, d.Identity())
		} else if err == nil {
			_ = d.Close()
		}
		if err := rebuildOnce(t, path, 1000); err != nil {
			t.Fatalf("again after %d syncs: %v", syncs, err)
		}
		checkRebuilt(t, path)
	}
}

func TestDeleteRecoveryBackups(t *testing.T) {
	path := t.TempDir()
	kept := filepath.Join(path, backupName(8))
	if err := os.Mkdir(kept, 0o700); err != nil {
		t.Fatal(err)
	}
	d := &Dir{path: path, sync: (*os.File).Sync}
	for _, stage := range []Stage{recovering, Active} {
		if err := d.SetIdentity(Identity{Cluster: 8, Node: 3, Cores: 1, Stage: stage}); err != nil {
			t.Fatal(err)
		}
		_, err := DeleteRecoveryBackups(path)
		if finished := stage == Active; (err == nil) != finished || d.has(backupName(8)) == finished {
			t.Errorf("at the stage %v: got %v, and the backup exists: %t", stage, err, d.has(backupName(8)))
		}
	}
}

func checkRebuilt(t *testing.T, path string) {
	t.Helper()
	d, err := Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	m, err := d.Map()
	if id := d.Identity(); err != nil || id.Cluster != 8 || id.Node != 3 || id.Boot != 5 || !id.Active() || m.Cluster != 8 {
		t.Fatalf("got identity %+v and map %+v, %v", id, m, err)
	}
	kept := filepath.Join(path, "before-recovery-0000000000000008")
	for file, want := range map[string]string{
		filepath.Join(d.StatePath(), "table"): "new", filepath.Join(kept, "state", "table"): "old", filepath.Join(kept, "FAILED"): "log 0 failed\n",
	} {
		if got, err := os.ReadFile(file); err != nil || string(got) != want {
			t.Errorf("%s: got %q, %v; want %q", file, got, err, want)
		}
	}
	for _, name := range []string{"log-0", "IDENTITY", "MAP"} {
		if _, err := os.Stat(filepath.Join(kept, name)); err != nil {
			t.Errorf("%s was not kept: %v", name, err)
		}
	}
	for _, name := range []string{"log-0", "rebuild"} {
		if _, err := os.Stat(filepath.Join(path, name)); err == nil {
			t.Errorf("%s is still there", name)
		}
	}
}

// TestBuiltStateIsGone finishes a recovery of which somebody has taken what it had built.
func TestBuiltStateIsGone(t *testing.T) {
	path := stoppedDir(t)
	r, err := OpenStopped(path)
	if err == nil {
		_, err = r.Begin()
	}
	if err == nil {
		err = r.Commit(newClusterMap(t, 8))
	}
	if err != nil {
		t.Fatal(err)
	}
	if _, err := r.Finish(); err == nil || !strings.Contains(err.Error(), "the old data is still in place") {
		t.Errorf("got %v", err)
	}
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
}

// TestOpenDropsUndecided starts a node whose recovery, or inspection, was cut off before it had decided anything.
func TestOpenDropsUndecided(t *testing.T) {
	path := stoppedDir(t)
	r, err := OpenStopped(path)
	if err == nil {
		_, err = r.Begin()
	}
	if err = errors.Join(err, r.Close(), os.Remove(filepath.Join(path, failedName))); err != nil {
		t.Fatal(err)
	}
	d, err := Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	if _, err := os.Stat(filepath.Join(path, rebuildName)); err == nil {
		t.Error("what it had built is still there")
	}
}

// TestInterruptedRecoveryIsRefused starts a node in the middle of a recovery, and recovers one that never worked.
func TestInterruptedRecoveryIsRefused(t *testing.T) {
	path := t.TempDir()
	if _, err := OpenStopped(path); err == nil || !strings.Contains(err.Error(), "is not a KataKV data directory") {
		t.Errorf("an empty directory: got %v", err)
	}
	d, err := Open(path)
	if err != nil {
		t.Fatal(err)
	}
	for stage, want := range map[Stage]string{recovering: "run 'katakv recover apply' again", Prepared: "nothing to recover"} {
		if err := d.SetIdentity(Identity{Cluster: 7, Node: 3, Cores: 1, Stage: stage}); err != nil {
			t.Fatal(err)
		}
		if err := d.Close(); err != nil {
			t.Fatal(err)
		}
		if stage == recovering {
			_, err = Open(path)
		} else {
			_, err = OpenStopped(path)
		}
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", stage, err, want)
		}
		if err := d.lockOrFail(); err != nil {
			t.Fatal(err)
		}
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
}

// TestInterruptedRecoveryAfterFailure starts a node whose recovery was cut off before it had moved the marker of the failed
// disk away. The advice for failed disks would throw away what was recovered.
func TestInterruptedRecoveryAfterFailure(t *testing.T) {
	path := stoppedDir(t)
	r, err := OpenStopped(path)
	if err == nil {
		_, err = r.Begin()
	}
	if err == nil {
		err = r.Commit(newClusterMap(t, 8))
	}
	if err = errors.Join(err, r.Close()); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(path); err == nil || !strings.Contains(err.Error(), "run 'katakv recover apply' again") {
		t.Errorf("got %v", err)
	}
}
