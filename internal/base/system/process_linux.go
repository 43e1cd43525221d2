//go:build !portable

package system

import (
	"io/fs"
	"os"
	"os/exec"
	"syscall"
)

// Proc returns the /proc file system, or nil on a system without one.
func Proc() fs.FS { return os.DirFS("/proc") }

// StartChild starts cmd in its own process group, out of reach of Ctrl-C. The child is killed when this process dies,
// even if the child is paused. Call release after cmd.Wait.
//
// Linux also kills the child when the calling thread ends.
func StartChild(cmd *exec.Cmd) (release func(), err error) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	return func() {}, cmd.Start()
}
