package redisserver

import (
	"net"
	"os"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/testbed/require"
)

const clusterSecret = "KATAKV_CLUSTER_SECRET=5f1c09ab7e3d42c68b90d1e2f3a4b5c6d7e8f90a1b2c3d4e5f60718293a4b5c6"

// members are servers with one peer list.
type members []*server

// newMembers returns three servers that have not started. The test then runs in parallel with others.
func newMembers(t *testing.T, env ...string) members {
	t.Helper()
	m := members{newServer(t), anotherServer(t), anotherServer(t)}
	var peers []string
	for range m {
		peers = append(peers, net.JoinHostPort("127.0.0.1", require.FreePort(t)))
	}
	for i, s := range m {
		s.env = append([]string{"KATAKV_PEERS=" + strings.Join(peers, ","), "KATAKV_PEER_LISTEN=" + peers[i], clusterSecret}, env...)
	}
	return m
}

// start restarts all of them with these directives, and waits until they serve.
func (m members) start(directives string) {
	for _, s := range m {
		s.begin(directives)
	}
	for _, s := range m {
		s.await("output", "Ready to accept connections")
	}
}

// begin is start without the wait.
func (s *server) begin(directives string) {
	s.t.Helper()
	s.kill()
	s.write("redis.conf", "bind 127.0.0.1\nport "+s.port+"\n"+directives)
	s.process = s.launch("output", "", s.path("redis-server"), "redis.conf")
}

// startAlone is start without the variables of a member.
func (s *server) startAlone(directives string) {
	s.t.Helper()
	env := s.env
	s.env = nil
	s.start(directives)
	s.env = env
}

// wipe kills the process, and deletes its data and snapshots.
func (s *server) wipe() {
	s.t.Helper()
	s.kill()
	for _, name := range []string{"katakv", "katakv-originals", "dump.rdb", "appendonlydir"} {
		must(s.t, os.RemoveAll(s.path(name)))
	}
}
