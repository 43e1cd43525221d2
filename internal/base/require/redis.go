package require

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"
)

// redisTimeout is how long Redis may take to start on a busy machine.
const redisTimeout = time.Minute

// Redis starts an empty redis-server without persistence on a free port of the loopback interface. It returns the
// address once the server listens. The server ends with the test. args are added to its command line.
func Redis(t testing.TB, args ...string) (addr string) {
	t.Helper()
	server := Tool(t, "redis-server")
	return redis(t, server, func(port string) []string { return append([]string{"--port", port}, args...) })
}

// LatestRedis is [Redis] with the newer version that CI installs, if that is there. It is for packages in test/.
func LatestRedis(t testing.TB) (addr string) {
	t.Helper()
	server, err := exec.LookPath("../../.bin/servers/redis/bin/redis-server")
	if err != nil {
		return Redis(t)
	}
	return redis(t, server, func(port string) []string { return []string{"--port", port} })
}

// RedisTLS is [Redis] with TLS only. The server uses a certificate in PEM files, and asks clients for none.
func RedisTLS(t testing.TB, cert, key, ca string, args ...string) (addr string) {
	t.Helper()
	return redis(t, Tool(t, "redis-server"), func(port string) []string {
		return append([]string{
			"--port", "0", "--tls-port", port, "--tls-cert-file", cert, "--tls-key-file", key, "--tls-ca-cert-file", ca,
			"--tls-auth-clients", "no",
		}, args...)
	})
}

// redis starts the program server with the arguments that args returns for a port.
func redis(t testing.TB, server string, args func(port string) []string) (addr string) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	addr = l.Addr().String()
	_ = l.Close()
	host, port, _ := net.SplitHostPort(addr)
	dir := t.TempDir()
	log := filepath.Join(dir, "log")
	cmd := exec.Command(server, append([]string{
		"--bind", host, "--dir", dir, "--logfile", log, "--save", "",
		"--hz", "500", // with the default each blocking command may take up to 100 ms longer
	}, args(port)...)...)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		if text, err := os.ReadFile(log); err == nil && t.Failed() {
			t.Logf("Redis's log:\n%s", text)
		}
	})
	Eventually(t, redisTimeout, func() error {
		conn, err := net.Dial("tcp", addr)
		if err == nil {
			_ = conn.Close()
		}
		return err
	})
	return addr
}
