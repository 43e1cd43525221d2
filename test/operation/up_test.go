package operation

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// readyLine is the line that scripts read, written down once more so that a change of it is noticed.
type readyLine struct {
	Ready bool `json:"ready"`
	Nodes []struct {
		ID       int      `json:"id"`
		PID      int      `json:"pid"`
		Peer     string   `json:"peer"`
		Cluster  string   `json:"cluster"`
		Plain    string   `json:"plain"`
		HTTP     string   `json:"http"`
		Sentinel string   `json:"sentinel"`
		Data     string   `json:"data"`
		Args     []string `json:"args"`
	} `json:"nodes"`
}

// up is a running `katakv up --json`.
type up struct {
	readyLine
	cmd  *exec.Cmd
	more chan string // what it wrote to standard output after the line, when that has ended
}

// startUp runs `katakv up --json` and waits for its line. The process is killed with the test at the latest.
func startUp(t *testing.T, args ...string) *up {
	t.Helper()
	u := &up{cmd: exec.Command(harness.Executable, append([]string{"up", "--json"}, args...)...), more: make(chan string, 1)}
	u.cmd.Env = append(os.Environ(), "KATAKV_TLS_CA=/clients/ca.crt") // as docs/guides/tls.md recommends for commands that ask a cluster
	var stderr bytes.Buffer
	u.cmd.Stderr = &stderr
	stdout, err := u.cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := u.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = u.cmd.Process.Kill() })
	reader := bufio.NewReader(stdout)
	line, err := reader.ReadBytes('\n')
	if err != nil {
		_ = u.cmd.Wait()
		t.Fatalf("up wrote no line: %v\n%s", err, stderr.String())
	}
	decoder := json.NewDecoder(bytes.NewReader(line))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&u.readyLine); err != nil {
		t.Fatalf("decode %s: %v", line, err)
	}
	go func() {
		var rest bytes.Buffer
		_, _ = reader.WriteTo(&rest)
		u.more <- rest.String()
	}()
	return u
}

// stop ends up as Ctrl-C does and checks that it ended well.
func (u *up) stop(t *testing.T) {
	t.Helper()
	if err := u.cmd.Process.Signal(syscall.SIGINT); err != nil {
		t.Fatal(err)
	}
	more := <-u.more // before Wait, which closes the pipe
	if err := u.cmd.Wait(); err != nil {
		t.Errorf("up ended with %v", err)
	}
	if more != "" {
		t.Errorf("up wrote more than its line: %q", more)
	}
}

// gone waits until none of the processes exist.
func (u *up) gone(t *testing.T) {
	t.Helper()
	harness.Eventually(t, func() error {
		for _, n := range u.Nodes {
			if syscall.Kill(n.PID, 0) == nil {
				return fmt.Errorf("node %d lives on as process %d", n.ID, n.PID)
			}
		}
		return nil
	})
}

func TestUpIsReady(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "cluster")
	began := time.Now()
	u := startUp(t, "--data", dir, "--first-port", "8601") // other tests draw ports from 10,000 on, also those of a cluster that is stopped
	require.Figure(t, "ready after", time.Since(began).Seconds(), "s")
	if !u.Ready || len(u.Nodes) != 3 {
		t.Fatalf("got %+v, want three nodes", u.readyLine)
	}
	const value = `{"name":"Alice"}`
	harness.Do(t, harness.Dial(t, u.Nodes[0].Plain), "SET", "user:101", value)
	for i, n := range u.Nodes {
		if n.ID != i+1 || syscall.Kill(n.PID, 0) != nil || n.Args[0] != "serve" || !slices.Contains(n.Args, n.Data) {
			t.Errorf("node %d is described as %+v", i+1, n)
		}
		harness.WantGet(t, n.Plain, "user:101", value)
		if r := harness.RunKatakv(t, "get", "user:101", "--addr", n.Plain); r.Code != 0 || r.Stdout != value {
			t.Errorf("katakv get: got %+v, want %s", r, value)
		}
		if shown := harness.Do(t, harness.Dial(t, n.Cluster), "CLUSTER", "INFO").Text(); !strings.Contains(shown, "cluster_state:ok") {
			t.Errorf("CLUSTER INFO at node %d: %s", n.ID, shown)
		}
		if r := harness.RunKatakv(t, "cluster", "status", "--addr", n.HTTP); r.Code != 0 || !strings.Contains(r.Stdout, "ready") {
			t.Errorf("cluster status: got %+v", r)
		}
	}
	harness.WantFailure(t, 1, "another local cluster runs in", "up", "--data", dir)
	u.stop(t)
	u.gone(t)

	harness.WantFailure(t, 1, "holds a cluster of 3 nodes, not 2", "up", "--data", dir, "--nodes", "2")
	again := startUp(t, "--data", dir)
	for i, n := range again.Nodes {
		if n.Plain != u.Nodes[i].Plain {
			t.Errorf("node %d had its plain port at %s and has it at %s now", n.ID, u.Nodes[i].Plain, n.Plain)
		}
		harness.WantGet(t, n.Plain, "user:101", value)
	}
	again.stop(t)
}

