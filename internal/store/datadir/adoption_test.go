package datadir

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/katakv/katakv"
)

// fillNode makes a directory that of a node whose engine has one file, named after its cluster.
func fillNode(t *testing.T, path string, cluster katakv.ClusterID) {
	t.Helper()
	d, err := Open(path)
	if err != nil {
		t.Fatal(err)
	}
	err = errors.Join(
		os.Mkdir(d.StatePath(), 0o700), os.WriteFile(filepath.Join(d.StatePath(), cluster.String()), nil, 0o600),
		d.SetIdentity(Identity{Cluster: cluster, Node: 1, Cores: 1, Stage: Active}), d.Close())
	if err != nil {
		t.Fatal(err)
	}
}

// servedCluster returns the cluster whose data a node would serve, or zero if the directory is refused as interrupted.
func servedCluster(t *testing.T, path string) katakv.ClusterID {
	t.Helper()
	d, err := Open(path)
	if err != nil && strings.Contains(err.Error(), "was interrupted") {
		return 0
	} else if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	cluster := d.Identity().Cluster
	if files, _ := os.ReadDir(d.StatePath()); len(files) != 1 || files[0].Name() != cluster.String() {
		t.Fatalf("cluster %v would be served with the engine files %v", cluster, files)
	}
	return cluster
}

// TestAdoptionStopsAtEverySync fails each sync of a commit in turn, which leaves what a crash there would.
func TestAdoptionStopsAtEverySync(t *testing.T) {
	const old, adopted katakv.ClusterID = 1, 2
	errCrash := errors.New("crash")
	for _, replaces := range []bool{false, true} {
		for syncs, err := 0, errCrash; err != nil; syncs++ {
			path, name := t.TempDir(), fmt.Sprintf("replaces %v, %d syncs", replaces, syncs)
			if replaces {
				fillNode(t, path, old)
			}
			a := reopenAdoption(t, path)
			built, beginErr := a.Begin()
			if beginErr != nil {
				t.Fatal(beginErr)
			}
			fillNode(t, built, adopted)
			left := syncs
			a.dir.sync = func(*os.File) error {
				if left--; left < 0 {
					return errCrash
				}
				return nil
			}
			if err = errors.Join(a.Commit("record"), a.Close()); err != nil && !errors.Is(err, errCrash) {
				t.Fatalf("%s: %v", name, err)
			}
			state, _ := PeekAdoption(path)
			committed := state.Record == "record"
			if got := servedCluster(t, path); committed && got == old || !committed && (got == old) != replaces {
				t.Fatalf("%s: cluster %v is served in the state %+v", name, got, state)
			}
			if err := reopenAdoption(t, path).Close(); err != nil {
				t.Fatal(err)
			}
			if state, _ = PeekAdoption(path); committed != (servedCluster(t, path) == adopted) ||
				committed && state != (AdoptionState{HasData: true, Record: "record"}) || err == nil && !committed {
				t.Fatalf("%s: the next start leaves %+v", name, state)
			}
		}
	}
}

func reopenAdoption(t *testing.T, path string) *Adoption {
	t.Helper()
	state, err := PeekAdoption(path)
	if err != nil {
		t.Fatal(err)
	}
	a, err := OpenAdoption(path, state)
	if err != nil {
		t.Fatal(err)
	}
	return a
}

func TestAdoptionRefusesOtherProcesses(t *testing.T) {
	path := t.TempDir()
	a := reopenAdoption(t, path)
	if _, err := OpenAdoption(path, AdoptionState{}); err == nil || !strings.Contains(err.Error(), "in use") {
		t.Errorf("while it is locked: got %v", err)
	}
	if err := a.Close(); err != nil {
		t.Fatal(err)
	}
	fillNode(t, path, 1)
	if _, err := OpenAdoption(path, AdoptionState{}); err == nil || !strings.Contains(err.Error(), "just changed") {
		t.Errorf("after another process has created data: got %v", err)
	}
}
