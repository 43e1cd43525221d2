package require

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/katakv/katakv/internal/base/freeport"
	"github.com/katakv/katakv/internal/testbed/redisproc"
)

// Redis starts an empty redis-server without persistence on a free port of the loopback interface. It returns the
// address once the server listens. The server ends with the test. args are added to its command line.
func Redis(t testing.TB, args ...string) (addr string) {
	t.Helper()
	return redis(t, Tool(t, "redis-server"), FreePort(t), args)
}

// LatestRedis is [Redis] with Redis 8.8, the reference for KataKV's commands.
func LatestRedis(t testing.TB, args ...string) (addr string) {
	t.Helper()
	return installed(t, "redis", args)
}

// Valkey is [Redis] with Valkey 9.
func Valkey(t testing.TB, args ...string) (addr string) {
	t.Helper()
	return installed(t, "valkey", args)
}

// installed starts a server that .ci/run has installed in .bin/servers, above the test's directory.
func installed(t testing.TB, name string, args []string) (addr string) {
	t.Helper()
	return redis(t, InstalledServer(t, name), FreePort(t), args)
}

// InstalledServer returns the path of the program of [LatestRedis] or [Valkey], for the name "redis" or "valkey".
func InstalledServer(t testing.TB, name string) (path string) {
	t.Helper()
	Integration(t)
	server := filepath.Join(".bin", "servers", name, "bin", name+"-server")
	for dir, _ := os.Getwd(); dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if path, err := exec.LookPath(filepath.Join(dir, server)); err == nil {
			return path
		}
	}
	missing(t, server+" is not installed: run .ci/install")
	return ""
}

// RedisTLS is [Redis] with TLS only. The server uses a certificate in PEM files, and asks clients for none.
func RedisTLS(t testing.TB, cert, key, ca string, args ...string) (addr string) {
	t.Helper()
	port := FreePort(t)
	return redis(t, Tool(t, "redis-server"), port, append([]string{
		"--port", "0", "--tls-port", port, "--tls-cert-file", cert, "--tls-key-file", key, "--tls-ca-cert-file", ca,
		"--tls-auth-clients", "no",
	}, args...))
}

// FreePort returns a port of the loopback interface on which nothing listens, and which no other test gets.
func FreePort(t testing.TB) string {
	t.Helper()
	ports, err := freeport.Reserve(1)
	if err != nil {
		t.Fatal(err)
	}
	return strconv.Itoa(ports[0])
}

// FreeAddr returns the address of a [FreePort].
func FreeAddr(t testing.TB) string {
	t.Helper()
	return net.JoinHostPort("127.0.0.1", FreePort(t))
}

// redis runs a server until the test ends.
func redis(t testing.TB, program, port string, args []string) (addr string) {
	t.Helper()
	// With the default hz, each blocking command may take up to 100 ms longer.
	return RedisProcess(t, program, t.TempDir(), port, append([]string{"--hz", "500"}, args...)...).Addr
}

// RedisProcess is [redisproc.Start] for a server that stops with the test. A failed test shows its log.
func RedisProcess(t testing.TB, program, dir, port string, args ...string) *redisproc.Server {
	t.Helper()
	server, err := redisproc.Start(t.Context(), program, dir, port, args...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		server.Stop(0)
		if t.Failed() {
			t.Logf("Redis's log:\n%s", server.Log())
		}
	})
	return server
}
