package privileges

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// alpineGroup is the server's group in the official images that are based on Alpine, where group [ID] was taken.
const alpineGroup = 1000

// Possible reports whether the process is root and may become user [ID].
func Possible() bool { return os.Geteuid() == 0 && has(unix.CAP_SETUID) && has(unix.CAP_SETGID) }

// Early reports whether [Drop] must precede all use of a directory or file. That is so if it belongs to user [ID], and
// root could not use it, or not give away the files that it creates.
func Early(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Sys().(*syscall.Stat_t).Uid == ID && !(has(unix.CAP_DAC_OVERRIDE) && has(unix.CAP_CHOWN))
}

// Group returns the group of the server that has used a volume before: [ID], or that of the official Alpine images.
// Other containers may share the server's socket or keys through it. The first path that belongs to user [ID] decides.
func Group(paths ...string) int {
	for _, path := range paths {
		var s syscall.Stat_t
		err := syscall.Lstat(path, &s)
		if err != nil || s.Uid != ID {
			continue
		}
		if s.Gid == alpineGroup {
			return alpineGroup
		}
		break
	}
	return ID
}

// Unreadable reports whether a file exists, and its permissions exclude user [ID].
func Unreadable(path string) bool {
	var s syscall.Stat_t
	return syscall.Stat(path, &s) == nil && s.Uid != ID && s.Mode&0o004 == 0 && (s.Gid != ID || s.Mode&0o040 == 0)
}

// HandOver makes user [ID] the owner of Redis's directory and of the named entries with their contents, as the official
// images do. A directory that everybody may write to keeps its owner, and so does the root directory. Errors are
// ignored: the user may be able to write anyway, and a snapshot reports it if not.
func HandOver(group int, dir string, names ...string) {
	info, err := os.Stat(dir)
	if err != nil || !has(unix.CAP_CHOWN) {
		return
	}
	for _, name := range names {
		_ = chownTree(filepath.Join(dir, name), group)
	}
	if info.Sys().(*syscall.Stat_t).Uid != ID && info.Mode().Perm()&0o002 == 0 && dir != "/" {
		_ = os.Chown(dir, ID, -1)
	}
}

// Drop switches a server that was started as root to user [ID] and a group, without supplementary groups and
// capabilities. If the process has the capability CHOWN, it first makes that user the owner of the data directory and
// of files, which are those that the process may have created as root, such as a socket. It requires [Possible].
//
// It returns the path by which the user reaches the data directory. That is "." if the user may not search one of its
// parents: Drop has then made it the working directory.
func Drop(group int, data string, files ...string) (string, error) {
	if has(unix.CAP_CHOWN) {
		if err := prepare(data, group); err != nil {
			return "", err
		}
		for _, file := range files {
			chownFile(file, group)
		}
	}
	// Open the directory while still root, so that the user can enter it by descriptor if its path is inaccessible.
	dir, _ := os.Open(data) // if that fails, whoever creates or opens the directory next reports why
	defer dir.Close()
	if err := switchUser(group); err != nil {
		return "", fmt.Errorf("switch to user %d: %w", ID, err)
	}
	if _, err := os.Stat(data); errors.Is(err, fs.ErrPermission) && dir.Chdir() == nil {
		return ".", nil
	}
	return data, nil
}

// switchUser switches all threads of the process from root to user [ID] and a group, and drops all capabilities. The
// user id changes last of the credentials, because the steps before it need root's capabilities.
func switchUser(group int) error {
	// Empty the bounding set, which limits the capabilities that an executed program could gain.
	if has(unix.CAP_SETPCAP) {
		for capability := uintptr(0); ; capability++ {
			_, _, errno := syscall.AllThreadsSyscall(unix.SYS_PRCTL, unix.PR_CAPBSET_DROP, capability, 0)
			if errno != 0 {
				break // past the kernel's last capability
			}
		}
	}
	if err := syscall.Setgroups(nil); err != nil {
		return err
	}
	if err := syscall.Setresgid(group, group, group); err != nil {
		return err
	}
	// This also clears the permitted, effective and ambient capabilities.
	if err := syscall.Setresuid(ID, ID, ID); err != nil {
		return err
	}
	// The rest only keeps another program from regaining privileges, and the server starts none. So errors are ignored:
	// AllThreadsSyscall always fails in a build with cgo.
	header, none := &unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, new([2]unix.CapUserData)
	_, _, _ = syscall.AllThreadsSyscall(unix.SYS_CAPSET,
		uintptr(unsafe.Pointer(header)), uintptr(unsafe.Pointer(none)), 0)
	_, _, _ = syscall.AllThreadsSyscall6(unix.SYS_PRCTL, unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0, 0)
	return nil
}

// has reports whether the process has an effective capability.
func has(capability int) bool {
	var sets [2]unix.CapUserData
	err := unix.Capget(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &sets[0])
	return err == nil && sets[capability/32].Effective&(1<<(capability%32)) != 0
}
