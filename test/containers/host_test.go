package containers

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/lab/powercut"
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
	dir string
}

// newHosts returns hosts that reach each other.
func newHosts(t *testing.T, count int) (hosts []*host) {
	needImages(t)
	for _, tool := range []string{composeProgram, "/usr/lib/podman/aardvark-dns", "iptables", "unshare", "openssl"} {
		require.Tool(t, tool)
	}
	network := harness.NewNetwork(t, count)
	for id := 1; id <= count; id++ {
		h := &host{machine{t, network, id}, fmt.Sprint(engineDir, "/host-", names.Add(1))}
		must(t, os.MkdirAll(h.path("."), 0o755))
		t.Cleanup(func() { must(t, os.RemoveAll(h.dir)) })
		h.startResolver()
		h.startEngine()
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
	must(h.t, os.WriteFile(h.dir+"/resolv.conf", []byte("nameserver "+h.ip()+"\n"), 0o644))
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

func (h *host) startEngine() {
	cmd := exec.Command("unshare", "--pid", "--fork", "--mount-proc",
		"sh", "-c", powercut.LeaveToOthers("")+`exec sh "$0" "$@"`, "testdata/engine.sh", h.dir, engineDir+"/storage")
	cmd.Env = append(os.Environ(), "CONTAINERS_CONF="+absolute(h.t, "testdata/containers.conf"))
	var log strings.Builder
	cmd.Stderr = &log
	lifeline, err := cmd.StdinPipe()
	must(h.t, err)
	must(h.t, h.network.Wrap(cmd, h.id))
	must(h.t, cmd.Start())
	h.t.Cleanup(func() {
		_, _ = h.try("podman unpause --all")
		logs, _ := h.try("docker compose logs --tail 40")
		_, _ = h.try("podman rm --all --force --time 0") // removes their control groups
		lifeline.Close()
		_ = cmd.Wait()
		if h.t.Failed() {
			h.t.Logf("host %d:\n%s%s", h.id, logs, &log)
		}
	})
	h.await("podman version")
}

// shell returns the command that runs a script in the project's directory.
func (h *host) shell(script string) []string {
	return []string{"sh", "-e", "testdata/shell.sh", h.path("."), h.dir, absolute(h.t, composeProgram), script}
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
func (h *host) path(name string) string { return filepath.Join(h.dir, project, name) }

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
