package redisserver

import (
	"errors"
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/faultfs"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

func clientWith(password string) client.Options { return client.Options{Password: password} }

// TestStockConfigurations overrides only the paths that lie outside the test's directory.
func TestStockConfigurations(t *testing.T) {
	for name, path := range map[string]string{
		"debian": "/etc/redis/redis.conf", "redis 8": "../../.bin/servers/redis/etc/redis.conf",
	} {
		t.Run(name, func(t *testing.T) {
			s := newServer(t)
			s.network = harness.NewNetwork(t, 1)
			stock, err := os.ReadFile(path)
			require.Available(t, err)
			s.write("stock.conf", string(stock))
			s.startProgram("log", s.path("redis-server"), "stock.conf", "--dir", s.dir, "--logfile", "log", "--pidfile", "pid")
			s.killDaemonAtEnd()
			s.want("SET k v => OK", "-p", "6379")
			harness.WantTold(t, "the log", s.read("log"), "are ignored", " appendfsync ", " hz ")
			if log := s.read("log"); strings.Contains(log, "level=WARN") {
				t.Errorf("a stock configuration causes warnings:\n%s", log)
			}
		})
	}
}

// killDaemonAtEnd kills the process in the file pid, if that still exists when the test ends.
func (s *server) killDaemonAtEnd() {
	s.t.Cleanup(func() {
		if pid, err := strconv.Atoi(strings.TrimSpace(s.read("pid"))); err == nil {
			_ = syscall.Kill(pid, syscall.SIGKILL)
			harness.Eventually(s.t, func() error {
				if stat, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat"); err == nil && !strings.Contains(string(stat), ") Z ") {
					return errors.New("the daemon still runs")
				}
				return nil
			})
		}
	})
}

func TestDaemon(t *testing.T) {
	s := newServer(t)
	s.killDaemonAtEnd()
	const directives = "daemonize yes\nlogfile log\nlog-format json"
	args := []string{"-", "--bind", "127.0.0.1", "--port", s.port, "--pidfile", "pid"}
	if output, code := s.run(directives, s.path("redis-server"), args...); code != 0 {
		t.Fatalf("got the exit code %d: %s", code, output)
	}
	s.want("SET k v => OK") // without waiting
	if output, code := s.run(directives, s.path("redis-server"), args...); code != 1 || !strings.Contains(output, "in use") {
		t.Errorf("a second daemon ended with %d and %q", code, output)
	}

	must(t, os.Rename(s.path("log"), s.path("log.1")))
	harness.RedisCLI(t, s.address(), "SHUTDOWN", "NOSAVE")
	s.await("log", `"msg":"stopped"`)
	harness.Eventually(t, func() error {
		if s.read("pid") != "" {
			return errors.New("the PID file still exists")
		}
		return nil
	})
}

func TestProcessLooksLikeRedis(t *testing.T) {
	s := newServer(t, "GOMEMLIMIT=10MiB")
	s.startProgram("output", s.path("redis-server"), "--bind", "127.0.0.1", "--port", s.port, "--requirepass", "hidden")
	must(t, s.process.Process.Signal(syscall.SIGHUP))
	s.want("AUTH hidden => OK\nSET k v => OK")
	s.await("output", "GOMEMLIMIT is too low")
	proc := "/proc/" + strconv.Itoa(s.process.Process.Pid)
	name, err := os.ReadFile(proc + "/comm")
	require.Available(t, err)
	line, err := os.ReadFile(proc + "/cmdline")
	if err != nil || string(name) != "redis-server\n" || strings.Contains(string(line), "hidden") || !strings.Contains(string(line), s.port) {
		t.Errorf("ps shows %q and %q: %v", name, line, err)
	}
}

func TestFileSystemWithoutDirectorySyncs(t *testing.T) {
	require.Available(t, faultfs.Available())
	s := newServer(t)
	disk, err := faultfs.Mount(t.TempDir(), t.TempDir(), faultfs.Options{})
	must(t, err)
	defer func() {
		s.kill()
		must(t, disk.Unmount())
	}()
	disk.Set(faultfs.Faults{NoDirSyncs: true})
	for _, count := range []string{"1", "2"} {
		s.start("appendonly yes\ndir " + disk.Dir())
		s.want("INCR n => " + count + "\nSAVE => OK")
		s.await("output", "cannot sync directories")
	}
}

func TestAdvice(t *testing.T) {
	s := newServer(t)
	s.write("redis.conf", "# A comment\nport 6379\nsave 60 1\n")
	s.write("katakv.yaml", "maxmemory: 1gb\n")
	for line, want := range map[string]string{
		"serve --single --maxmemory 1gb":      "Redis directive, which 'katakv redis-server' accepts",
		"up --requirepass x":                  "KATAKV_PASSWORD",
		"--appendonly yes":                    "katakv redis-server",
		"--save 60 1":                         "katakv redis-server",
		"redis-server --from-the-future 1":    "KATAKV_IGNORE_DIRECTIVES",
		"redis.conf":                          "katakv redis-server redis.conf",
		"serve redis.conf":                    "katakv redis-server redis.conf",
		"serve --config redis.conf":           "katakv redis-server redis.conf",
		"serve --config katakv.yaml":          "katakv redis-server",
		"serve dump.rdb":                      "katakv import",
		"get k -p 6379":                       "--addr",
		"hgetall cart":                        "HGETALL is a Redis command",
		"redis-server --http-listen :1":       "KATAKV_HTTP_LISTEN",
		"redis-server --maxmemroy 1":          "did you mean maxmemory?",
		"valkey-server --replicaof primary 1": "katakv import",
		"redis-server --port 0":               "opens no listener",
	} {
		if output, code := s.run("", harness.Executable, strings.Fields(line)...); code == 0 || !strings.Contains(output, want) {
			t.Errorf("katakv %s: got %d and %q, want a failure with %q", line, code, output, want)
		}
	}
}