// TestUpGoesOnWithoutLostData deletes the data of one node, as who wants room or a fresh start for it does. The others have everything.
func TestUpGoesOnWithoutLostData(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "cluster")
	const firstPort = "9501" // as in TestUpIsReady
	u := startUp(t, "--data", dir, "--shards", "2", "--first-port", firstPort, "--max-value-bytes", "8MiB")
	harness.Do(t, harness.Dial(t, u.Nodes[0].Plain), "SET", "user:101", "Alice")
	if r := harness.RunKatakv(t, "split", "s1", "--addr", u.Nodes[0].HTTP); r.Code != 0 {
		t.Fatalf("split: %+v", r)
	}
	u.stop(t)
	for _, c := range []struct{ gone, newest int }{{3, 4}, {0, 4}, {4, 5}} { // the second time there is nothing to replace
		if err := os.RemoveAll(filepath.Join(dir, fmt.Sprintf("node-%d", c.gone))); err != nil {
			t.Fatal(err)
		}
		u = startUp(t, "--data", dir, "--shards", "2", "--first-port", firstPort) // as before, whatever was split since
		if len(u.Nodes) != 3 || u.Nodes[2].ID != c.newest {
			t.Fatalf("without node %d: got %+v, want nodes 1, 2 and %d", c.gone, u.Nodes, c.newest)
		}
		for _, n := range u.Nodes {
			harness.WantGet(t, n.Plain, "user:101", "Alice")
		}
		r := harness.RunKatakv(t, "status", "--wait", "--addr", u.Nodes[0].HTTP)
		if want := fmt.Sprintf("n1 n2 n%d", c.newest); !strings.Contains(r.Stdout, want) {
			t.Errorf("no shard has its replicas on %s: %+v", want, r)
		}
		// A request to join could outlive the lost node, and add a member that never answers.
		lostLog, _ := os.ReadFile(filepath.Join(dir, fmt.Sprintf("node-%d", c.gone), "log"))
		if bytes.Contains(lostLog, []byte("joining the cluster")) {
			t.Errorf("the lost node %d has asked to join again:\n%s", c.gone, lostLog)
		}
		u.stop(t)
		harness.WantFailure(t, 1, "as its max-value-bytes, not", "up", "--data", dir, "--max-value-bytes", "16MiB")
	}
	for _, node := range []string{"node-1", "node-2"} {
		if err := os.RemoveAll(filepath.Join(dir, node)); err != nil {
			t.Fatal(err)
		}
	}
	harness.WantFailure(t, 1, "2 of 3 nodes have lost their data", "up", "--data", dir)
}

// TestNoNodeOutlivesUp kills up itself, with one of its nodes paused.
func TestNoNodeOutlivesUp(t *testing.T) {
	t.Parallel()
	u := startUp(t, "--data", t.TempDir())
	node, _ := os.FindProcess(u.Nodes[1].PID) // never fails on Unix
	if err := localcluster.PauseProcess(node); err != nil {
		t.Fatal(err)
	}
	if err := u.cmd.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	_ = u.cmd.Wait()
	u.gone(t)
}

