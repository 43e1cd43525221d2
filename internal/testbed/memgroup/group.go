package memgroup

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// hierarchies is where Linux distributions mount control groups.
const hierarchies = "/sys/fs/cgroup"

// Group is a control group with a memory limit.
type Group struct{ dir string }

// controller is a place for new groups, with the file names of its version.
type controller struct{ parent, limitFile, swapFile string }

// Available returns nil if a group can be created, and otherwise the reason.
func Available() error {
	g, err := Create(1 << 30)
	if err != nil {
		return err
	}
	return g.Remove()
}

// Create creates an empty group that does not swap.
func Create(limitBytes int64) (*Group, error) {
	membership, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		return nil, fmt.Errorf("control groups need Linux: %w", err)
	}
	c, err := findController(hierarchies, string(membership))
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp(c.parent, "katakv-bench-")
	if err != nil {
		return nil, fmt.Errorf("create a control group, which needs root: %w", err)
	}
	g := &Group{dir: dir}
	err = os.WriteFile(filepath.Join(dir, c.limitFile), strconv.AppendInt(nil, limitBytes, 10), 0)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("set the memory limit: %w", err), g.Remove())
	}
	_ = os.WriteFile(filepath.Join(dir, c.swapFile), []byte("0"), 0) // absent if the kernel has no swap
	return g, nil
}

// At returns the existing group with the given directory.
func At(dir string) *Group { return &Group{dir: dir} }

// Command is like [exec.Command]. The process joins the group before it executes the program.
func (g *Group) Command(program string, args ...string) *exec.Cmd {
	const join = `echo $$ > "$0/cgroup.procs" && exec "$@"`
	return exec.Command("sh", append([]string{"-c", join, g.dir, program}, args...)...)
}

// Remove removes the group. Its processes must have ended.
func (g *Group) Remove() error { return os.Remove(g.dir) }

// findController locates the memory controller below root. membership is the text of /proc/self/cgroup.
func findController(root, membership string) (controller, error) {
	unified := "/"
	for line := range strings.Lines(membership) {
		_, rest, _ := strings.Cut(strings.TrimSpace(line), ":")
		names, path, _ := strings.Cut(rest, ":")
		if names == "" {
			unified = path
		}
		if slices.Contains(strings.Split(names, ","), "memory") {
			parent := filepath.Join(root, "memory", path)
			if _, err := os.Stat(parent); err != nil {
				parent = filepath.Join(root, "memory") // a container sees its own group as the root
			}
			return controller{parent, "memory.limit_in_bytes", "memory.swappiness"}, nil
		}
	}
	for path := filepath.Join("/", unified); ; path = filepath.Dir(path) {
		parent := filepath.Join(root, path)
		enabled, _ := os.ReadFile(filepath.Join(parent, "cgroup.subtree_control")) // unreadable means unusable
		if slices.Contains(strings.Fields(string(enabled)), "memory") {
			return controller{parent, "memory.max", "memory.swap.max"}, nil
		}
		if path == "/" {
			return controller{}, fmt.Errorf("no control group in %s enables the memory controller", root)
		}
	}
}
