package memgroup

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// hierarchies is where Linux distributions mount control groups.
const hierarchies = "/sys/fs/cgroup"

// Group is a control group with a memory limit or a CPU quota.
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
	g, err := createIn(c.parent)
	if err != nil {
		return nil, err
	}
	err = g.write(c.limitFile, limitBytes)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("set the memory limit: %w", err), g.Remove())
	}
	_ = g.write(c.swapFile, 0) // absent if the kernel has no swap
	return g, nil
}

func createIn(parent string) (*Group, error) {
	dir, err := os.MkdirTemp(parent, "katakv-bench-")
	if err != nil {
		return nil, fmt.Errorf("create a control group, which needs root: %w", err)
	}
	return &Group{dir: dir}, nil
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
	parent, isUnified, err := findParent(root, membership, "memory")
	if isUnified {
		return controller{parent, "memory.max", "memory.swap.max"}, err
	}
	return controller{parent, "memory.limit_in_bytes", "memory.swappiness"}, err
}

// findParent returns the directory for new groups with the named controller. isUnified is set for version 2.
func findParent(root, membership, name string) (parent string, isUnified bool, err error) {
	unified := "/"
	for line := range strings.Lines(membership) {
		_, rest, _ := strings.Cut(strings.TrimSpace(line), ":")
		names, path, _ := strings.Cut(rest, ":")
		if names == "" {
			unified = path
		}
		if slices.Contains(strings.Split(names, ","), name) {
			parent := filepath.Join(root, name, path)
			if _, err := os.Stat(parent); err != nil {
				parent = filepath.Join(root, name) // a container sees its own group as the root
			}
			return parent, false, nil
		}
	}
	for path := filepath.Join("/", unified); ; path = filepath.Dir(path) {
		parent := filepath.Join(root, path)
		enabled, _ := os.ReadFile(filepath.Join(parent, "cgroup.subtree_control")) // unreadable means unusable
		if slices.Contains(strings.Fields(string(enabled)), name) {
			return parent, true, nil
		}
		if path == "/" {
			return "", false, fmt.Errorf("no control group in %s enables the %s controller", root, name)
		}
	}
}
