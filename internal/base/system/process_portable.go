//go:build !linux || portable

package system

import (
	"errors"
	"fmt"
	"io/fs"
	"os/exec"
	"syscall"
)

// Proc returns the /proc file system, or nil on a system without one.
func Proc() fs.FS { return nil }

// watchdogScript kills its process group at the end of its input. It ignores the SIGHUP that the kernel sends to an
// orphaned group with a paused member, and prints a line once it does.
const watchdogScript = `trap '' HUP; echo; read -r line; kill -s KILL 0`

// StartChild starts cmd in its own process group, out of reach of Ctrl-C. The child is killed when this process dies,
// even if the child is paused. Call release after cmd.Wait.
//
// There is no portable parent-death signal. Instead, a shell leads the group and reads a pipe from this process.
func StartChild(cmd *exec.Cmd) (release func(), err error) {
	group, release, err := startWatchdog()
	if err != nil {
		return nil, fmt.Errorf("start a watchdog: %w", err)
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pgid: group}
	if err := cmd.Start(); err != nil {
		release()
		return nil, err
	}
	return release, nil
}

// startWatchdog starts a shell that leads a new process group, and kills the group when its standard input closes. That
// happens when stop is called or this process dies. It replaces Linux's parent-death signal for children that join the
// group.
func startWatchdog() (group int, stop func(), err error) {
	shell := exec.Command("/bin/sh", "-c", watchdogScript)
	shell.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	input, inputErr := shell.StdinPipe()
	output, outputErr := shell.StdoutPipe()
	if err := errors.Join(inputErr, outputErr); err != nil {
		return 0, nil, err
	}
	if err := shell.Start(); err != nil {
		return 0, nil, err
	}
	stop = func() {
		_ = input.Close()
		_ = shell.Wait() // it kills itself
	}
	// The shell prints a line once it ignores SIGHUP. Before that, a SIGHUP could end it without killing the group.
	if _, err := output.Read(make([]byte, 1)); err != nil {
		stop()
		return 0, nil, err
	}
	return shell.Process.Pid, stop, nil
}
