package redisserver

import (
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/katakv/katakv/internal/lab/faultnet"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

func TestMain(m *testing.M) { os.Exit(harness.Main(m)) }

// server is a working directory, in which one process at a time runs.
type server struct {
	t   *testing.T
	dir string
	env []string
	// network, if not nil, has the namespace in which processes run. The test is then a remote client.
	network *faultnet.Network
	port    string
	process *exec.Cmd
}

// newServer returns the first server of a test, which then runs in parallel with others.
func newServer(t *testing.T, env ...string) *server {
	t.Helper()
	t.Parallel()
	return anotherServer(t, env...)
}

func anotherServer(t *testing.T, env ...string) *server {
	t.Helper()
	dir, err := os.MkdirTemp("", "redis") //nolint:usetesting // the path of t.TempDir can be too long for a socket
	must(t, err)
	s := &server{t: t, dir: dir, env: env, port: require.FreePort(t)}
	must(t, os.Symlink(harness.Executable, s.path("redis-server")))
	t.Cleanup(func() {
		if s.kill(); t.Failed() {
			t.Logf("the server's output:\n%s", s.read("output"))
		}
		must(t, os.RemoveAll(dir))
	})
	return s
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (s *server) path(name string) string { return filepath.Join(s.dir, name) }

func (s *server) address() string { return net.JoinHostPort("127.0.0.1", s.port) }

// read returns the text of a file, or "" if there is none.
func (s *server) read(name string) string {
	text, _ := os.ReadFile(s.path(name))
	return string(text)
}

func (s *server) write(name, text string) {
	s.t.Helper()
	must(s.t, os.WriteFile(s.path(name), []byte(text), 0o600))
}

// launch starts a program whose output goes to a file.
func (s *server) launch(output, stdin, program string, args ...string) *exec.Cmd {
	s.t.Helper()
	out, err := os.Create(s.path(output))
	must(s.t, err)
	defer out.Close()
	cmd := exec.CommandContext(s.t.Context(), program, args...)
	cmd.Dir, cmd.Env, cmd.Stdin, cmd.Stdout, cmd.Stderr = s.dir, append(os.Environ(), s.env...), strings.NewReader(stdin), out, out
	if s.network != nil {
		must(s.t, s.network.In(1, cmd.Start))
	} else {
		must(s.t, cmd.Start())
	}
	return cmd
}

// run waits for a program, and returns its output and exit code.
func (s *server) run(stdin, program string, args ...string) (output string, code int) {
	s.t.Helper()
	cmd := s.launch("result", stdin, program, args...)
	_ = cmd.Wait() // the exit code says more
	return s.read("result"), cmd.ProcessState.ExitCode()
}

// start kills the running process, and starts redis-server on the test's loopback port with more directives.
func (s *server) start(directives string) {
	s.t.Helper()
	s.write("redis.conf", "bind 127.0.0.1\nport "+s.port+"\n"+directives)
	s.startProgram("output", s.path("redis-server"), "redis.conf")
}

// startProgram kills the running process, starts another, and waits until the file log says that it is ready.
func (s *server) startProgram(log, program string, args ...string) {
	s.t.Helper()
	s.kill()
	s.process = s.launch("output", "", program, args...)
	s.await(log, "Ready to accept connections")
}

func (s *server) await(log, text string) {
	s.t.Helper()
	harness.Eventually(s.t, func() error {
		if !strings.Contains(s.read(log), text) {
			return errors.New(log + " lacks " + text)
		}
		return nil
	})
}

func (s *server) kill() {
	if s.process != nil {
		_ = s.process.Process.Signal(syscall.SIGKILL)
		_ = s.process.Wait()
		s.process = nil
	}
}

// want sends lines of the form "COMMAND => part of the reply" over one connection of redis-cli. Without flags, it uses
// the test's port.
func (s *server) want(script string, flags ...string) {
	s.t.Helper()
	if len(flags) == 0 {
		flags = []string{"-p", s.port}
	}
	var commands strings.Builder
	var replies []string
	for line := range strings.Lines(strings.TrimSpace(script)) {
		command, reply, _ := strings.Cut(strings.TrimSpace(line), " => ")
		commands.WriteString(command + "\n")
		replies = append(replies, reply)
	}
	output, _ := s.run(commands.String(), require.Tool(s.t, "redis-cli"), append(flags, "--csv")...)
	got := strings.Split(output, "\n")
	for i, reply := range replies {
		if i >= len(got) || !strings.Contains(got[i], reply) {
			s.t.Fatalf("reply %d lacks %q. The commands and the replies:\n%s\n%s", i+1, reply, &commands, output)
		}
	}
}
