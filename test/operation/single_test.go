package operation

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/lab/faultnet"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// host runs programs in a network namespace, where the default ports are free and the test is a remote client.
type host struct {
	t       *testing.T
	network *faultnet.Network
	id      int
	program string
	dir     string
	env     []string
	chroot  *syscall.SysProcAttr // for a container
	node    *exec.Cmd
	log     string // the path of the node's output
}

func newHost(t *testing.T, network *faultnet.Network, id int, env ...string) *host {
	return &host{t: t, network: network, id: id, program: harness.Executable, dir: t.TempDir(), env: env}
}

// newContainer returns a host with the files, user and environment of the image.
func newContainer(t *testing.T, network *faultnet.Network, id int) *host {
	h := newHost(t, network, id, regexp.MustCompile(`KATAKV_\w+=\S+`).FindAllString(readText(t, "../../deploy/container/Dockerfile"), -1)...)
	h.program, h.dir = "/usr/bin/katakv", "/"
	h.chroot = &syscall.SysProcAttr{Chroot: assembleImage(t, ""), Credential: &syscall.Credential{Uid: imageUser, Gid: imageUser}}
	return h
}

func readText(t *testing.T, path string) string {
	t.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

func (h *host) address(port int) string { return fmt.Sprint(h.network.Addr(h.id), ":", port) }

// start returns the process and the path of its output.
func (h *host) start(program string, args ...string) (*exec.Cmd, string) {
	h.t.Helper()
	out, err := os.Create(filepath.Join(h.t.TempDir(), "output"))
	if err != nil {
		h.t.Fatal(err)
	}
	defer out.Close()
	cmd := exec.CommandContext(h.t.Context(), program, args...)
	cmd.Dir, cmd.SysProcAttr, cmd.Stdout, cmd.Stderr = h.dir, h.chroot, out, out
	cmd.Env = append([]string{"KATAKV_MEMORY=768MiB"}, h.env...)
	if err := h.network.In(h.id, cmd.Start); err != nil {
		h.t.Fatal(err)
	}
	return cmd, out.Name()
}

// want runs a program, and checks its exit code and a part of its output.
func (h *host) want(code int, text, program string, args ...string) {
	h.t.Helper()
	cmd, out := h.start(program, args...)
	err := cmd.Wait()
	if got := readText(h.t, out); cmd.ProcessState.ExitCode() != code || !strings.Contains(got, text) {
		h.t.Fatalf("%v: got %v and %q, want exit code %d and %q", cmd.Args, err, got, code, text)
	}
}

// serve kills the host's node, if any, and starts a new one.
func (h *host) serve(flags ...string) {
	h.t.Helper()
	h.kill()
	node, log := h.start(h.program, append([]string{"serve"}, flags...)...)
	h.node, h.log = node, log
	h.t.Cleanup(func() {
		if h.kill(); h.t.Failed() {
			text := readText(h.t, log)
			h.t.Logf("host %d:\n%s", h.id, text[max(0, len(text)-2000):])
		}
	})
	harness.Eventually(h.t, func() error {
		if !strings.Contains(readText(h.t, log), "listens:") {
			return fmt.Errorf("host %d is not listening", h.id)
		}
		return nil
	})
}

func (h *host) kill() {
	if h.node != nil {
		_ = h.node.Process.Kill()
		_ = h.node.Wait()
	}
}

// terminate stops the node gracefully, and returns its output.
func (h *host) terminate() string {
	h.t.Helper()
	if err := errors.Join(h.node.Process.Signal(syscall.SIGTERM), h.node.Wait()); err != nil {
		h.t.Fatal(err)
	}
	return readText(h.t, h.log)
}

// wantRemote sends a command to port 6379 from another machine.
func (h *host) wantRemote(text string, args ...string) {
	h.t.Helper()
	harness.WantTold(h.t, strings.Join(args, " "), harness.RedisCLI(h.t, h.address(6379), args...), text)
}

// settled waits until the cluster has this size and no replica moves.
func (h *host) settled(password string, shards, replicas int) (view adminapi.ClusterView) {
	h.t.Helper()
	ctx := adminapi.WithClientOptions(h.t.Context(), adminapi.ClientOptions{Password: password})
	harness.Eventually(h.t, func() error {
		view = adminapi.ClusterView{}
		if err := adminapi.Fetch(ctx, h.address(7400), "/v1/cluster", &view); err != nil {
			return err
		}
		if len(view.Shards)-1 != shards || !view.Ready || view.Moving+view.Planned > 0 || view.Nodes[h.id-1].Addresses.Peer != h.address(7100) ||
			slices.ContainsFunc(view.Shards, func(s adminapi.ShardRow) bool { return len(s.Replicas) != replicas }) {
			return fmt.Errorf("got %+v, want %d shards with %d replicas", view, shards, replicas)
		}
		return nil
	})
	return view
}

// TestImageInPlaceOfRedis follows a container through restarts with other addresses and passwords.
func TestImageInPlaceOfRedis(t *testing.T) {
	t.Parallel()
	const redisCLI = "/usr/bin/redis-cli"
	c := newContainer(t, harness.NewNetwork(t, 2), 1)
	imageEnv := c.env
	restart := func(env ...string) {
		c.id, c.env = 3-c.id, slices.Concat(imageEnv, env)
		c.serve()
	}
	c.want(1, "refused", redisCLI, "ping")
	c.want(2, "KATAKV_PASSWORD", c.program, "serve", "--requirepass", "first")

	restart()
	c.want(0, "PONG\n", redisCLI, "ping")
	c.want(0, "41\n", redisCLI, "--raw", "incrby", "n", "41")
	c.wantRemote("KATAKV_PASSWORD", "GET", "n")
	harness.WantFailure(t, 1, "protected mode", "status", "--addr", c.address(7400))

	restart("KATAKV_INSECURE_LISTEN=true")
	c.wantRemote("42", "INCR", "n")
	harness.WantFailure(t, 1, "connection refused", "cluster", "create", "--peers", c.address(7100))
	backup := filepath.Join(t.TempDir(), "backup")
	wantSuccess(t, "backup", backup, "--addr", c.address(6379))
	wantSuccess(t, "restore", backup, "--database", "0", "--into", "1", "--addr", c.address(6379))
	c.wantRemote("42", "-n", "1", "GET", "n")

	restart("KATAKV_PASSWORD=first")
	c.wantRemote("NOAUTH", "GET", "n")
	c.wantRemote("42", "-a", "first", "GET", "n")
	c.want(0, "", c.program, "health")
	c.want(0, "42", c.program, "get", "n")
	c.want(0, "PONG\n", redisCLI, "-a", "first", "ping")
	c.want(0, "NOAUTH", redisCLI, "ping")
	c.want(1, "NOAUTH", redisCLI, "-e", "ping")

	restart("KATAKV_PASSWORD=second")
	c.wantRemote("WRONGPASS", "-a", "first", "GET", "n")

	// The password stays without its variable, and so does port 6379 with cluster settings.
	restart("KATAKV_ADVERTISE_PEER="+fmt.Sprint(c.network.Addr(3-c.id), ":7100"), "KATAKV_INSECURE_LISTEN=true")
	c.wantRemote("NOAUTH", "GET", "n")
	c.wantRemote("42", "-a", "second", "GET", "n")
}

// TestSingleGrowsUnderLoad follows the README from one node to three, and then loses the first.
func TestSingleGrowsUnderLoad(t *testing.T) {
	network, options := harness.NewNetwork(t, 3), client.Options{Password: "secret"}
	first := newHost(t, network, 1, "KATAKV_PASSWORD=secret", "KATAKV_CORES=6")
	first.serve("--single")
	first.wantRemote("OK", "-a", "secret", "SET", "early", "kept", "EX", "10000")
	first.serve("--single", "--insecure-listen", "--peer-listen", first.address(7100))
	view := first.settled("secret", 1, 1)

	ws := harness.NewWriters(&view, "grow")
	ws.Options = options
	ws.Start()
	defer ws.Halt()
	ws.WaitProgress(t, 5)
	// The connection of this script is never replaced.
	conn, stop, transfers := harness.DialWith(t, first.address(6379), options), make(chan struct{}), make(chan int, 1)
	go func() {
		count := 0
		defer func() { transfers <- count }()
		for {
			select {
			case <-stop:
				return
			default:
			}
			_, err := conn.Do(t.Context(), "EVAL", "redis.call('DECR', KEYS[1]) redis.call('INCR', KEYS[2])", 2, "a", "b")
			if err != nil {
				t.Errorf("transfer %d: %v", count, err)
				return
			}
			count++
		}
	}()
	finish := sync.OnceValue(func() int { close(stop); return <-transfers })
	defer finish()
	var last *host
	for id := 2; id <= 3; id++ {
		last = newHost(t, network, id, "KATAKV_PASSWORD=secret")
		last.serve("--single", "--insecure-listen", "--peer-listen", last.address(7100), "--join", first.address(7100))
		ws.WaitProgress(t, 5)
	}
	first.settled("secret", 1, 3)
	ws.WaitProgress(t, 5)
	count := finish()
	ws.Halt()
	ws.Check(t)
	if failed := ws.Failures(); failed > 0 {
		t.Errorf("%d writes failed", failed)
	}

	first.kill()
	conn = harness.DialWith(t, last.address(6379), options)
	for key, want := range map[string]string{"early": "kept", "a": fmt.Sprint(-count), "b": fmt.Sprint(count)} {
		if got := harness.DoIdempotent(t, conn, "GET", key).Text(); got != want {
			t.Errorf("%s without the first node: got %q, want %q", key, got, want)
		}
	}
	first.want(78, "cluster of 3 nodes", first.program, "serve", "--single")
}

// TestSingleGrowsWithTLS grows a container that began without TLS, and then stops nodes until the quorum is lost.
func TestSingleGrowsWithTLS(t *testing.T) {
	t.Parallel()
	const redisCLI, warning = "/usr/bin/redis-cli", "this shutdown leaves shards without a quorum"
	network, certs := harness.NewNetwork(t, 3), filepath.Join(t.TempDir(), "certs")
	wantSuccess(t, "cert", "ca", "--dir", certs)
	var nodes []*host
	for id := 1; id <= 3; id++ {
		c := newContainer(t, network, id)
		nodes, c.env = append(nodes, c), append(c.env, "KATAKV_PASSWORD=secret")
		if id == 1 {
			c.serve("--initial-settings", "shards=1")
			c.wantRemote("OK", "-a", "secret", "SET", "early", "kept")
			c.want(0, "1 key, ", c.program, "backup", "/data/backup")
			if strings.Contains(c.terminate(), warning) {
				t.Error("a single node warns about its quorum")
			}
		} else {
			c.env = append(c.env, "KATAKV_SINGLE=true", "KATAKV_JOIN="+nodes[0].address(7100))
		}
		wantSuccess(t, "cert", "node", "node", fmt.Sprint(network.Addr(id)), "--dir", certs)
		wantRun(t, "install", "-o", fmt.Sprint(imageUser), "-m", "400", certs+"/node.crt", certs+"/node.key", certs+"/ca.crt", c.chroot.Chroot)
		c.env = append(c.env, "KATAKV_ADVERTISE_PEER="+c.address(7100),
			"KATAKV_TLS_CERT=/node.crt", "KATAKV_TLS_KEY=/node.key", "KATAKV_TLS_CA=/ca.crt")
		c.serve()
		c.want(0, "", c.program, "status", "--wait")
	}
	first, last := nodes[0], nodes[2]
	first.want(0, "replication factor 3", first.program, "status", "--wait")
	first.want(0, "", first.program, "backup", "/data/grown")
	first.want(0, "", first.program, "health")
	first.want(0, "PONG", redisCLI, "-a", "secret", "ping")
	first.wantRemote("TLS only", "PING")

	if strings.Contains(first.terminate(), warning) {
		t.Error("the first of three nodes warns about a quorum")
	}
	last.wantRemote("kept", "--tls", "--cacert", certs+"/ca.crt", "-a", "secret", "GET", "early")
	harness.WantTold(t, "the second node that stops", last.terminate(), warning)
}

func TestOneNodeHasOneShard(t *testing.T) {
	t.Parallel()
	h := newHost(t, harness.NewNetwork(t, 1), 1, "KATAKV_CORES=3")
	for want, flags := range map[string][]string{"1 shard,": nil, "5 shards": {"--shards", "5"}} {
		h.serve("--data", want)
		h.want(0, want, h.program, append([]string{"cluster", "create", "--peers", "127.0.0.1:7100"}, flags...)...)
	}
}

// checkInstalled uses an installed program outside the checkout, without any flag but --single.
func checkInstalled(t *testing.T, program string) {
	redisCLI, h := require.Tool(t, "redis-cli"), newHost(t, harness.NewNetwork(t, 1), 1)
	h.program = program
	h.serve("--single")
	h.want(0, "OK", redisCLI, "SET", "greeting", "hello")
	h.serve("--single") // after SIGKILL
	h.want(0, "hello", redisCLI, "GET", "greeting")
	h.wantRemote("protected mode", "GET", "greeting")
	h.want(0, "hello", program, "get", "greeting")
	h.want(0, "n1", program, "status")
	h.want(0, "", program, "backup", "copy")
}

// TestGoInstall installs the last commit from a local git URL.
func TestGoInstall(t *testing.T) {
	t.Parallel()
	require.Root(t)
	require.Tool(t, "git")
	// A clone reuses the build cache. A module version, which users install, compiles every package again.
	install := `git clone -q --depth 1 "$url" clone && go -C clone install -trimpath ./cmd/katakv && rm -rf clone`
	if require.Full() {
		install = `GOPROXY=file://$(go env GOMODCACHE)/cache/download GOMODCACHE=$PWD/modules GONOPROXY=github.com/katakv GOSUMDB=off \
			GIT_CONFIG_COUNT=1 GIT_CONFIG_KEY_0="url.$url.insteadOf" GIT_CONFIG_VALUE_0=https://github.com/katakv/katakv \
			GIT_ALLOW_PROTOCOL=file go install -trimpath -modcacherw github.com/katakv/katakv/cmd/katakv@HEAD`
	}
	dir := t.TempDir()
	wantRun(t, "sh", "-ec", `url=file://$(git rev-parse --show-toplevel); export GOBIN="$0"; cd "$0"; `+install, dir)
	checkInstalled(t, filepath.Join(dir, "katakv"))
}
