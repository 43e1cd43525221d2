// Command katakv runs a node or a local cluster of KataKV, and has the tools to use and operate them.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"syscall"
	"time"
)

// Exit codes.
const (
	exitOK       = 0
	exitFailure  = 1
	exitUsage    = 2   // the command line is wrong; nothing was done. Go programs also exit with 2 after a panic.
	exitSettings = 78  // a node's settings are wrong, so that a restart would fail, too: EX_CONFIG in sysexits(3)
	exitAborted  = 130 // a second signal ended the program while it was stopping
)

// init keeps main on the process's first thread, for daemon.RelaxTimers. Linux sends the signal for a parent's death to
// that thread, and the signal would be lost if another thread executed the program again.
func init() { runtime.LockOSThread() }

func main() {
	ctx := onSignal(func() { os.Exit(exitAborted) })
	args := os.Args[1:]
	// Through a link with the name of a Redis or Valkey program, katakv stands in for that program.
	switch name := filepath.Base(os.Args[0]); name {
	case redisCLIName, "valkey-cli":
		os.Exit(runRedisCLI(ctx, args, os.Stdout, os.Stderr))
	case redisServerName, valkeyServerName, stackServerName:
		args = append([]string{name}, args...)
	}
	keepRootRelativePaths(args)
	os.Exit(run(ctx, args, os.Stdin, os.Stdout, os.Stderr))
}

// repeatWindow is the time within which several signals count as one request to stop: timeout(1) sends two, and Ctrl-C
// sends a signal to the whole process group, which a parent process may forward a second time.
const repeatWindow = time.Second

// onSignal returns a context that the first SIGINT or SIGTERM cancels. Another one after repeatWindow calls abort.
func onSignal(abort func()) context.Context {
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, syscall.SIGINT, syscall.SIGTERM)
	return stopOnSignal(signals, abort)
}

// stopOnSignal returns a context that the first signal cancels, for a graceful shutdown. A further signal calls abort,
// but only if it comes at least repeatWindow after the first: one request to stop often arrives twice, as from
// timeout(1) or from a parent process that forwards Ctrl-C.
func stopOnSignal(signals <-chan os.Signal, abort func()) context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		<-signals
		first := time.Now()
		cancel()
		for range signals {
			if time.Since(first) >= repeatWindow {
				break
			}
		}
		abort()
	}()
	return ctx
}

// run executes one command line, prints its error, and returns the exit code for that kind of error. began
// distinguishes a command that failed from a command line that cobra rejected, which is a usage error.
func run(ctx context.Context, args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	root, began := newRootCommand()
	root.SetArgs(withoutDirectiveValues(root, args))
	root.SetIn(stdin)
	root.SetOut(stdout)
	root.SetErr(stderr)
	cmd, err := root.ExecuteContextC(ctx)
	defer flushOutput(cmd)
	stderr = cmd.ErrOrStderr() // serve replaces it by a queue, so that a stalled reader cannot block the exit
	var usage *usageError
	var settings *settingsError
	var status exitStatus
	switch {
	case err == nil:
		return exitOK
	case errors.As(err, &status):
		return int(status)
	case errors.Is(err, errSilent):
		return exitFailure
	case errors.As(err, &settings):
		fmt.Fprintf(stderr, "katakv: %v\nSee '%s --help'.\n", err, cmd.CommandPath())
		return exitSettings
	case *began && !errors.As(err, &usage):
		fmt.Fprintf(stderr, "katakv: %v%s\n", err, passwordHint(err))
		return exitFailure
	default: // cobra refused the command line before the command ran, or the command refused its arguments
		fmt.Fprintf(stderr, "katakv: %v\n%sSee '%s --help'.\n", err, redisHint(cmd, args), cmd.CommandPath())
		return exitUsage
	}
}

// exitStatus is the exit code of another program, which has reported its error itself.
type exitStatus int

func (s exitStatus) Error() string { return fmt.Sprintf("exit status %d", int(s)) }

// settingsError is an error in a node's settings, whether they are flags, variables or lines of a file.
type settingsError struct{ error }

func (e *settingsError) Unwrap() error { return e.error }

// usageError is an error in the command line, or in a variable that replaces one of its flags.
type usageError struct{ error }

func (e *usageError) Unwrap() error { return e.error }

func usagef(format string, args ...any) error { return &usageError{fmt.Errorf(format, args...)} }

// errSilent makes the program exit with exitFailure without a message: the command has printed the reason.
var errSilent = errors.New("failed")
