package redisserver

import (
	"errors"
	"fmt"
	"io"
	"net"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// publicHost stands for an address that other machines use.
const publicHost = "127.0.0.2"

func refuses(host, port string) error {
	conn, err := net.Dial("tcp", net.JoinHostPort(host, port))
	if errors.Is(err, syscall.ECONNREFUSED) {
		return nil
	} else if err == nil {
		_ = conn.Close()
	}
	return fmt.Errorf("%s:%s does not refuse connections: %w", host, port, err)
}

// awaitOutput runs a program until its output has a text.
func (s *server) awaitOutput(text, program string, args ...string) {
	s.t.Helper()
	harness.Eventually(s.t, func() error {
		if output, _ := s.run("", program, args...); !strings.Contains(output, text) {
			return fmt.Errorf("%v lacks %q:\n%s", args, text, output)
		}
		return nil
	})
}

// wantClosedGate checks that only katakv status gets an answer.
func (s *server) wantClosedGate(status string) {
	s.t.Helper()
	s.awaitOutput(status, harness.Executable, "status", "--addr", s.address())
	must(s.t, refuses(publicHost, s.port))
	for _, args := range [][]string{{"-p", s.port}, {"-p", s.port, "-a", "any"}, {"-s", "redis.sock"}} {
		if output, code := s.run("", require.Tool(s.t, "redis-cli"), append(args, "ping")...); code == 0 {
			s.t.Errorf("the health check with %v passes: %s", args, output)
		}
	}
}

// awaitVerdict waits until the latest verdict in each log is "can" or "cannot".
func (m members) awaitVerdict(verdict string) {
	for _, s := range m {
		harness.Eventually(s.t, func() error {
			log := s.read("output")
			if at := strings.LastIndex(log, " survive the failure of a node"); !strings.HasSuffix(log[:max(at, 0)], verdict) {
				return fmt.Errorf("the log does not say that the cluster %s survive a failure", verdict)
			}
			return nil
		})
	}
}

func TestMemberRefusesClientsWithoutMajority(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("needs the address " + publicHost)
	}
	const directives = "bind 127.0.0.1 " + publicHost + "\nunixsocket redis.sock\n"
	m := newMembers(t, "KATAKV_REQUEST_TIMEOUT=1m")
	s, cli := m[0], require.Tool(t, "redis-cli")
	s.begin(directives)
	s.wantClosedGate("waiting for its peers")
	m[1:].start(directives)
	m.awaitVerdict("can")
	s.awaitOutput("OK", cli, "-h", publicHost, "-p", s.port, "set", "k", "kept")

	m[2].kill()
	m[:2].awaitVerdict("cannot")
	clients := map[string]net.Conn{}
	for _, command := range []string{"BLPOP list 0", "SUBSCRIBE news", "CLIENT TRACKING ON", "PING"} {
		harness.Eventually(t, func() error {
			conn, err := net.Dial("tcp", net.JoinHostPort(publicHost, s.port))
			if err != nil {
				return err
			}
			t.Cleanup(func() { _ = conn.Close() })
			must(t, conn.SetDeadline(time.Now().Add(2*time.Minute)))
			_, _ = fmt.Fprintf(conn, "HELLO 3\r\n%s\r\n", command)
			clients[command] = conn
			_, err = conn.Read(make([]byte, 1))
			return err
		})
	}

	// These writes cannot commit.
	must(t, m[1].process.Process.Signal(syscall.SIGSTOP))
	for _, idle := range []string{"CLIENT TRACKING ON", "PING"} {
		_, _ = io.WriteString(clients[idle], "INCR n\r\n")
	}
	m[1].kill()
	s.await("output", "this node refuses clients and has disconnected them")
	for command, conn := range clients {
		replies, err := io.ReadAll(conn)
		if err != nil && !errors.Is(err, syscall.ECONNRESET) || strings.Contains(string(replies), "\n-") {
			t.Errorf("%s: got %q and %v, want a disconnection without an error reply", command, replies, err)
		}
	}
	s.wantClosedGate("Quorum is lost")

	m[1].begin(directives)
	s.awaitOutput("kept", cli, "-h", publicHost, "-p", s.port, "get", "k")
	s.awaitOutput("PONG", cli, "-s", "redis.sock", "ping")
	m[2].begin(directives)
	m.awaitVerdict("can")
}

func TestMembersWithSentinel(t *testing.T) {
	const directives = "requirepass secret\n"
	m := newMembers(t)
	cli, sentinels := require.Tool(t, "redis-cli"), map[*server]string{}
	m[0].startAlone(directives)
	m[0].want("AUTH secret => OK\nSET k kept => OK")
	for _, s := range m {
		sentinels[s] = require.FreePort(t)
		s.env = append(s.env, "KATAKV_SENTINEL_LISTEN=0.0.0.0:"+sentinels[s], "REDISCLI_AUTH=secret")
	}
	// master waits until the first one's sentinel names one of the running members, and that has the data.
	master := func(running members) (at int) {
		t.Helper()
		s := running[0]
		harness.Eventually(t, func() error {
			output, _ := s.run("", cli, "-p", sentinels[s], "sentinel", "get-master-addr-by-name", "mymaster")
			named := func(s *server) bool { return strings.HasSuffix(output, "127.0.0.1\n"+s.port+"\n") }
			if at = slices.IndexFunc(running, named); at < 0 {
				return fmt.Errorf("the sentinel answers %q", output)
			}
			return nil
		})
		s.awaitOutput("kept", cli, "-p", running[at].port, "set", "k", "kept", "get")
		return at
	}

	// A sentinel that waits for its cluster must not keep clients from asking the next one.
	m[0].kill()
	m[1].begin(directives)
	m[1].awaitOutput("waiting for its peers", cli, "-p", m[1].port, "kata", "http")
	must(t, refuses("127.0.0.1", sentinels[m[1]]))

	// The first node does not depend on a peer without votes.
	m[0].start(directives)
	m[1].await("output", "Ready to accept connections")
	m[1].kill()
	m[0].await("output", "a node is unreachable")
	master(m[:1])

	m[1:].start(directives)
	m.awaitVerdict("can")
	at := master(m)
	m[at].kill()
	master(slices.Delete(m, at, at+1))
}
