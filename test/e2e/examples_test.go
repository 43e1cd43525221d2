package e2e

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/katakv/katakv/internal/base/system"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// TestExamples runs the programs in examples/, and kills the node that leads the queue and serves the change feed.
func TestExamples(t *testing.T) {
	require.Tool(t, "go")
	c, dir := harness.StartFaulty(t, localcluster.Options{}), t.TempDir()
	if out, err := exec.CommandContext(t.Context(), "go", "build", "-trimpath", "-o", dir, "../../examples/...").CombinedOutput(); err != nil {
		t.Fatalf("build the examples: %v: %s", err, out)
	}
	harness.SpreadLeaders(t, c)
	var victim, survivor *localcluster.Node
	harness.Eventually(t, func() (err error) {
		for i, n := range c.Nodes { // only the leader's cluster port accepts the write
			if _, err = harness.Dial(t, n.Cluster).Do(t.Context(), "DEL", "{jobs}:waiting"); err == nil {
				victim, survivor = n, c.Nodes[(i+1)%len(c.Nodes)]
				break
			}
		}
		return err
	})
	conn := harness.Dial(t, survivor.Plain)
	example := func(name string, args ...string) *exec.Cmd {
		addrs := victim.Cluster + "," + survivor.Cluster
		if name == "cdc" {
			addrs = victim.HTTP + "," + survivor.HTTP
		}
		cmd := exec.CommandContext(t.Context(), filepath.Join(dir, name), append([]string{"-addr", addrs}, args...)...)
		cmd.Dir = dir
		return cmd
	}
	run := func(name string, args ...string) {
		if out, err := example(name, args...).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v: %s", name, err, out)
		}
	}

	search := func(want string, args ...string) {
		if out, err := example("search", args...).CombinedOutput(); err != nil || string(out) != want {
			t.Errorf("search %q: got %v, %s, want %s", args, err, out, want)
		}
	}
	search("best matches: [paint:brick paint:apricot]\nnearest colors: [paint:brick paint:apricot]\n")
	search("best matches: [paint:brick]\nnearest colors: [paint:harbor paint:moss]\n", "-query", "garden -wood", "-color", "0x2060a0")

	if out, err := example("cdc").CombinedOutput(); err == nil || !strings.Contains(string(out), "feed=true") {
		t.Errorf("cdc without a feed: got %v, %s, want advice to enable it", err, out)
	}
	harness.Change(t, c, "set", "feed=true")
	harness.Eventually(t, func() error {
		answer, err := harness.HTTPDo("GET", victim.HTTP, "/v1/changes?follow=false", nil)
		if err == nil && answer.Status != http.StatusOK {
			return fmt.Errorf("the feed answers with status %d", answer.Status)
		}
		return err
	})
	consumer := startExample(t, example("cdc", "-prefix", "account:bob"))
	harness.Eventually(t, func() error { _, err := os.Stat(filepath.Join(dir, "cdc.position")); return err })

	// Alice's 100 cover three of five concurrent transfers of 30.
	var transfers sync.WaitGroup
	for range 5 {
		transfers.Go(func() {
			if out, err := example("bank").CombinedOutput(); err != nil && !strings.Contains(string(out), "insufficient funds") {
				t.Errorf("bank: %v: %s", err, out)
			}
		})
	}
	transfers.Wait()
	harness.WantGet(t, survivor.Plain, "account:alice", "10")
	consumer.waitFor(t, "set account:bob 190")

	// The first worker is killed during its first job, and the node while the second worker runs.
	var jobs, want []string
	for i := range 100 {
		jobs, want = append(jobs, strconv.Itoa(i)), append(want, fmt.Sprint("done ", i))
	}
	run("queue", jobs[:80]...)
	worker := startExample(t, example("queue", "-work", "1h"))
	harness.Eventually(t, func() error {
		if harness.DoIdempotent(t, conn, "LINDEX", "{jobs}:active:worker-1", 0).IsNull() {
			return errors.New("the worker has not taken a job")
		}
		return nil
	})
	worker.kill()
	worker = startExample(t, example("queue", "-work", "5ms"))
	worker.waitFor(t, "done 5")
	if err := victim.Kill(); err != nil {
		t.Fatal(err)
	}
	run("queue", jobs[80:]...)
	if got := worker.waitFor(t, "done 99"); !slices.Equal(got, want) {
		t.Errorf("the worker printed %q, want %q", got, want)
	}
	for _, job := range jobs {
		if got := harness.DoIdempotent(t, conn, "HGET", "{jobs}:done", job).Text(); got != "1" {
			t.Errorf("job %s was completed %q times, want 1", job, got)
		}
	}

	run("bank", "-amount", "1")
	if got := consumer.waitFor(t, "set account:bob 191"); !slices.IsSorted(got) || len(slices.Compact(slices.Clone(got))) != len(got) {
		t.Errorf("the consumer repeated or reordered events: %q", got)
	}
	consumer.kill()
	run("bank", "-amount", "1")
	startExample(t, example("cdc", "-prefix", "account:bob")).waitFor(t, "set account:bob 192")
}

type runningExample struct {
	output string // path of its standard output
	kill   func()
}

func startExample(t *testing.T, cmd *exec.Cmd) runningExample {
	t.Helper()
	out, err := os.Create(filepath.Join(t.TempDir(), "output"))
	if err != nil {
		t.Fatal(err)
	}
	defer out.Close()
	cmd.Stdout, cmd.Stderr = out, t.Output()
	release, err := system.StartChild(cmd)
	if err != nil {
		t.Fatal(err)
	}
	kill := sync.OnceFunc(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		release()
	})
	t.Cleanup(kill)
	return runningExample{out.Name(), kill}
}

// waitFor waits until the program has printed a line, and returns all its lines.
func (e runningExample) waitFor(t *testing.T, line string) (lines []string) {
	t.Helper()
	harness.Eventually(t, func() error {
		out, err := os.ReadFile(e.output)
		if lines = strings.Split(strings.TrimSpace(string(out)), "\n"); err == nil && !slices.Contains(lines, line) {
			return fmt.Errorf("no %q in %q", line, lines)
		}
		return err
	})
	return lines
}
