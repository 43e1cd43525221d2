package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"sync"
	"syscall"

	"github.com/katakv/katakv/cmd/katakv/config"
	"github.com/katakv/katakv/cmd/katakv/redisconf"
)

// A Go program cannot fork, so `daemonize yes` starts the program again in a new session. The first process, the
// launcher, exits once the daemon answers clients. So a script can connect right away, and sees why a start has failed.

const (
	// daemonVariable is set for the daemon, which inherits a pipe to the launcher as launcherFD.
	daemonVariable = "daemon"
	launcherFD     = 3

	// startedReport is the daemon's report of a successful start. Any other is the text of an error.
	startedReport = "\x00"
)

// runsAsDaemon reports whether the server detaches itself. As in Redis, it does not under a supervisor.
func runsAsDaemon(redis *redisconf.Config) bool {
	systemd := (redis.Supervised == "systemd" || redis.Supervised == "auto") && os.Getenv("NOTIFY_SOCKET") != ""
	return redis.Daemonize && !systemd
}

// startDaemon implements Redis's "daemonize yes". A Go program cannot fork, so it starts this executable again as
// redis-server, in a new session. It returns once the daemon reports through an inherited pipe that it serves clients,
// or why it failed. So a script can connect as soon as this process has exited.
func startDaemon(name string, args []string, stdin io.Reader) error {
	program, err := os.Executable()
	if err != nil {
		return err
	}
	reports, childEnd, err := os.Pipe()
	if err != nil {
		return err
	}
	defer reports.Close()
	daemon := exec.Command(program, args...)
	daemon.Args[0] = name // selects the command, and is the name that init scripts look for
	daemon.Env = append(os.Environ(), config.EnvName(daemonVariable)+"=true")
	daemon.Stdin, daemon.ExtraFiles = stdin, []*os.File{childEnd}
	daemon.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	// Close this process's copy of the write end, or the read below would never end.
	if err := errors.Join(daemon.Start(), childEnd.Close()); err != nil {
		return fmt.Errorf("start the daemon: %w", err)
	}
	switch report, _ := io.ReadAll(reports); string(report) {
	case startedReport:
		return nil
	case "":
		return fmt.Errorf("the daemon ended during its start: %w", daemon.Wait())
	default:
		return errors.New(string(report))
	}
}

// launcher is a daemon's connection to the process that started it. It is nil in other processes.
type launcher struct {
	pipe *os.File
	once sync.Once
}

func inheritedLauncher() *launcher {
	if os.Getenv(config.EnvName(daemonVariable)) == "" {
		return nil
	}
	return &launcher{pipe: os.NewFile(launcherFD, "launcher")}
}

// report sends the result of the daemon's start to the process that launched it, which waits for that before it exits.
// A nil failure means that the daemon serves clients. Only the first call has an effect, so an error at a later
// shutdown is not reported. It does nothing if l is nil, in a process that is not a daemon.
func (l *launcher) report(failure error) {
	if l == nil {
		return
	}
	l.once.Do(func() {
		report := startedReport
		if failure != nil {
			report = failure.Error()
		}
		_, _ = l.pipe.WriteString(report) // the launcher may have been killed
		_ = l.pipe.Close()
	})
}
