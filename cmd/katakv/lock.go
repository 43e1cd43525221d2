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
$KATA_LOCK_TOKEN, as a number, and its exit code becomes that of katakv. If the lock is lost, the command gets SIGTERM.

Without a command, print the token and hold the lock until interrupted. For an election, give each candidate a --name,
and follow the leader with 'katakv watch KEY'. To outlast the failure of a node, list several in --addr.`,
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
	child := exec.CommandContext(ctx, args[0], args[1:]...)
	child.Stdin, child.Stdout, child.Stderr = cmd.InOrStdin(), cmd.OutOrStdout(), cmd.ErrOrStderr()
	child.Env = append(os.Environ(), fmt.Sprintf("KATA_LOCK_TOKEN=%d", uint64(l.Token())))
	child.Cancel = func() error { return child.Process.Signal(syscall.SIGTERM) }
	child.WaitDelay = lockedStopDelay
	err := child.Run()
	// Run returns the error of ctx even if the command has handled SIGTERM and succeeded.
	switch state := child.ProcessState; {
	case state == nil, !state.Exited():
		return err
	case state.Success():
		return nil
	default:
		return exitStatus(state.ExitCode())
	}
}
