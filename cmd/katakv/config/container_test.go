package config_test

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/katakv/katakv/cmd/katakv/config"
	"github.com/katakv/katakv/internal/base/bytesize"
)

// TestContainerMemory reads the files that Linux shows in several kinds of containers.
func TestContainerMemory(t *testing.T) {
	const v2, v1 = "sys/fs/cgroup", "sys/fs/cgroup/memory"
	for _, test := range []struct {
		name  string
		files map[string]string
		want  int64
	}{
		{"no Linux", nil, 0},
		{"no limit", map[string]string{
			"proc/self/cgroup": "0::/user.slice/session-1.scope\n", v2 + "/user.slice/session-1.scope/memory.max": "max\n", v2 + "/user.slice/memory.max": "max\n",
		}, 0},
		{"version 2, in a container", map[string]string{"proc/self/cgroup": "0::/\n", v2 + "/memory.max": "536870912\n"}, 512 << 20},
		{"version 2, the group above has less", map[string]string{
			"proc/self/cgroup": "0::/system.slice/kata.service/node-1\n", v2 + "/system.slice/kata.service/node-1/memory.max": "max\n",
			v2 + "/system.slice/kata.service/memory.max": "1073741824\n", v2 + "/system.slice/memory.max": "8589934592\n",
		}, 1 << 30},
		{"version 2, only a throttling limit", map[string]string{
			"proc/self/cgroup": "0::/a\n", v2 + "/a/memory.max": "max\n", v2 + "/a/memory.high": "4096\n",
		}, 4096},
		{"version 2, throttled by the group above", map[string]string{
			"proc/self/cgroup": "0::/a/b\n", v2 + "/a/b/memory.max": "8192\n", v2 + "/a/b/memory.high": "max\n", v2 + "/a/memory.high": "4096\n",
		}, 4096},
		{"version 2, the group above has more", map[string]string{
			"proc/self/cgroup": "0::/a/b\n", v2 + "/a/b/memory.max": "4096\n", v2 + "/a/memory.max": "8192\n",
		}, 4096},
		{"version 2, a group that lies beside the container's", map[string]string{"proc/self/cgroup": "0::/../other\n", v2 + "/memory.max": "8192\n"}, 8192},
		{"version 1, in a service", map[string]string{
			"proc/self/cgroup":                              "12:pids:/system.slice\n4:memory:/system.slice/kata\n1:name=systemd:/system.slice\n0::/system.slice\n",
			v1 + "/memory.limit_in_bytes":                   "9223372036854771712\n",
			v1 + "/system.slice/kata/memory.limit_in_bytes": "805306368\n",
		}, 768 << 20},
		{"version 1, in a container that knows its path on the host only", map[string]string{
			"proc/self/cgroup": "5:cpu,memory:/docker/0123\n", v1 + "/memory.limit_in_bytes": "536870912\n",
		}, 512 << 20},
		{"version 1, another controller", map[string]string{"proc/self/cgroup": "5:hugetlb:/\n", v1 + "/memory.limit_in_bytes": "4096\n"}, 0},
		{"damaged", map[string]string{"proc/self/cgroup": "memory\n\n0::\n", v2 + "/memory.max": "much"}, 0},
	} {
		root := fstest.MapFS{}
		for name, text := range test.files {
			root[name] = &fstest.MapFile{Data: []byte(text)}
		}
		if got := config.FindCapacity(root, "").ContainerBytes; got != test.want {
			t.Errorf("%s: got %d, want %d", test.name, got, test.want)
		}
	}
}

func TestMemoryOfANode(t *testing.T) {
	const mib, gib = 1 << 20, 1 << 30
	for _, test := range []struct {
		machine, container int64
		nodes              string
		earlier            bool // the node was created by an earlier release
		set                string
		want               int64
		problem            string // part of it
	}{
		{machine: 64 * gib, want: 32 * gib},
		{machine: 24*gib + 5000, nodes: "3", want: 4 * gib},
		{machine: 1 * gib, nodes: "3", want: 384 * mib},
		{machine: 64 * gib, container: 8 * gib, want: 6 * gib},
		{machine: 64 * gib, container: 8 * gib, nodes: "3", want: 2 * gib},
		{machine: 64 * gib, container: 500_000_000, want: 384 * mib},
		{machine: 64 * gib, container: 256 * mib, want: 192 * mib},
		{machine: 64 * gib, container: 128 * mib, want: 96 * mib},
		{machine: 64 * gib, container: 64 * mib, want: 96 * mib, problem: "give the container at least 128MiB"},
		{want: 768 * mib},
		{machine: 64 * gib, earlier: true, want: 768 * mib},
		{machine: 64 * gib, nodes: "3", earlier: true, want: 768 * mib},
		{machine: 64 * gib, container: 600 * mib, earlier: true, want: 450 * mib},
		{machine: 64 * gib, set: "100GiB", want: 100 * gib},
		{container: 512 * mib, set: "500MiB", want: 500 * mib},
		{container: 512 * mib, set: "768MiB", want: 768 * mib, problem: "leave --memory at its default, or give the container 1GiB"},
		{container: 512 * mib, set: "1GiB", want: 1 * gib, problem: "or give the container 1366MiB"},
	} {
		root := fstest.MapFS{
			"proc/meminfo":             &fstest.MapFile{Data: fmt.Appendf(nil, "MemFree: 12 kB\nMemTotal:  %d kB\n", test.machine>>10)},
			"proc/self/cgroup":         &fstest.MapFile{Data: []byte("0::/\n")},
			"sys/fs/cgroup/memory.max": &fstest.MapFile{Data: fmt.Append(nil, test.container)},
		}
		cfg, err := config.NewValues().Load("", func(name string) (string, bool) {
			text, ok := map[string]string{"KATAKV_DATA": "/x", "KATAKV_MEMORY": test.set}[name]
			return text, ok
		})
		if err != nil {
			t.Fatal(err)
		}
		cfg.FitMemory(config.FindCapacity(root, test.nodes), !test.earlier)
		problem := cfg.MemoryProblem(test.container)
		if cfg.MemoryBytes != test.want || !strings.Contains(problem, test.problem) || (test.problem == "") != (problem == "") {
			t.Errorf("%+v: got %s, %q", test, bytesize.Format(cfg.MemoryBytes), problem)
		}
		if want := cmp.Or(test.container, test.machine>>10<<10); cfg.MachineBytes != want {
			t.Errorf("%+v: the machine counts as %d bytes, want %d", test, cfg.MachineBytes, want)
		}
	}
}
