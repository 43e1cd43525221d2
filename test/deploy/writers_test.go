package deploy

import (
	"bufio"
	"crypto/rand"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/katakv/katakv/internal/testbed/require"
)

// libraries has the command of each writer in the pod clients. Package writer describes arguments and output.
var libraries = map[string]string{"go-redis": "writer", "redis-py": "python3 /clients/writer.py", "ioredis": "node /clients/writer.mjs"}

// writer is a client that writes all the time. The test records its acknowledged writes.
type writer struct {
	n     *namespaceShell
	name  string
	input io.Closer
	done  chan struct{} // closed when the client has exited
	mu    struct {
		sync.Mutex
		acknowledged  []string
		failures      map[string]int // by error
		longestMillis int
	}
}

// startWriter returns once the client has written. command is one of libraries, perhaps after variables.
func (n *namespaceShell) startWriter(command, mode, address string, passwords ...string) *writer {
	n.t.Helper()
	w := &writer{n: n, name: command + " " + mode, done: make(chan struct{})}
	w.mu.failures = map[string]int{}
	cmd := n.command(n.t.Context(), fmt.Sprintf("exec kubectl exec -i clients -- busybox env %s %s %s %s %s 2>&1",
		command, mode, address, rand.Text()[:6], strings.Join(passwords, " ")))
	output, err := cmd.StdoutPipe()
	must(n.t, err)
	w.input, err = cmd.StdinPipe()
	must(n.t, err)
	must(n.t, cmd.Start())
	go func() {
		defer close(w.done)
		for lines := bufio.NewScanner(output); lines.Scan(); {
			w.record(lines.Text())
		}
		_ = cmd.Wait() // advance notices an early end
	}()
	w.advance()
	return w
}

// startDefaultWriter starts go-redis on the Service katakv.
func (n *namespaceShell) startDefaultWriter() *writer {
	n.t.Helper()
	return n.startWriter("writer", "plain", "katakv:6379", n.secret("katakv", "password"))
}

// record notes the result of a request. Other lines, such as the library's log, count as failures without a duration.
func (w *writer) record(line string) {
	key, rest, _ := strings.Cut(line, " ")
	duration, result, _ := strings.Cut(rest, " ")
	millis, err := strconv.Atoi(duration)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.mu.longestMillis = max(w.mu.longestMillis, millis)
	switch {
	case err != nil:
		w.mu.failures["log: "+line]++
	case result == "ok":
		w.mu.acknowledged = append(w.mu.acknowledged, key)
	default:
		w.mu.failures[result]++
	}
}

func (w *writer) acknowledged() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.mu.acknowledged)
}

func (w *writer) failures() map[string]int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return maps.Clone(w.mu.failures)
}

// advance waits for enough further writes to reach most shards.
func (w *writer) advance() {
	w.n.t.Helper()
	want := len(w.acknowledged()) + 30
	w.n.until(func() error {
		select {
		case <-w.done:
			w.n.t.Fatalf("%s has exited: %v", w.name, w.failures())
		default:
		}
		if len(w.acknowledged()) < want {
			return fmt.Errorf("%s makes no progress: %.2000s", w.name, fmt.Sprint(w.failures()))
		}
		return nil
	})
}

func (w *writer) stop() {
	_ = w.input.Close()
	<-w.done
}

// resetFigures forgets the durations and failures so far.
func (w *writer) resetFigures() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.mu.longestMillis = 0
	clear(w.mu.failures)
}

// report logs the longest request and the failed ones since resetFigures.
func (w *writer) report(name string) {
	w.n.t.Helper()
	w.mu.Lock()
	defer w.mu.Unlock()
	require.Figure(w.n.t, name+", longest request", float64(w.mu.longestMillis), "ms")
	if len(w.mu.failures) > 0 {
		w.n.t.Logf("%s, failures: %.600s", name, fmt.Sprint(w.mu.failures))
	}
}

// check waits for further writes, and verifies all in the pod katakv-0.
func (w *writer) check() {
	w.n.t.Helper()
	w.advance()
	w.verify("katakv-0 -- redis-cli")
}

// verify reads all acknowledged writes with a redis-cli, given as arguments of kubectl exec.
func (w *writer) verify(cli string) {
	w.n.t.Helper()
	keys := w.acknowledged()
	var commands strings.Builder
	for chunk := range slices.Chunk(keys, 500) {
		fmt.Fprintln(&commands, "MGET", strings.Join(chunk, " "))
	}
	w.n.write("reads", commands.String())
	values := strings.Split(w.n.sh("kubectl exec -q -i %s <reads", cli), "\n")
	for i, key := range keys {
		if i >= len(values) || values[i] != key {
			w.n.t.Fatalf("write %d of %d by %s is lost: got %q, want %q", i+1, len(keys), w.name, values[min(i, len(values)-1)], key)
		}
	}
	w.n.t.Logf("all %d acknowledged writes of %s are there", len(keys), w.name)
}
