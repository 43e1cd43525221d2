package operation

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/lab/faultnet"
	"github.com/katakv/katakv/internal/raft/transport"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// deployment starts nodes on three hosts, with the password in a variable or in passwordFile.
type deployment func(t *testing.T, hosts []*host, passwordFile string)

// deployments are the ways in which the manual starts nodes. Containers and pods are processes with their environment.
var deployments = map[string]deployment{
	"up": func(_ *testing.T, hosts []*host, _ string) {
		hosts[0].launch([]string{"KATAKV_PASSWORD=" + clusterPassword}, "up", "--shards", "1")
	},
	"serve --single": func(_ *testing.T, hosts []*host, _ string) {
		hosts[0].launch([]string{"KATAKV_PASSWORD=" + clusterPassword}, "serve", "--single")
	},
	"the image katakv": func(_ *testing.T, hosts []*host, _ string) {
		hosts[0].launch([]string{"KATAKV_IN_IMAGE=true", "KATAKV_PASSWORD=" + clusterPassword}, "serve")
	},
	"redis-server": func(_ *testing.T, hosts []*host, _ string) {
		hosts[0].launch([]string{"KATAKV_IN_IMAGE=redis"}, "redis-server", "--requirepass", clusterPassword)
	},
	"redis-server with failover and Sentinel": func(_ *testing.T, hosts []*host, _ string) {
		env := []string{
			"KATAKV_IN_IMAGE=redis", "KATAKV_PEERS=" + peerList(hosts), "KATAKV_CLUSTER_SECRET=" + newSecret,
			"KATAKV_SENTINEL_LISTEN=0.0.0.0:26379",
		}
		for _, h := range hosts {
			h.launch(env, "redis-server", "--appendonly", "yes", "--requirepass", clusterPassword)
		}
	},
	"serve --single with failover": func(_ *testing.T, hosts []*host, _ string) {
		env := []string{"KATAKV_PEERS=" + peerList(hosts), "KATAKV_CLUSTER_SECRET=" + newSecret, "KATAKV_PASSWORD=" + clusterPassword}
		for _, h := range hosts {
			h.launch(env, "serve", "--single")
		}
	},
	"compose.yaml":       deployCompose,
	"the chart":          deployChart,
	"the Debian package": deployWithCertificates,
}

func deployCompose(t *testing.T, hosts []*host, _ string) {
	text := strings.NewReplacer(`"`, "", "${KATAKV_PASSWORD:-}", clusterPassword).Replace(readText(t, "../../deploy/container/compose.yaml"))
	for _, h := range hosts {
		text = strings.ReplaceAll(text, fmt.Sprintf("n%d:7", h.id), h.address(7))
	}
	variables := func(section string) (env []string) {
		for _, match := range regexp.MustCompile(`(KATAKV_\w+): (\S+)`).FindAllStringSubmatch(section, -1) {
			env = append(env, match[1]+"="+match[2])
		}
		return env
	}
	shared, services, _ := strings.Cut(text, "\nservices:")
	own := strings.Split(services, "<<: *node")[1:]
	for i, h := range hosts {
		h.launch(slices.Concat([]string{"KATAKV_IN_IMAGE=true"}, variables(shared), variables(own[i])), "serve", "--data", "data")
	}
	create := strings.Split(regexp.MustCompile(`command: \[(.*)\]`).FindStringSubmatch(text)[1], ", ")
	for _, h := range hosts {
		h.awaitSuccess("health")
	}
	hosts[0].want(1, "authentication required", harness.Executable, create...)
	harness.WantTold(t, "the service create", services, "create:", "environment: *settings")
	creator := newHost(t, hosts[0].network, 1, variables(shared)...)
	creator.want(0, "created", harness.Executable, create...)
	creator.want(0, "already exists", harness.Executable, create...)
}

