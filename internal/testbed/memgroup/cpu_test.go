package memgroup

import (
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestCreateCPU(t *testing.T) {
	for membership, want := range map[string]map[string]string{
		"3:cpuset:/\n2:cpu,cpuacct:/\n0::/\n": {"cpu.cfs_quota_us": "3000", "cpu.cfs_period_us": "20000"},
		"0::/a\n":                             {"cpu.max": "3000 20000"},
	} {
		root := t.TempDir()
		if err := os.Mkdir(filepath.Join(root, "cpu"), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(root, "cgroup.subtree_control"), []byte("cpu\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		g, err := createCPU(root, membership, 3*time.Millisecond, 20*time.Millisecond)
		if err != nil {
			t.Fatal(err)
		}
		for name, text := range want {
			if got, err := os.ReadFile(filepath.Join(g.dir, name)); string(got) != text {
				t.Errorf("%q: %s is %q, %v; want %q", membership, name, got, err, text)
			}
		}
	}
}
