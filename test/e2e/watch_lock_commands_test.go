package e2e

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// foreground is a katakv command that runs until a signal, and whose output a test reads line by line.
type foreground struct {
	t      *testing.T
	cmd    *exec.Cmd
	lines  *bufio.Scanner
	stderr bytes.Buffer
}

func startForeground(t *testing.T, args ...string) *foreground {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), harness.Patience)
	f := &foreground{t: t, cmd: exec.CommandContext(ctx, harness.Executable, args...)}
	f.cmd.Stderr = &f.stderr
	stdout, err := f.cmd.StdoutPipe()
	check(t, err)
	_, err = f.cmd.StdinPipe() // it stays open until the command has ended, so a child can block on it
	check(t, err)
	f.lines = bufio.NewScanner(stdout)
	check(t, f.cmd.Start())
	t.Cleanup(func() {
		cancel()
		_ = f.cmd.Wait() // most tests have waited already
	})
	return f
}

func (f *foreground) line() string {
	f.t.Helper()
	if !f.lines.Scan() {
		err := f.cmd.Wait()
		f.t.Fatalf("%v has ended with %v: %s", f.cmd.Args[1:], err, &f.stderr)
	}
	return f.lines.Text()
}

func (f *foreground) wantLines(lines ...string) {
	f.t.Helper()
	for _, want := range lines {
		got := f.line()
		if got != want {
			f.t.Fatalf("%v: got %q, want %q", f.cmd.Args[1:], got, want)
		}
	}
}

func (f *foreground) token() uint64 {
	f.t.Helper()
	token, err := strconv.ParseUint(f.line(), 10, 64)
	check(f.t, err)
	return token
}

// wantExit sends a signal, and checks the exit code and words of the standard error.
func (f *foreground) wantExit(signal syscall.Signal, code int, words string) {
	f.t.Helper()
	check(f.t, f.cmd.Process.Signal(signal))
	err := f.cmd.Wait()
	if f.cmd.ProcessState.ExitCode() != code || !strings.Contains(f.stderr.String(), words) {
		f.t.Errorf("%v: got %v and %q, want exit code %d and %q", f.cmd.Args[1:], err, &f.stderr, code, words)
	}
}

func TestWatchCommand(t *testing.T) {
	t.Parallel()
	n := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 2}).Nodes[0]
	watch := func(args ...string) *foreground {
		return startForeground(t, append([]string{"watch", "--addr", n.Plain}, args...)...)
	}
	conn := harness.Dial(t, n.Plain)
	harness.Do(t, conn, "MSET", "k1", "a", "k2", "two\nlines", "other", "x")
	harness.Do(t, conn, "HSET", "k3", "field", "x")
	harness.Do(t, conn, "JSON.SET", "k4", "$", `{"a":1}`)
	all, one := watch("--prefix", "k"), watch("k1", "--json")
	all.wantLines("set\tk1\ta", "set\tk2\t\"two\\nlines\"", "set\tk3\t(hash, size 1)", "set\tk4\t{\"a\":1}", "synced")
	revision := harness.Do(t, conn, "KATA", "GET", "k1").Elems[0].Text()
	one.wantLines(`{"event":"set","key":"k1","revision":"`+revision+`","value":"a"}`, `{"event":"synced"}`)
	watch("--from", "k2", "--to", "k4", "--keys-only").wantLines("set\tk2", "set\tk3", "synced")
	watch("--prefix", "", "--database", "2").wantLines("synced")

	harness.Do(t, conn, "DEL", "k1")
	all.wantLines("deleted\tk1")
	one.wantLines(`{"event":"deleted","key":"k1"}`)
	one.wantExit(syscall.SIGINT, 0, "")

	check(t, localcluster.PauseProcess(all.cmd.Process))
	check(t, n.Restart())
	check(t, n.WaitReady(t.Context()))
	harness.Do(t, harness.Dial(t, n.Plain), "RENAME", "k2", "k5")
	check(t, all.cmd.Process.Signal(syscall.SIGCONT))
	all.wantLines("set\tk5\t\"two\\nlines\"", "deleted\tk2", "synced")
	all.wantExit(syscall.SIGTERM, 0, "reconnecting")

	harness.WantFailure(t, 2, "name either a key", "watch", "--addr", n.Plain)
	harness.WantFailure(t, 2, "name either a key", "watch", "k", "--prefix", "k", "--addr", n.Plain)
	harness.WantFailure(t, 1, "no key can be in this range", "watch", "--prefix", "a", "--from", "b", "--addr", n.Plain)
}

