package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/katakv/katakv/client/lock"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/system"
)

// lockedStopDelay is how long a command may take to end after SIGTERM, before it is killed.
const lockedStopDelay = 5 * time.Second

// lockFlags are the flags of lock.
type lockFlags struct {
	dataFlags
	options lock.Options
	noWait  bool
}

func newLockCommand() *cobra.Command {
	var f lockFlags
	cmd := &cobra.Command{
		Use:   "lock KEY [-- COMMAND [ARG...]]",
		Short: "Hold a lock while a command runs",
		Long: `Wait for a lock, run a command while renewing it, and release it. The command gets the fencing token in
$KATA_LOCK_TOKEN, as a number, and its exit code becomes that of katakv. If the lock is lost or katakv is stopped, the
command gets SIGTERM, and SIGKILL after 5 s. So do its children, unless the standard input is a terminal.

Without a command, print the token and hold the lock until interrupted. For an election, give each candidate a --name,
and follow the leader with 'katakv watch KEY'. To outlast the failure of a node, give --addr a cluster port, or
several plain ports.`,
		Example: `  katakv lock locks/report -- ./build-report
  katakv lock leader --name worker-1`,
		Args: cobra.MinimumNArgs(1),
		RunE: f.run,
	}
	f.registerUntraced(cmd)
	cmd.Flags().DurationVar(&f.options.TTL, "ttl", lock.DefaultTTL, "how long the lock outlives a crash of its holder")
	positive(cmd.Flags(), "ttl")
	cmd.Flags().StringVar(&f.options.Name, "name", "", "name of the holder, which others can read")
	cmd.Flags().BoolVar(&f.noWait, "no-wait", false, "fail if the lock is held")
	return cmd
}

func (f *lockFlags) run(cmd *cobra.Command, args []string) error {
	ctx := cmd.Context()
	c, err := f.openClient(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	acquire := lock.Acquire
	if f.noWait {
		acquire = lock.TryAcquire
	}
	l, err := acquire(ctx, c, args[0], f.options)
	if err != nil {
		return err
	}
	held, stop := context.WithCancel(l.Context())
	defer stop()
	defer context.AfterFunc(ctx, stop)()
	if len(args) > 1 {
		err = runLocked(held, cmd, args[1:], l)
	} else {
		err = f.hold(held, cmd, l)
	}
	if errors.Is(context.Cause(l.Context()), lock.ErrLost) {
		err = lock.ErrLost
	}
	return cmp.Or(err, l.Release(ctx))
}

// hold prints the token, and waits until ctx ends.
func (f *lockFlags) hold(ctx context.Context, cmd *cobra.Command, l *lock.Lock) (err error) {
	if f.asJSON {
		err = writeJSON(cmd.OutOrStdout(), map[string]any{"token": uint64(l.Token()), "revision": l.Token().String()})
	} else {
		_, err = fmt.Fprintln(cmd.OutOrStdout(), uint64(l.Token()))
	}
	if err == nil {
		<-ctx.Done()
	}
	return err
}

// runLocked runs a command until it or ctx ends.
func runLocked(ctx context.Context, cmd *cobra.Command, args []string, l *lock.Lock) error {
	child := exec.Command(args[0], args[1:]...)
	child.Stdin, child.Stdout, child.Stderr = cmd.InOrStdin(), cmd.OutOrStdout(), cmd.ErrOrStderr()
	child.Env = append(os.Environ(), fmt.Sprintf("KATA_LOCK_TOKEN=%d", uint64(l.Token())))
	child.WaitDelay = lockedStopDelay
	processes, release, err := startLocked(child)
	if err != nil {
		return err
	}
	defer release()
	stopped := make(chan struct{})
	keepRunning := context.AfterFunc(ctx, func() {
		defer close(stopped)
		stopProcesses(processes)
	})
	err = child.Wait()
	if !keepRunning() { // the command's own children may still be working
		<-stopped
	}
	switch state := child.ProcessState; {
	case !state.Exited():
		return err
	case state.Success():
		return nil
	default:
		return exitStatus(state.ExitCode())
	}
}

// startLocked starts a command, and returns the argument of kill(2) for it and its children. A command that may read
// from the terminal must stay in this process group, and so gets signals alone. Call release after it has ended.
func startLocked(child *exec.Cmd) (processes int, release func(), err error) {
	if isTerminal(child.Stdin) {
		err = child.Start()
		if err != nil {
			return 0, nil, err
		}
		return child.Process.Pid, func() {}, nil
	}
	release, err = system.StartChild(child)
	if err != nil {
		return 0, nil, err
	}
	return -cmp.Or(child.SysProcAttr.Pgid, child.Process.Pid), release, nil
}

// stopProcesses asks processes to end, and kills those that are left after lockedStopDelay.
func stopProcesses(processes int) {
	const pollInterval = 10 * time.Millisecond
	_ = syscall.Kill(processes, syscall.SIGTERM) // they may have ended
	ctx, cancel := context.WithTimeout(context.Background(), lockedStopDelay)
	defer cancel()
	haveEnded := clock.Poll(ctx, pollInterval, func() bool { return syscall.Kill(processes, 0) != nil })
	if !haveEnded {
		_ = syscall.Kill(processes, syscall.SIGKILL)
	}
}