func deployChart(t *testing.T, hosts []*host, passwordFile string) {
	manifest := readText(t, "../../deploy/container/kubernetes.yaml")
	start := func(h *host, data string) {
		ip := h.network.Addr(h.id).String()
		expand := strings.NewReplacer(
			"$(NAME).katakv-nodes.$(NAMESPACE).svc", ip, "$(NAME).katakv-nodes", ip, "/secrets/auth/password", passwordFile,
		)
		env := []string{"KATAKV_IN_IMAGE=true", "KATAKV_DATA=" + data, "KATAKV_PEERS=" + peerList(hosts)}
		for _, match := range regexp.MustCompile(`name: (KATAKV_\w+), value: "?([^" ]+)`).FindAllStringSubmatch(manifest, -1) {
			env = append(env, match[1]+"="+expand.Replace(match[2]))
		}
		h.launch(env, "serve")
	}
	for _, h := range hosts {
		start(h, "data")
	}
	// A pod that loses its volume joins again with what the chart gives it.
	hosts[0].awaitSuccess("status", "--wait", "--password-file", passwordFile)
	hosts[2].kill()
	start(hosts[2], "new-data")
	hosts[2].awaitSuccess("health", "--ready")
}

func deployWithCertificates(t *testing.T, hosts []*host, passwordFile string) {
	dir := makeCerts(t)
	for _, h := range hosts {
		name := fmt.Sprint("n", h.id)
		dir.make(t, "node", name, h.network.Addr(h.id).String())
		h.launch(nil, append([]string{
			"serve", "--data", "data", "--peer-listen", h.address(7100), "--cluster-listen", h.address(7200),
			"--plain-listen", h.address(7300), "--http-listen", h.address(7400),
		}, dir.files(name)...)...)
	}
	create := []string{"cluster", "create", "--peers", peerList(hosts), "--shards", "auto", "--new-password-file", passwordFile}
	hosts[0].awaitSuccess(append(create, dir.files("n1")...)...)
}

func peerList(hosts []*host) string {
	var peers []string
	for _, h := range hosts {
		peers = append(peers, h.address(7100))
	}
	return strings.Join(peers, ",")
}

// launch starts the host's node with these variables. The node is killed with the test.
func (h *host) launch(env []string, args ...string) {
	h.t.Helper()
	launcher := *h
	launcher.env = env
	node, log := launcher.start(h.program, args...)
	h.node, h.log = node, log
	h.t.Cleanup(func() {
		_ = node.Wait()
		if h.t.Failed() {
			h.t.Logf("host %d:\n%s", h.id, readText(h.t, log))
		}
	})
}

// awaitSuccess repeats a command of the program until it succeeds.
func (h *host) awaitSuccess(args ...string) {
	h.t.Helper()
	harness.Eventually(h.t, func() error {
		cmd, out := h.start(h.program, args...)
		if err := cmd.Wait(); err != nil {
			return fmt.Errorf("%v: %w: %s", args, err, readText(h.t, out))
		}
		return nil
	})
}

// openPorts returns the addresses at which anything listens on the host.
func (h *host) openPorts() (addresses []string) {
	h.t.Helper()
	cmd, out := h.start(require.Tool(h.t, "ss"), "--listening", "--tcp", "--numeric", "--no-header")
	if err := cmd.Wait(); err != nil {
		h.t.Fatal(err)
	}
	for line := range strings.Lines(readText(h.t, out)) {
		ip, port, _ := net.SplitHostPort(strings.Fields(line)[3])
		if ip == "*" || net.ParseIP(ip).IsUnspecified() {
			ip = "127.0.0.1"
		}
		addresses = append(addresses, net.JoinHostPort(ip, port))
	}
	return addresses
}

// localDialer connects as a process on the host does, which protected mode does not hold back.
func (h *host) localDialer(useTLS bool) transport.DialFunc {
	return func(ctx context.Context, address string) (conn net.Conn, err error) {
		err = h.network.In(h.id, func() error {
			conn, err = transport.DialTCP(ctx, address)
			return err
		})
		if err != nil {
			return nil, err
		}
		_ = conn.SetDeadline(time.Now().Add(harness.Patience))
		if useTLS {
			conn = tls.Client(conn, &tls.Config{InsecureSkipVerify: true})
		}
		return conn, nil
	}
}

