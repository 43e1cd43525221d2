package compat

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/katakv/katakv/internal/testbed/require"
)

// target is a running system.
type target struct {
	cluster []string // cluster ports
	plain   []string // plain ports
	http    []string // HTTP ports, if this test has started the nodes
	masters int
	redis   bool  // it is Redis
	pids    []int // of the nodes, if this test has started them
	nodes   []*localNode
}

// TestClientsWork runs every client against KataKV.
func TestClientsWork(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	to := katakvTarget(t)
	t.Run("script", func(t *testing.T) { testScript(t, to) })
	t.Run("rueidis with client-side caching", func(t *testing.T) { testTracking(t, to) })
	t.Run("rueidis with a cached MGET", func(t *testing.T) { testCachedMGet(t, to) })
	t.Run("publish", func(t *testing.T) { testClusterPublish(t, to) })
	t.Run("reports", func(t *testing.T) { testReports(t, to) })
	t.Run("replicas", func(t *testing.T) { testReplicas(t, to) })
	t.Run("work", func(t *testing.T) { testWork(t, to) })
	t.Run("node dies", func(t *testing.T) { testNodeDies(t, to) })
}

// TestScriptHoldsOnRedis runs the same against Redis: what it does not pass is the test's mistake.
func TestScriptHoldsOnRedis(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	to := redisTarget(t)
	t.Run("script", func(t *testing.T) { testScript(t, to) })
	t.Run("work", func(t *testing.T) { testWork(t, to) })
}

// testScript runs testdata/script.json with clients that send any command.
func testScript(t *testing.T, to target) {
	redis.SetLogger(silence{}) // it complains of the command that does not exist
	t.Run("go-redis", func(t *testing.T) { testGoRedis(t, to) })
	t.Run("rueidis", func(t *testing.T) { testRueidis(t, to) })
	t.Run("ioredis", func(t *testing.T) { testIORedis(t, to) })
}

// newPrefix keeps runs apart that share a cluster.
func newPrefix(t *testing.T) string {
	return fmt.Sprintf("compat:%s:%x:", strings.ReplaceAll(t.Name(), " ", "-"), rand.Uint32())
}

// tool returns the path of an executable, or skips the test.
func tool(t *testing.T, name string) string {
	t.Helper()
	path, err := exec.LookPath(name)
	if err != nil {
		missing(t, name+" is not installed")
	}
	return path
}

// requireAll reports whether nothing may be left out.
func requireAll() bool { return os.Getenv("KATAKV_REQUIRE") == "1" }

// missing skips the test, or fails it where nothing may be skipped.
func missing(t *testing.T, why string) {
	t.Helper()
	if requireAll() {
		t.Fatalf("%s, and KATAKV_REQUIRE=1 forbids to skip", why)
	}
	t.Skip(why)
}

// katakvTarget is the cluster that the environment names, or one that it starts.
func katakvTarget(t *testing.T) target {
	t.Helper()
	cluster, plain := os.Getenv("KATAKV_CLUSTER_ADDRS"), os.Getenv("KATAKV_PLAIN_ADDRS")
	if cluster != "" && plain != "" {
		addrs := strings.Split(cluster, ",")
		return target{cluster: addrs, plain: strings.Split(plain, ","), masters: len(addrs)}
	}
	to, _ := startKatakv(t)
	to.spreadLeaders(t) // the tests expect every node to be a master
	return to
}

// spreadLeaders keeps leaders from following the clients.
func (to target) spreadLeaders(t *testing.T) {
	t.Helper()
	if err := works(to.nodes[0].binary, "set", "leader-placement=even", "--addr", to.http[0])(); err != nil {
		t.Fatal(err)
	}
}

// startKatakv starts a local cluster, and returns its directory, too.
func startKatakv(t *testing.T, args ...string) (to target, dir string) {
	t.Helper()
	return startKatakvBinary(t, "", args...)
}

// katakvProgram returns binary or $KATAKV_BIN. If both are empty, it builds the program.
func katakvProgram(t *testing.T, binary string) string {
	t.Helper()
	if binary = cmp.Or(binary, os.Getenv("KATAKV_BIN")); binary == "" {
		binary = filepath.Join(t.TempDir(), "katakv")
		build := exec.Command("go", "build", "-trimpath", "-o", binary, "./cmd/katakv")
		build.Dir = "../.."
		if out, err := build.CombinedOutput(); err != nil {
			t.Fatalf("build katakv: %v\n%s", err, out)
		}
	}
	return binary
}

// startKatakvBinary is startKatakv with another build of the program, unless binary is empty.
func startKatakvBinary(t *testing.T, binary string, args ...string) (to target, dir string) {
	t.Helper()
	binary, dir = katakvProgram(t, binary), filepath.Join(t.TempDir(), "data")
	up := exec.Command(binary, append([]string{"up", "--json", "--data", dir}, args...)...)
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
	var ready struct{ Nodes []*localNode }
	if err := json.Unmarshal(line, &ready); err != nil || len(ready.Nodes) == 0 {
		t.Fatalf("katakv up: %v in %q", err, line)
	}
	to.masters, to.nodes = len(ready.Nodes), ready.Nodes
	for _, node := range ready.Nodes {
		to.cluster, to.plain, to.pids = append(to.cluster, node.Cluster), append(to.plain, node.Plain), append(to.pids, node.PID)
		to.http, node.binary = append(to.http, node.HTTP), binary
	}
	return to, dir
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

// redisTarget starts three Redis masters as a cluster, and one Redis without.
func redisTarget(t *testing.T) target {
	t.Helper()
	cli := tool(t, "redis-cli")
	to := target{masters: 3, redis: true}
	for range 3 {
		to.cluster = append(to.cluster, require.Redis(t, "--cluster-enabled", "yes", "--cluster-port", require.FreePort(t)))
	}
	to.plain = []string{require.Redis(t)}
	args := append(append([]string{"--cluster", "create"}, to.cluster...), "--cluster-yes")
	if out, err := exec.Command(cli, args...).CombinedOutput(); err != nil {
		t.Fatalf("create the Redis cluster: %v\n%s", err, out)
	}
	for _, addr := range to.cluster {
		waitFor(t, addr, func(client *redis.Client) bool {
			info, err := client.ClusterInfo(t.Context()).Result()
			return err == nil && strings.Contains(info, "cluster_state:ok")
		})
	}
	return to
}

func waitFor(t *testing.T, addr string, ready func(*redis.Client) bool) {
	t.Helper()
	client := redis.NewClient(&redis.Options{Addr: addr, MaxRetries: -1})
	defer func() { _ = client.Close() }()
	waitUntil(t, addr+" to be ready", func() bool { return ready(client) })
}
