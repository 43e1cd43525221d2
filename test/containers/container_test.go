package containers

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/faultnet"
	"github.com/katakv/katakv/test/harness"
)

// machine is a network namespace, in which containers run one after another. The test is a remote client of it.
type machine struct {
	t       *testing.T
	network *faultnet.Network
	id      int
}

// newMachines makes the test parallel, and returns machines that reach each other.
func newMachines(t *testing.T, count int) (machines []machine) {
	t.Parallel()
	needImages(t)
	network := harness.NewNetwork(t, count)
	for id := 1; id <= count; id++ {
		machines = append(machines, machine{t, network, id})
	}
	return machines
}

func newMachine(t *testing.T) machine { return newMachines(t, 1)[0] }

func (m machine) ip() string { return m.network.Addr(m.id).String() }

func (m machine) address(port int) string { return fmt.Sprint(m.network.Addr(m.id), ":", port) }

// dial connects to port 6379 once the server there has loaded its data.
func (m machine) dial(options client.Options) (conn *client.Conn) {
	m.t.Helper()
	harness.Eventually(m.t, func() (err error) {
		if conn, err = client.Dial(m.t.Context(), m.address(6379), options); err != nil {
			return err
		}
		if _, err = conn.Do(m.t.Context(), "PING"); err != nil {
			conn.Close()
		}
		return err
	})
	m.t.Cleanup(func() { conn.Close() })
	return conn
}

// names counts the containers and volumes.
var names atomic.Int64

// newVolume returns the name of a volume that podman creates at its first use.
func newVolume() string { return fmt.Sprint("volume-", names.Add(1)) }

// container is a container that is removed with the test.
type container struct {
	machine
	name string
}

// run starts a container with flags of `podman run` and a command.
func (m machine) run(image string, flags []string, command ...string) *container {
	m.t.Helper()
	c := &container{m, fmt.Sprint("container-", names.Add(1))}
	m.t.Cleanup(func() {
		if m.t.Failed() {
			log, _ := podman("logs", "--tail", "30", c.name)
			m.t.Logf("%s of %s:\n%s", c.name, image, log)
		}
		c.podman("rm", "--force", "--ignore", "--volumes", "--time", "0", c.name)
	})
	c.podman(slices.Concat([]string{
		"run", "--detach", "--name", c.name, "--pull=never", "--no-healthcheck", "--log-driver", "k8s-file",
		"--network", "ns:/run/netns/" + m.network.Namespace(m.id), "--cgroup-parent", cgroupParent(), "--cgroups", "no-conmon",
		"--read-only-tmpfs=false", // as in Docker and Kubernetes
	}, limits, flags, []string{image}, command)...)
	return c
}

func (c *container) podman(args ...string) string {
	c.t.Helper()
	out, err := podman(args...)
	must(c.t, err)
	return out
}

func (c *container) tryExec(command ...string) (string, error) {
	return podman(append([]string{"exec", c.name}, command...)...)
}

// exec runs a command that must succeed, and returns its output.
func (c *container) exec(command ...string) string {
	c.t.Helper()
	out, err := c.tryExec(command...)
	must(c.t, err)
	return out
}

// await repeats a command until it succeeds, and returns its output.
func (c *container) await(command ...string) (out string) {
	c.t.Helper()
	harness.Eventually(c.t, func() (err error) {
		out, err = c.tryExec(command...)
		return err
	})
	return out
}

func (c *container) log() string { return c.podman("logs", c.name) }

func (c *container) inspect(field string) string {
	return strings.TrimSpace(c.podman("inspect", "--format", "{{"+field+"}}", c.name))
}

// wantExit waits for the container's end, and checks its exit code.
func (c *container) wantExit(code int) {
	c.t.Helper()
	if got := strings.TrimSpace(c.podman("wait", c.name)); got != fmt.Sprint(code) {
		c.t.Fatalf("%s: got exit code %s, want %d", c.name, got, code)
	}
}

// stop sends SIGTERM to process 1, which must exit with code 0.
func (c *container) stop() {
	c.t.Helper()
	c.podman("stop", "--time", fmt.Sprint(harness.Patience.Seconds()), c.name)
	c.wantExit(0)
}

func (c *container) kill() {
	c.t.Helper()
	c.podman("kill", c.name)
	c.wantExit(137)
}

func (c *container) start() { c.podman("start", c.name) }

// newDirectory returns a directory for a bind mount.
func newDirectory(t *testing.T, owner int, mode os.FileMode) string {
	dir := t.TempDir()
	must(t, os.Chown(dir, owner, owner))
	must(t, os.Chmod(dir, mode))
	return dir
}

// newFile returns a file for a bind mount, which every user may read.
func newFile(t *testing.T, text string) string {
	path := filepath.Join(t.TempDir(), "file")
	must(t, os.WriteFile(path, []byte(text), 0o644))
	must(t, os.Chmod(path, 0o644))
	return path
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	data, err := os.ReadFile(path)
	must(t, err)
	return string(data)
}

func wantReply(t *testing.T, conn *client.Conn, want string, command ...any) {
	t.Helper()
	if got := harness.Do(t, conn, command...).Text(); got != want {
		t.Errorf("%v: got %q, want %q", command, got, want)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