// firstLine sends a request, and returns the first line of the answer, or the error as a text.
func firstLine(ctx context.Context, dial transport.DialFunc, address, request string) string {
	conn, err := dial(ctx, address)
	if err != nil {
		return err.Error()
	}
	defer conn.Close()
	answer := make([]byte, 512)
	size := 0
	_, err = conn.Write([]byte(request))
	if err == nil {
		size, err = conn.Read(answer)
	}
	if size == 0 {
		return fmt.Sprint(err)
	}
	line, _, _ := strings.Cut(string(answer[:size]), "\r\n")
	return line
}

// tryWithoutPassword speaks every protocol to a port. It returns the refusals for lack of a credential, and an error if
// a request has succeeded.
func tryWithoutPassword(ctx context.Context, dial transport.DialFunc, address string) (refusals int, err error) {
	succeeded := regexp.MustCompile(`^([+$*:]|HTTP/1.. 2)`)
	refused := regexp.MustCompile(`NOAUTH|HTTP/1.. 401|certificate required`)
	for _, request := range []string{
		"GET key\r\n", "CONFIG SET requirepass mine\r\n", "ACL LIST\r\n", "PSYNC ? -1\r\n", "SENTINEL FAILOVER mymaster\r\n",
		"GET /v1/kv/key HTTP/1.0\r\n\r\n", "DELETE /v1/kv/key HTTP/1.0\r\n\r\n", "GET /v1/cluster HTTP/1.0\r\n\r\n",
		"GET /metrics HTTP/1.0\r\n\r\n", "GET /debug/pprof/cmdline HTTP/1.0\r\n\r\n",
	} {
		answer := firstLine(ctx, dial, address, request)
		if succeeded.MatchString(answer) {
			return 0, fmt.Errorf("%q: got %q", request, answer)
		}
		if refused.MatchString(answer) {
			refusals++
		}
	}
	// The handshake of a peer has no line end, so other ports wait for more.
	if refusals > 0 {
		return refusals, nil
	}
	peer := transport.Client{Dial: dial}
	answer, _ := peer.Ask(ctx, address, &wire.NodeStatusRequest{}) // TLS may refuse even that
	if status, ok := answer.(*wire.NodeStatus); ok && len(status.Map) > 0 {
		return 0, errors.New("got the cluster map")
	}
	_, err = peer.Ask(ctx, address, &wire.JoinRequest{})
	if err == nil {
		return 0, errors.New("a request to join was answered")
	}
	if strings.Contains(err.Error(), "authentication required") {
		refusals++
	}
	return refusals, nil
}

// TestEveryPortNeedsThePassword starts each deployment with a password, and tries each open port without it.
func TestEveryPortNeedsThePassword(t *testing.T) {
	t.Parallel()
	for name, deploy := range deployments {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			network := harness.NewNetwork(t, 3)
			hosts := []*host{newHost(t, network, 1), newHost(t, network, 2), newHost(t, network, 3)}
			deploy(t, hosts, writePassword(t, clusterPassword))
			for _, h := range slices.DeleteFunc(hosts, func(h *host) bool { return h.node == nil }) {
				h.awaitService()
				for _, address := range h.openPorts() {
					h.wantClosed(address)
				}
			}
		})
	}
}

