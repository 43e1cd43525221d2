package config

import (
	"io/fs"
	"path"
	"strconv"
	"strings"

	"github.com/katakv/katakv/internal/base/system"
)

// cgroupControllers are the places of memory limits in version 2 and version 1 of Linux control groups.
var cgroupControllers = []struct {
	name  string // in the second column of /proc/self/cgroup
	mount string
	file  string
}{
	{"", "sys/fs/cgroup", "memory.max"},
	{"", "sys/fs/cgroup", "memory.high"}, // above it the kernel throttles the process: systemd's MemoryHigh=
	{"memory", "sys/fs/cgroup/memory", "memory.limit_in_bytes"},
}

// containerMemory returns the memory limit in bytes that a container runtime or systemd has set for this process: the
// least limit of its control group and of those above. Zero means no limit. root is the root directory.
func containerMemory(root fs.FS) int64 {
	groups, err := fs.ReadFile(root, "proc/self/cgroup")
	if err != nil {
		return 0 // not Linux, or no control groups
	}
	var least int64
	for line := range strings.Lines(string(groups)) {
		fields := strings.SplitN(strings.TrimSpace(line), ":", 3) // number, controllers, path
		if len(fields) != 3 {
			continue
		}
		for _, c := range cgroupControllers {
			if !hasController(fields[1], c.name) {
				continue
			}
			// Inside a container the path may be the host's, while the mount shows the container's group as its root:
			// then only the root has the file.
			for group := path.Clean("/" + fields[2]); ; group = path.Dir(group) {
				if limit := readLimit(root, path.Join(c.mount, group, c.file)); limit > 0 &&
					(least == 0 || limit < least) {
					least = limit
				}
				if group == "/" {
					break
				}
			}
		}
	}
	return least
}

// hasController reports whether a list such as "cpu,cpuacct" has a name. Version 2 has an empty list and an empty name.
func hasController(list, name string) bool {
	return strings.Contains(","+list+",", ","+name+",")
}

// readLimit returns the memory limit in a cgroup file, in bytes, or zero if the file is missing or has no number. For
// "no limit", cgroup v2 writes "max", and v1 writes a number that is larger than the memory of any machine.
func readLimit(root fs.FS, name string) int64 {
	text, err := fs.ReadFile(root, name)
	if err != nil {
		return 0
	}
	limit, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
	if err != nil {
		return 0
	}
	return limit
}

// machineMemory returns the memory of the machine in bytes, or 0 if it is unknown. root is the root directory.
func machineMemory(root fs.FS) int64 {
	text, err := fs.ReadFile(root, "proc/meminfo")
	if err != nil {
		return system.MemoryBytes() // not Linux
	}
	for line := range strings.Lines(string(text)) {
		if fields := strings.Fields(line); len(fields) > 1 && fields[0] == "MemTotal:" {
			kib, _ := strconv.ParseInt(fields[1], 10, 64)
			return kib << 10
		}
	}
	return 0
}
