package containers

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

const (
	// composeProgram is where .ci/install puts Docker Compose.
	composeProgram = repository + "/.bin/compose/bin/docker-compose"
	// project is the name of each host's Compose project, and of its directory.
	project = "shop"
)

// host is a machine with its own container engine and one Compose project. It has no route beyond the test's network.
type host struct {
	machine
}

// newHosts returns hosts that reach each other.
func newHosts(t *testing.T, count int) (hosts []*host) {
	needImages(t)
	for _, tool := range []string{composeProgram, "iptables", "unshare", "openssl"} {
		require.Tool(t, tool)
	}
	if !onDocker {
		require.Tool(t, "/usr/lib/podman/aardvark-dns")
	}
	network := harness.NewNetwork(t, count)
	for id := 1; id <= count; id++ {
		h := &host{machine{t: t, network: network, id: id}}
		h.startResolver()
		h.startEngine(h.ip())
		must(t, os.Mkdir(h.path("."), 0o755))
		t.Cleanup(h.removeContainers)
		hosts = append(hosts, h)
	}
	return hosts
}

// startResolver runs the host's DNS server, which knows no name. The engine asks it for those of stopped containers.
func (h *host) startResolver() {
	var conn net.PacketConn
	must(h.t, h.network.In(h.id, func() (err error) {
		conn, err = net.ListenPacket("udp", h.address(53))
		return err
	}))
	h.t.Cleanup(func() { conn.Close() })
	go func() {
		message := make([]byte, 512)
		for {
			size, sender, err := conn.ReadFrom(message)
			if err != nil {
				return
			}
			message[2], message[3] = 0x81, 0x83 // the flags of a recursive server's NXDOMAIN
			_, _ = conn.WriteTo(message[:size], sender)
		}
	}()
}

// removeContainers logs their output if the test has failed, and removes them with their control groups.
func (h *host) removeContainers() {
	_, _ = h.try("docker unpause $(docker ps --quiet --filter status=paused)")
	if h.t.Failed() {
		logs, _ := h.try("docker compose logs --tail 40")
		h.t.Logf("host %d:\n%s", h.id, logs)
	}
	_, _ = h.try("docker " + strings.Join(forcedRemoval(), " ") + " $(docker ps --all --quiet)")
}

// shell returns the command that runs a script in the project's directory.
func (h *host) shell(script string) []string {
	return []string{"sh", "-e", "testdata/shell.sh", h.path("."), h.daemon.dir, absolute(h.t, composeProgram), script, dockerRoot()}
}

func (h *host) try(script string) (string, error) { return execute(h.shell(script)...) }

// sh runs a script that must succeed, and returns its output.
func (h *host) sh(script string) string {
	h.t.Helper()
	out, err := h.try(script)
	must(h.t, err)
	return strings.TrimSpace(out)
}

// await repeats a script until it succeeds, and returns its output.
func (h *host) await(script string) (out string) {
	h.t.Helper()
	harness.Eventually(h.t, func() (err error) {
		out, err = h.try(script)
		return err
	})
	return strings.TrimSpace(out)
}

// path returns the path of a file of the project.
func (h *host) path(name string) string { return filepath.Join(h.daemon.dir, project, name) }

func (h *host) write(name, text string) { must(h.t, os.WriteFile(h.path(name), []byte(text), 0o644)) }

// install copies the files of an example in deploy/container into the project.
func (h *host) install(example string) {
	h.sh(fmt.Sprintf("install -m 644 '%s'/* .", absolute(h.t, repository+"/deploy/container/"+example)))
}

// edit replaces a text in the Compose file.
func (h *host) edit(before, after string) {
	h.t.Helper()
	text := readFile(h.t, h.path("compose.yaml"))
	if !strings.Contains(text, before) {
		h.t.Fatalf("no %q in\n%s", before, text)
	}
	h.write("compose.yaml", strings.Replace(text, before, after, 1))
}

// addVariable adds "NAME: value" to the environment of the host's nodes.
func (h *host) addVariable(line string) {
	h.t.Helper()
	peers := regexp.MustCompile(` *KATAKV_PEERS:`).FindString(readFile(h.t, h.path("compose.yaml")))
	indentation := strings.TrimSuffix(peers, "KATAKV_PEERS:")
	h.edit("environment:\n", "environment:\n"+indentation+strings.TrimSpace(line)+"\n")
}

func absolute(t *testing.T, path string) string {
	path, err := filepath.Abs(path)
	must(t, err)
	return path
}