// awaitService waits until the host's node serves a client that has the password.
func (h *host) awaitService() {
	h.t.Helper()
	write := "AUTH " + clusterPassword + "\r\nSET key value\r\n"
	harness.Eventually(h.t, func() error {
		if strings.Contains(readText(h.t, h.log), "Starting a cluster") && !strings.Contains(readText(h.t, h.log), "requires a password") {
			return errors.New("up is still starting")
		}
		for _, address := range h.openPorts() {
			_, port, _ := net.SplitHostPort(address)
			isPlain := slices.Contains([]string{"6379", "7300", "7301"}, port)
			for _, useTLS := range []bool{false, true} {
				if isPlain && repliesOK(h.t.Context(), h.localDialer(useTLS), address, write) {
					return nil
				}
			}
		}
		return fmt.Errorf("host %d serves no client with the password", h.id)
	})
}

// repliesOK reports whether a Redis port answers OK to each of two commands.
func repliesOK(ctx context.Context, dial transport.DialFunc, address, commands string) bool {
	conn, err := dial(ctx, address)
	if err != nil {
		return false
	}
	defer conn.Close()
	const want = "+OK\r\n+OK\r\n"
	got := make([]byte, len(want))
	_, _ = io.WriteString(conn, commands) // the read fails too
	_, _ = io.ReadFull(conn, got)
	return string(got) == want
}

// wantClosed checks that a port asks for a credential, in plaintext or in TLS, and serves nothing without one.
func (h *host) wantClosed(address string) {
	h.t.Helper()
	refusals, err := tryWithoutPassword(h.t.Context(), h.localDialer(false), address)
	if refusals == 0 && err == nil {
		refusals, err = tryWithoutPassword(h.t.Context(), h.localDialer(true), address)
	}
	if err != nil || refusals == 0 {
		h.t.Errorf("%s on host %d: got %d refusals and %v, want only refusals", address, h.id, refusals, err)
	}
}

// TestProtectedModeBehindRootlessPodman publishes the ports of a node without a password, by the program that rootless
// Podman uses for that. It connects to the container from the container's own address.
func TestProtectedModeBehindRootlessPodman(t *testing.T) {
	t.Parallel()
	h := newHost(t, harness.NewNetwork(t, 1), 1, "KATAKV_IN_IMAGE=true")
	h.serve()
	_, err := harness.Dial(t, publishPort(t, h.network, 6379)).Do(t.Context(), "GET", "key")
	if err == nil || !strings.Contains(err.Error(), "protected mode") {
		t.Errorf("the Redis port: got %v, want protected mode", err)
	}
	answer, err := harness.HTTPDo(http.MethodGet, publishPort(t, h.network, 7400), "/v1/kv/key", nil)
	if err != nil || !bytes.Contains(answer.Body, []byte("protected mode")) {
		t.Errorf("the HTTP port: got %s and %v, want protected mode", answer.Body, err)
	}
	h.want(0, "", h.program, "put", "key", "value")
}

// publishPort forwards a port on loopback to the first host of a network, and returns its address.
func publishPort(t *testing.T, network *faultnet.Network, port int) string {
	t.Helper()
	program, published := require.Tool(t, "/usr/lib/podman/rootlessport"), netip.MustParseAddrPort(require.FreeAddr(t))
	exit, keepRunning, exitErr := os.Pipe()
	ready, reportReady, readyErr := os.Pipe()
	if err := errors.Join(exitErr, readyErr); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(program)
	cmd.ExtraFiles = []*os.File{exit, reportReady}
	cmd.Stdin = strings.NewReader(fmt.Sprintf(`{"NetNSPath": %q, "ChildIP": %q, "TmpDir": %q, "ExitFD": 3, "ReadyFD": 4,
		"Mappings": [{"protocol": "tcp", "host_ip": %q, "host_port": %d, "container_port": %d, "range": 1}]}`,
		"/run/netns/"+network.Namespace(1), network.Addr(1), os.TempDir(), published.Addr(), published.Port(), port))
	if err := errors.Join(cmd.Start(), exit.Close(), reportReady.Close()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = errors.Join(keepRunning.Close(), ready.Close(), cmd.Wait()) })
	if _, err := ready.Read(make([]byte, 1)); err != nil {
		t.Fatalf("%s has not started: %v", program, err)
	}
	return published.String()
}
