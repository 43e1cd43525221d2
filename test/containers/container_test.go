package containers

import (
	"fmt"
	"os"
	"os/exec"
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
	// daemon is the machine's own engine. Under podman only a host has one, because podman can use any namespace.
	daemon *daemon
}

// newMachines makes the test parallel, and returns machines that reach each other.
func newMachines(t *testing.T, count int) (machines []machine) {
	t.Parallel()
	needImages(t)
	network := harness.NewNetwork(t, count)
	for id := 1; id <= count; id++ {
		m := machine{t: t, network: network, id: id}
		if onDocker {
			m.startEngine("127.0.0.1")
		}
		machines = append(machines, m)
	}
	return machines
}

func newMachine(t *testing.T) machine { return newMachines(t, 1)[0] }

// startEngine gives the machine its own engine, until the test ends.
func (m *machine) startEngine(resolver string) {
	t, dir := m.t, fmt.Sprint(engineDir, "/host-", names.Add(1))
	must(t, os.Mkdir(dir, 0o755))
	t.Cleanup(func() { must(t, os.RemoveAll(dir)) })
	d, err := startDaemon(dir, resolver, func(cmd *exec.Cmd) error { return m.network.Wrap(cmd, m.id) })
	must(t, err)
	t.Cleanup(func() {
		d.stop()
		if t.Failed() {
			t.Logf("the engine of machine %d:\n%s", m.id, &d.log)
		}
	})
	m.daemon = d
}

// tryEngine runs a command of podman or Docker.
func (m machine) tryEngine(args ...string) (string, error) {
	if onDocker {
		return execute(m.daemon.dockerCommand(args...)...)
	}
	return podman(args...)
}

// runFlags returns the flags that put a container on the machine.
func (m machine) runFlags() []string {
	if onDocker {
		return []string{"--network", "host"}
	}
	return []string{
		"--network", "ns:/run/netns/" + m.network.Namespace(m.id), "--cgroup-parent", cgroupParent(), "--cgroups", "no-conmon",
		"--log-driver", "k8s-file", "--read-only-tmpfs=false", // as in Docker and Kubernetes
	}
}

// forcedRemoval returns the engine's command that kills and removes containers.
func forcedRemoval() []string {
	if onDocker {
		return []string{"rm", "--force", "--volumes"}
	}
	return []string{"rm", "--force", "--volumes", "--ignore", "--time", "0"}
}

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

// newVolume returns the name of a volume that the engine creates at its first use.
func newVolume() string { return fmt.Sprint("volume-", names.Add(1)) }

// container is a container that is removed with the test.
type container struct {
	machine
	name string
}

// run starts a container with flags of `docker run` and a command.
func (m machine) run(image string, flags []string, command ...string) *container {
	m.t.Helper()
	c := &container{m, fmt.Sprint("container-", names.Add(1))}
	m.t.Cleanup(func() {
		if m.t.Failed() {
			log, _ := c.tryEngine("logs", "--tail", "30", c.name)
			m.t.Logf("%s of %s:\n%s", c.name, image, log)
		}
		c.engine(append(forcedRemoval(), c.name)...)
	})
	c.engine(slices.Concat([]string{"run", "--detach", "--name", c.name, "--pull=never", "--no-healthcheck"},
		m.runFlags(), limits, flags, []string{image}, command)...)
	return c
}

func (c *container) engine(args ...string) string {
	c.t.Helper()
	out, err := c.tryEngine(args...)
	must(c.t, err)
	return out
}

func (c *container) tryExec(command ...string) (string, error) {
	return c.tryEngine(append([]string{"exec", c.name}, command...)...)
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

func (c *container) log() string { return c.engine("logs", c.name) }

func (c *container) inspect(field string) string {
	return strings.TrimSpace(c.engine("inspect", "--format", "{{"+field+"}}", c.name))
}

// procDir returns the directory of the container's process 1 in /proc.
func (c *container) procDir() string {
	proc := "/proc"
	if onDocker {
		proc = c.daemon.procDir()
	}
	return proc + "/" + c.inspect(".State.Pid")
}

// wantExit waits for the container's end, and checks its exit code.
func (c *container) wantExit(code int) {
	c.t.Helper()
	if got := strings.TrimSpace(c.engine("wait", c.name)); got != fmt.Sprint(code) {
		c.t.Fatalf("%s: got exit code %s, want %d", c.name, got, code)
	}
}

// stop sends SIGTERM to process 1, which must exit with code 0.
func (c *container) stop() {
	c.t.Helper()
	c.engine("stop", "--time", fmt.Sprint(harness.Patience.Seconds()), c.name)
	c.wantExit(0)
}

func (c *container) kill() {
	c.t.Helper()
	c.engine("kill", c.name)
	c.wantExit(137)
}

func (c *container) start() { c.engine("start", c.name) }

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
