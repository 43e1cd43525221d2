package memgroup

import (
	"os"
	"path/filepath"
	"testing"
)

func TestFindController(t *testing.T) {
	for _, test := range []struct {
		name, membership  string
		files             map[string]string
		parent, limitFile string // empty for an error
	}{
		{"v1", "4:memory:/a\n0::/\n", map[string]string{"memory/a/tasks": ""}, "memory/a", "memory.limit_in_bytes"},
		{"v1 in a container", "4:memory:/a\n", nil, "memory", "memory.limit_in_bytes"},
		{"v2", "0::/a/b\n", map[string]string{"a/cgroup.subtree_control": "cpu memory\n"}, "a", "memory.max"},
		{"v2 without memory", "0::/a\n", map[string]string{"cgroup.subtree_control": "cpu\n"}, "", ""},
	} {
		root := t.TempDir()
		for name, text := range test.files {
			path := filepath.Join(root, name)
			if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		got, err := findController(root, test.membership)
		if test.parent == "" {
			if err == nil {
				t.Errorf("%s: got %+v, want an error", test.name, got)
			}
		} else if got.parent != filepath.Join(root, test.parent) || got.limitFile != test.limitFile {
			t.Errorf("%s: got %+v, %v; want %s with %s", test.name, got, err, test.parent, test.limitFile)
		}
	}
}
