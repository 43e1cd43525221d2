package console

import (
	"bufio"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
)

// node is one of a running cluster, as `katakv up --json` tells it.
type node struct {
	ID    int
	PID   int
	Peer  string
	Plain string
	HTTP  string
	Args  []string // start it again
}

// cluster is a running cluster.
type cluster struct {
	binary string
	nodes  []node
}

// newCluster builds KataKV, and returns a cluster without nodes.
func newCluster(t *testing.T) *cluster {
	t.Helper()
	c := &cluster{binary: os.Getenv("KATAKV_BIN")}
	if c.binary == "" {
		c.binary = filepath.Join(t.TempDir(), "katakv")
		build := exec.Command("go", "build", "-trimpath", "-o", c.binary, "./cmd/katakv")
		build.Dir = "../.."
		if out, err := build.CombinedOutput(); err != nil {
			t.Fatalf("build katakv: %v\n%s", err, out)
		}
	}
	return c
}

// startCluster starts three nodes, which are stopped with the test.
func startCluster(t *testing.T, shards int) *cluster {
	t.Helper()
	c := newCluster(t)
	up := exec.Command(c.binary, "up", "--json", "--data", filepath.Join(t.TempDir(), "data"), "--shards", strconv.Itoa(shards))
	up.Stderr = t.Output()
	stdout, err := up.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	startProcess(t, up)
	line, err := bufio.NewReader(stdout).ReadBytes('\n')
	if err != nil {
		t.Fatalf("katakv up: %v", err)
	}
	var ready struct{ Nodes []node }
	if err := json.Unmarshal(line, &ready); err != nil || len(ready.Nodes) != 3 {
		t.Fatalf("katakv up: %v in %q", err, line)
	}
	c.nodes = ready.Nodes
	return c
}

// kill ends a node as kill -9 does.
func (c *cluster) kill(t *testing.T, n node) {
	t.Helper()
	if err := syscall.Kill(n.PID, syscall.SIGKILL); err != nil {
		t.Fatalf("kill node %d: %v", n.ID, err)
	}
}

// restart starts a node that was killed, and returns its new process id.
func (c *cluster) restart(t *testing.T, n node) int {
	cmd := exec.Command(c.binary, n.Args...)
	startProcess(t, cmd)
	return cmd.Process.Pid
}

// addresses finds the ports for peers and HTTP in what a node says first.
var addresses = regexp.MustCompile(`peer ([^,;\s]+).*http ([^,;\s]+)`)

// serve starts one more node with an empty directory, and returns its addresses.
func (c *cluster) serve(t *testing.T, args ...string) node {
	t.Helper()
	const anyPort = "127.0.0.1:0"
	cmd := exec.Command(c.binary, append([]string{
		"serve", "--data", filepath.Join(t.TempDir(), "data"),
		"--peer-listen", anyPort, "--cluster-listen", anyPort, "--plain-listen", anyPort, "--http-listen", anyPort,
	}, args...)...)
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	startProcess(t, cmd)
	line, err := bufio.NewReader(stdout).ReadString('\n')
	found := addresses.FindStringSubmatch(line)
	if err != nil || found == nil {
		t.Fatalf("katakv serve: %v in %q", err, line)
	}
	return node{Peer: found[1], HTTP: found[2]}
}

// create makes a cluster of nodes that wait for one.
func (c *cluster) create(t *testing.T, peers []string) {
	t.Helper()
	out, err := exec.Command(c.binary, "cluster", "create", "--yes", "--peers", strings.Join(peers, ",")).CombinedOutput()
	if err != nil {
		t.Fatalf("katakv cluster create: %v\n%s", err, out)
	}
}

// startProcess starts cmd and stops it when the test ends.
func startProcess(t *testing.T, cmd *exec.Cmd) {
	t.Helper()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		_ = cmd.Wait()
	})
}

// put stores a value through a node, and returns its revision.
func (n node) put(t *testing.T, key, value string) string {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodPut, n.keyURL(key), strings.NewReader(value))
	if err != nil {
		t.Fatal(err)
	}
	return strings.Trim(exchange(t, r).Header.Get("ETag"), `"`)
}

// get returns the value of a key that is there.
func (n node) get(t *testing.T, key string) string {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, n.keyURL(key), http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	data, err := io.ReadAll(exchange(t, r).Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

func (n node) keyURL(key string) string {
	return "http://" + n.HTTP + "/v1/kv/?key=" + url.QueryEscape(key)
}

// exchange sends a request that must succeed. The answer is closed with the test.
func exchange(t *testing.T, r *http.Request) *http.Response {
	t.Helper()
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = response.Body.Close() })
	if response.StatusCode != http.StatusOK {
		t.Fatalf("%s %.100q: %s", r.Method, r.URL, response.Status)
	}
	return response
}

// held reports whether moves are on hold.
func (n node) held(t *testing.T) bool {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+n.HTTP+"/v1/cluster", http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	var view struct{ Settings struct{ Hold bool } }
	if err := json.NewDecoder(response.Body).Decode(&view); err != nil {
		t.Fatal(err)
	}
	return view.Settings.Hold
}