func TestLockCommand(t *testing.T) {
	t.Parallel()
	addr := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 1}).Nodes[0].Plain
	conn := harness.Dial(t, addr)
	lock := func(args ...string) []string { return append([]string{"lock", "job", "--addr", addr}, args...) }
	// A script with this end runs until it gets SIGTERM.
	const thenBlock = "; echo $KATA_LOCK_TOKEN; read line"

	holder := startForeground(t, lock("--ttl", "1h", "--name", "worker-1", "--json")...)
	var first struct {
		Token    katakv.Revision
		Revision string
	}
	check(t, json.Unmarshal([]byte(holder.line()), &first))
	record := harness.Do(t, conn, "KATA", "GET", "job").Elems
	isOfHolder := record[0].Text() == first.Token.String() && strings.HasSuffix(record[1].Text(), " worker-1")
	if !isOfHolder || first.Revision != first.Token.String() {
		t.Errorf("got %+v for the record %v", first, record)
	}
	harness.WantFailure(t, 1, "the lock is held", lock("--no-wait", "--", "true")...)
	waiter := startForeground(t, lock("--ttl", "1h", "--", "sh", "-c", "trap 'exit 0' TERM"+thenBlock)...)
	holder.wantExit(syscall.SIGINT, 0, "")
	second := waiter.token()
	waiter.wantExit(syscall.SIGTERM, 0, "")
	harness.WantGet(t, addr, "job", "")

	// The lock is free only once the command's children have ended.
	const child = "trap 'holder=$(\"$0\" get job --addr \"$1\"); echo \"held by ${holder#* }\" >&2; exit 0' TERM" + thenBlock
	parent := startForeground(t, lock("--name", "parent", "--", "sh", "-c", `sh -c "$0" "$@"; true`, child, harness.Executable, addr)...)
	parent.token()
	parent.wantExit(syscall.SIGTERM, 1, "held by parent")

	// A holder that is paused beyond its TTL loses the lock, and ends its command once it continues.
	paused := startForeground(t, lock("--ttl", "2s", "--", "sh", "-c", "trap 'echo stopped >&2; exit 0' TERM"+thenBlock)...)
	third := paused.token()
	check(t, localcluster.PauseProcess(paused.cmd.Process))
	successor := startForeground(t, lock("--ttl", "1h")...)
	fourth := successor.token()
	paused.wantExit(syscall.SIGCONT, 1, "stopped\nkatakv: the lock was lost")
	harness.WantFailure(t, 1, "the lock is held", lock("--no-wait")...)
	successor.wantExit(syscall.SIGTERM, 0, "")
	areRising := uint64(first.Token) < second && second < third && third < fourth
	if !areRising {
		t.Errorf("got the tokens %d, %d, %d and %d", uint64(first.Token), second, third, fourth)
	}

	for _, test := range []struct {
		code  int
		words string
		args  []string
	}{
		{0, "", []string{"--no-wait", "--", "true"}},
		{7, "its own error", []string{"--", "sh", "-c", "echo its own error >&2; exit 7"}},
		{1, "killed", []string{"--", "sh", "-c", "kill -9 $$"}},
		{1, "no such file", []string{"--", fmt.Sprint(t.TempDir(), "/absent")}},
		{1, "too short", []string{"--ttl", "1ms"}},
		{2, "positive", []string{"--ttl", "0"}},
	} {
		harness.WantFailure(t, test.code, test.words, lock(test.args...)...)
		harness.WantGet(t, addr, "job", "")
	}
}
