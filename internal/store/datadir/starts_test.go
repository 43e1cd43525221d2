package datadir_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/datadir"
)

// startOften opens a directory and counts starts. It returns its identity after the last.
func startOften(t *testing.T, path string, starts int) datadir.Identity {
	t.Helper()
	d, err := datadir.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	if id := d.Identity(); id.Empty() {
		if err := d.SetIdentity(datadir.Identity{Cluster: 7, Node: 3, Cores: 1, Stage: datadir.Active}); err != nil {
			t.Fatal(err)
		}
	}
	for range starts {
		if _, _, err := d.NextBoot(0); err != nil {
			t.Fatal(err)
		}
	}
	return d.Identity()
}

func TestOldCopyIsTold(t *testing.T) {
	path := filepath.Join(t.TempDir(), "data")
	early := startOften(t, path, 2)
	copied := path + ".copy"
	if err := os.CopyFS(copied, os.DirFS(path)); err != nil {
		t.Fatal(err)
	}
	latest := startOften(t, path, 2) // starts 3 and 4
	last := datadir.LastStart(latest.Boot, latest.Marks)
	if !last.InHistory(latest.Boot, latest.Marks) {
		t.Error("the directory does not know its own last start")
	}
	if first := datadir.LastStart(early.Boot, early.Marks); !first.InHistory(latest.Boot, latest.Marks) {
		t.Error("the directory does not know an earlier start")
	}
	for starts := 3; starts <= 6; starts++ {
		if old := startOften(t, copied, 1); last.InHistory(old.Boot, old.Marks) {
			t.Errorf("the copy passes for the latest one with its start %d", starts)
		}
	}
	if next := startOften(t, path, 1000); !last.InHistory(next.Boot, next.Marks) {
		t.Error("after a thousand starts the directory is taken for an old copy")
	}
}

func TestStartsOfVersionsWithoutMarks(t *testing.T) {
	marked, unmarked := datadir.Start{Boot: 5, Mark: "0123abcd"}, datadir.Start{Boot: 5}
	for _, test := range []struct {
		name  string
		last  datadir.Start
		boot  katakv.BootID
		marks string
		want  bool
	}{
		{"an earlier version goes on", marked, 6, "", true},
		{"an earlier version starts an old copy", marked, 5, "", false},
		{"marks begin", unmarked, 6, "0123abcd", true},
		{"marks begin in an old copy", unmarked, 4, "0123abcd", false},
		{"marks begin anew, after an earlier version", marked, 7, "ffffffff", true},
		{"a number that no node reaches", marked, 1<<64 - 1, "ffffffff", true},
		{"marks cut short", marked, 5, "0123", true},
	} {
		if got := test.last.InHistory(test.boot, test.marks); got != test.want {
			t.Errorf("%s: got %v", test.name, got)
		}
	}
}

func TestPeersAreRemembered(t *testing.T) {
	path := t.TempDir()
	startOften(t, path, 1)
	open := func() *datadir.Dir {
		d, err := datadir.Open(path)
		if err != nil {
			t.Fatal(err)
		}
		return d
	}
	d := open()
	if got, err := d.Peers(); got != nil || err != nil {
		t.Errorf("a new directory remembers %v, %v", got, err)
	}
	want := datadir.Start{Boot: 9, Mark: "0123abcd"}
	if err := d.SetPeers(7, map[katakv.NodeID]datadir.Start{2: want}); err != nil {
		t.Fatal(err)
	}
	_ = d.Close()
	d = open()
	if got, err := d.Peers(); err != nil || len(got) != 1 || got[2] != want {
		t.Errorf("got %v, %v", got, err)
	}
	if err := d.SetPeers(8, map[katakv.NodeID]datadir.Start{2: want}); err != nil {
		t.Fatal(err)
	}
	if got, err := d.Peers(); err != nil || len(got) != 0 {
		t.Errorf("of another cluster: got %v, %v", got, err)
	}
	_ = d.Close()
	file := filepath.Join(path, "PEERS")
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, []byte(strings.Replace(string(data), `"boot": 9`, `"boot": 8`, 1)), 0o600); err != nil {
		t.Fatal(err)
	}
	d = open()
	defer d.Close()
	if got, err := d.Peers(); err == nil {
		t.Errorf("a damaged file is believed: %v", got)
	}
}

func TestOutdatedDirectoryIsRefused(t *testing.T) {
	path := t.TempDir()
	startOften(t, path, 1)
	d, err := datadir.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	want := []string{path + " is an old copy", "(node n1 has seen more): ", "if it still exists; otherwise let the node rejoin", "--join"}
	first := d.MarkOldCopy("node n1 has seen more", false)
	_ = d.Close()
	_, again := datadir.Open(path)
	for _, err := range []error{first, again} {
		for _, words := range want {
			if err == nil || !strings.Contains(err.Error(), words) {
				t.Errorf("got %v, want %q", err, words)
			}
		}
	}
}
