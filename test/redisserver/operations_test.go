package redisserver

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/testbed/require"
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
	s.katakv("status", "--addr", s.address())
	if output, code := s.run("", harness.Executable, "promote", "--addr", s.address()); code == 0 || !strings.Contains(output, "KATAKV_HTTP_LISTEN") {
		t.Errorf("promote without an HTTP port ended with %d and %q", code, output)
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
	if output, code := s.run("", s.path("redis-server"), "redis.conf"); code == 0 || !strings.Contains(output, "katakv serve") {
		t.Errorf("redis-server in the directory of a cluster ended with %d and %q", code, output)
	}
	harness.Eventually(t, func() error {
		if reply := harness.RedisCLI(t, "127.0.0.1:"+last, "--no-auth-warning", "-a", "secret", "GET", "k"); reply != "v" {
			return errors.New(reply)
		}
		return nil
	})
	s.want("GET k => NOAUTH\nAUTH secret => OK\nCONFIG GET maxmemory => 1073741824", "-p", last)
}

func TestStandbyKeepsThePrimarysUsers(t *testing.T) {
	primaryWeb, standbyWeb := require.FreeAddr(t), require.FreeAddr(t)
	primary := newServer(t, "KATAKV_HTTP_LISTEN="+primaryWeb, "KATAKV_PASSWORD=secret")
	primary.start("user app on >secret ~* +get")
	primary.want("AUTH secret => OK\nSET k v => OK")
	primary.katakv("set", "feed=true", "--addr", primaryWeb)
	primary.write("password", "secret")

	standby := anotherServer(t, "KATAKV_HTTP_LISTEN="+standbyWeb, "KATAKV_FOLLOW_PASSWORD_FILE="+primary.path("password"))
	standby.start("")
	standby.katakv("set", "follow=katakv://default@"+primary.address(), "--addr", standbyWeb)
	harness.Eventually(t, func() error {
		if reply := harness.RedisCLI(t, standby.address(), "AUTH", "app", "secret"); reply != "OK" {
			return errors.New(reply)
		}
		return nil
	})
	standby.start("")
	standby.want("GET k => NOAUTH\nAUTH app secret => OK")
}

func TestUsedMemoryIsWhatMaxMemoryLimits(t *testing.T) {
	s := newServer(t)
	s.start("maxmemory 4mb")
	harness.Do(t, harness.Dial(t, s.address()), "SET", "k", strings.Repeat("x", 2<<20))
	harness.Eventually(t, func() error {
		if info := harness.RedisCLI(t, s.address(), "INFO", "memory"); !strings.Contains(info, "used_memory_human:2.0") {
			return errors.New(info)
		}
		return nil
	})
}

func TestAdoptionOfADatabaseThatIsNotConfigured(t *testing.T) {
	s := newServer(t)
	redis := require.Redis(t, "--dir", s.dir, "--logfile", "redis.log")
	harness.RedisCLI(t, redis, "-n", "9", "SET", "k", "v")
	harness.RedisCLI(t, redis, "SAVE")
	args := []string{"--bind", "127.0.0.1", "--port", s.port, "--databases", "4"}
	if output, code := s.run("", s.path("redis-server"), args...); code == 0 || !strings.Contains(output, "'databases 4'") {
		t.Errorf("got %d and %q", code, output)
	}
	s.start("databases 10")
	s.want("SELECT 9 => OK\nGET k => \"v\"")
	s.katakv("export", "export.rdb", "--addr", s.address())
	if !strings.Contains(s.read("export.rdb"), "\x01k\x01v") {
		t.Errorf("the export lacks the key: %q", s.read("export.rdb"))
	}
}

// TestRestoreUnderALowerLimit restores small elements, which a limit counts as much larger than they are in a backup.
func TestRestoreUnderALowerLimit(t *testing.T) {
	const directives, keys = "maxmemory 1mb\nmaxmemory-policy allkeys-lru", 200
	web := require.FreeAddr(t)
	s := newServer(t, "KATAKV_HTTP_LISTEN="+web)
	s.start(directives)
	s.want("CONFIG SET maxmemory 9mb => OK")
	conn := harness.Dial(t, s.address())
	for key := range keys {
		args := []any{"SADD", key}
		for member := range 500 {
			args = append(args, member)
		}
		harness.Do(t, conn, args...)
	}
	s.katakv("backup", "backup", "--addr", web)

	s.kill()
	must(t, os.RemoveAll(s.path("katakv")))
	s.start(directives)
	output, code := s.run("", harness.Executable, "restore", "backup", "--addr", web)
	if code == 0 || !strings.Contains(output, "CONFIG SET maxmemory 9437184") {
		t.Fatalf("got %d and %q", code, output)
	}
	s.want("CONFIG SET maxmemory 9437184 => OK")
	s.katakv("restore", "backup", "--addr", web)
	s.start(directives)
	s.want(fmt.Sprint("CONFIG GET maxmemory => 9437184\nDBSIZE => ", keys))
}
