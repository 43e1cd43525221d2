package redisserver

import (
	"errors"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/base/require"
	"github.com/katakv/katakv/test/harness"
)

// katakv runs a command that must succeed.
func (s *server) katakv(args ...string) {
	s.t.Helper()
	if output, code := s.run("", harness.Executable, args...); code != 0 {
		s.t.Fatalf("katakv %q ended with %d: %s", args, code, output)
	}
}

// TestBackupAndGrowth follows the manual from redis-server to a cluster that survives the loss of that first node.
func TestBackupAndGrowth(t *testing.T) {
	web, peer := require.FreeAddr(t), require.FreeAddr(t)
	s := newServer(t)
	const directives = "requirepass secret\nmaxmemory 1gb"
	s.start(directives)
	s.want("AUTH secret => OK\nSET k v => OK")
	s.env = []string{"KATAKV_PASSWORD=secret"}
	if output, code := s.run("", harness.Executable, "status", "--addr", s.address()); code == 0 || !strings.Contains(output, "KATAKV_HTTP_LISTEN") {
		t.Errorf("status without an HTTP port ended with %d and %q", code, output)
	}

	s.env = append(s.env, "KATAKV_HTTP_LISTEN="+web)
	s.start(directives)
	s.katakv("status", "--wait", "--addr", s.address())
	s.katakv("backup", "backup", "--addr", web)

	serve := func(data, plain string, flags ...string) []string {
		return append([]string{
			"serve", "--single", "--data", data, "--plain-listen", plain, "--cluster-listen", require.FreeAddr(t),
		}, flags...)
	}
	s.startProgram("output", harness.Executable, serve("katakv", s.address(), "--peer-listen", peer)...)
	var last string
	for _, name := range []string{"n2", "n3"} {
		last = require.FreePort(t)
		node := s.launch(name+".log", "", harness.Executable, serve(name, "127.0.0.1:"+last,
			"--peer-listen", require.FreeAddr(t), "--http-listen", require.FreeAddr(t), "--join", peer)...)
		t.Cleanup(func() { _ = node.Wait() }) // the test's context kills it
		s.await(name+".log", "part of a cluster now")
	}
	s.katakv("status", "--wait", "--addr", web)
	s.kill()
	harness.Eventually(t, func() error {
		if reply := harness.RedisCLI(t, "127.0.0.1:"+last, "--no-auth-warning", "-a", "secret", "GET", "k"); reply != "v" {
			return errors.New(reply)
		}
		return nil
	})
	s.want("GET k => NOAUTH\nAUTH secret => OK\nCONFIG GET maxmemory => 1073741824", "-p", last)
}