// TestKilledNodeStaysDown kills a node under up and starts it by hand from the line's args.
func TestKilledNodeStaysDown(t *testing.T) {
	t.Parallel()
	u := startUp(t, "--data", t.TempDir())
	harness.Do(t, harness.Dial(t, u.Nodes[0].Plain), "SET", "k", "v")
	if err := syscall.Kill(u.Nodes[2].PID, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, func() error {
		if r := harness.RunKatakv(t, "get", "k", "--addr", u.Nodes[0].Plain); r.Stdout != "v" {
			return fmt.Errorf("get: %+v", r)
		}
		return nil
	})
	byHand := exec.Command(harness.Executable, u.Nodes[2].Args...)
	if err := byHand.Start(); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, func() error {
		if r := harness.RunKatakv(t, "get", "k", "--addr", u.Nodes[2].Plain); r.Stdout != "v" {
			return fmt.Errorf("get at the node started by hand: %+v", r)
		}
		return nil
	})
	if err := byHand.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if err := byHand.Wait(); err != nil {
		t.Errorf("the node started by hand ended with %v", err)
	}
	u.stop(t)
}

// TestRestartBringsANodeBack kills a node under up --restart.
func TestRestartBringsANodeBack(t *testing.T) {
	t.Parallel()
	u := startUp(t, "--data", t.TempDir(), "--restart")
	if err := syscall.Kill(u.Nodes[0].PID, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, func() error {
		if syscall.Kill(u.Nodes[0].PID, 0) == nil {
			return fmt.Errorf("process %d still lives", u.Nodes[0].PID)
		}
		if r := harness.RunKatakv(t, "put", "k", "v", "--addr", u.Nodes[0].Plain); r.Code != 0 {
			return fmt.Errorf("put at the restarted node: %+v", r)
		}
		return nil
	})
	u.stop(t)
}

// TestUpWithAPassword resumes a cluster that has got a password, without that and with it.
func TestUpWithAPassword(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	u := startUp(t, "--data", dir, "--nodes", "1", "--shards", "1", "--first-port", "9506") // as in TestUpIsReady
	http := u.Nodes[0].HTTP
	harness.Do(t, harness.Dial(t, u.Nodes[0].Plain), "CONFIG", "SET", "requirepass", "hush")
	harness.WantFailure(t, 1, "--password-file", "status", "--wait", "--addr", http)
	harness.WantFailure(t, 1, "--password-file", "get", "key", "--addr", u.Nodes[0].Plain)
	u.stop(t)
	password := filepath.Join(dir, "password")
	for _, test := range []struct {
		password, want string
		args           []string
	}{
		{"", "pass --password-file FILE to see its status here", nil},
		{"hush", "  ready; leaders: n1", []string{"--password-file", password}},
		{"wrong", "The password is wrong", []string{"--password-file", password}},
	} {
		if err := os.WriteFile(password, []byte(test.password), 0o600); err != nil {
			t.Fatal(err)
		}
		shown, err := os.Create(filepath.Join(dir, "shown"))
		if err != nil {
			t.Fatal(err)
		}
		defer shown.Close()
		cmd := exec.Command(harness.Executable, append([]string{"up", "--data", dir}, test.args...)...)
		cmd.Stdout = shown
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = cmd.Process.Kill() })
		harness.Eventually(t, func() error {
			text, err := os.ReadFile(shown.Name())
			if err == nil && (!strings.Contains(string(text), "The cluster requires a password.") || !strings.Contains(string(text), test.want)) {
				err = fmt.Errorf("want %q in %s", test.want, text)
			}
			return err
		})
		if err := cmd.Process.Signal(syscall.SIGINT); err != nil {
			t.Fatal(err)
		}
		if err := cmd.Wait(); err != nil {
			t.Errorf("up ended with %v", err)
		}
	}
}
