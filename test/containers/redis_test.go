package containers

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// redisFiles returns the hashes of the files below a directory, except for KataKV's subdirectory.
func redisFiles(t *testing.T, dir string) map[[sha256.Size]byte]string {
	t.Helper()
	paths := map[[sha256.Size]byte]string{}
	must(t, filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err != nil || path == dir+"/katakv" {
			return cmp.Or(err, filepath.SkipDir)
		}
		if info.Mode().IsRegular() && info.Size() > 0 {
			paths[sha256.Sum256([]byte(readFile(t, path)))] = path
		}
		return nil
	}))
	return paths
}

// wantKept checks that the contents of Redis's files are still in the volume, though snapshots have taken their names.
func wantKept(t *testing.T, dir string, before map[[sha256.Size]byte]string) {
	t.Helper()
	after := redisFiles(t, dir)
	for hash, path := range before {
		if after[hash] == "" {
			t.Errorf("%s is lost", path)
		}
	}
}

// wantUser is wantUserAndGroup for a user and a group with the same id.
func (c *container) wantUser(id int) {
	c.t.Helper()
	c.wantUserAndGroup(id, id)
}

// wantUserAndGroup checks that process 1 is the server, and that all its threads have these ids and no capabilities.
func (c *container) wantUserAndGroup(user, group int) {
	c.t.Helper()
	threads, err := filepath.Glob(c.procDir() + "/task/*/status")
	if err != nil || len(threads) < 2 {
		c.t.Fatalf("process 1 is not the server: it has the threads %q (%v)", threads, err)
	}
	want := regexp.MustCompile(fmt.Sprintf(`(?s)Uid:(\t%d){4}\nGid:(\t%[2]d){4}\n.*Groups:\s*(%[2]d)?\s*\n`+
		`.*CapInh:\t0+\nCapPrm:\t0+\nCapEff:\t0+\n`, user, group))
	for _, path := range threads {
		if status, err := os.ReadFile(path); err == nil && !want.Match(status) { // a thread may have ended
			c.t.Fatalf("want user %d and group %d without capabilities, got:\n%s", user, group, status)
		}
	}
}

// TestOwnersAndModes adopts a dump from volumes with various owners, restarts on them, and goes back to Redis.
func TestOwnersAndModes(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		owner int
		mode  os.FileMode
		flags []string
		user  int
	}{
		"root, private":        {0, 0o700, nil, 999},
		"Redis's, read-only":   {999, 0o700, []string{"--read-only", "--group-add", "42"}, 999},
		"Redis's, no override": {999, 0o700, capabilities("CHOWN,SETGID,SETUID"), 999},
		"another user's":       {1000, 0o750, nil, 999},
		"with --user":          {1000, 0o700, []string{"--user", "1000:1000", "--cap-drop", "ALL"}, 1000},
		"no capabilities":      {0, 0o700, []string{"--cap-drop", "ALL"}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			m, dir := newMachine(t), newDirectory(t, test.owner, test.mode)
			// Version 9, the key "old" with the value "value", and no checksum.
			must(t, os.WriteFile(dir+"/dump.rdb", []byte("REDIS0009\x00\x03old\x05value\xff"+strings.Repeat("\x00", 8)), 0o600))
			must(t, os.Chown(dir+"/dump.rdb", test.owner, test.owner))
			before := redisFiles(t, dir)
			c := m.run(redisImage, append(test.flags, "--volume", dir+":/data"))
			wantReply(t, m.dial(client.Options{}), "6", "APPEND", "old", "!")
			c.wantUser(test.user)
			c.kill()
			c.start()
			wantReply(t, m.dial(client.Options{}), "value!", "GET", "old")
			c.stop()
			wantKept(t, dir, before)
			asItsUser := []string{"--volume", dir + ":/data", "--user", fmt.Sprint(test.user), "--entrypoint", "redis-server"}
			m.run(officialImage, append(test.flags, asItsUser...), "--protected-mode", "no")
			wantReply(t, m.dial(client.Options{}), "value!", "GET", "old")
			wantReply(t, m.dial(client.Options{}), "OK", "SAVE")
		})
	}
}

// TestOwnerChanges starts as root on a data directory that another user has created, and that links to other files.
func TestOwnerChanges(t *testing.T) {
	m, dir := newMachine(t), newDirectory(t, 1000, 0o755)
	volume := []string{"--volume", dir + ":/data"}
	c := m.run(redisImage, append(volume, "--user", "1000"))
	wantReply(t, m.dial(client.Options{}), "OK", "SET", "key", "value")
	c.stop()
	must(t, os.Mkdir(dir+"/other", 0o755))
	must(t, os.WriteFile(dir+"/other/file", nil, 0o644))
	must(t, os.Symlink("../other", dir+"/katakv/link"))

	m.run(redisImage, volume)
	wantReply(t, m.dial(client.Options{}), "6", "APPEND", "key", "!")
	for _, path := range []string{dir + "/other", dir + "/other/file"} {
		info, err := os.Stat(path)
		must(t, err)
		if owner := info.Sys().(*syscall.Stat_t).Uid; owner != 0 {
			t.Errorf("%s now belongs to user %d", path, owner)
		}
	}
}

// TestGroupOfAlpineImage replaces a server whose socket another user reaches through group 1000.
func TestGroupOfAlpineImage(t *testing.T) {
	m, dir := newMachine(t), newDirectory(t, 999, 0o755)
	volume, command := []string{"--volume", dir + ":/data"}, strings.Fields("--unixsocket /data/socket --unixsocketperm 770")
	original := m.run(officialImage, append(volume, "--user", "999:1000"), command...)
	m.fill("")
	original.stop()

	c := m.run(redisImage, volume, command...)
	m.dial(client.Options{})
	out := c.engine("exec", "--user", "33:1000", c.name, "redis-cli", "-s", "socket", "get", "session")
	if out != "value\n" {
		t.Errorf("over the socket: got %q, want the value", out)
	}

	wantGroupAfterRestart := func(group int) {
		c.stop()
		c.start()
		m.dial(client.Options{})
		c.wantUserAndGroup(999, group)
	}
	wantGroupAfterRestart(1000)
	must(t, os.Chown(dir+"/katakv", 999, 999)) // as release 0.7.0 has left it
	wantGroupAfterRestart(999)
}

// TestUnwritableVolume follows the advice of the error message.
func TestUnwritableVolume(t *testing.T) {
	t.Parallel()
	for user, flags := range map[int][]string{1000: {"--user", "1000:1000"}, 999: capabilities("SETGID,SETUID")} {
		t.Run(fmt.Sprint(user), func(t *testing.T) {
			m, dir := newMachine(t), newDirectory(t, 0, 0o755)
			c := m.run(redisImage, append(flags, "--volume", dir+":/data"))
			c.wantExit(1)
			advice := regexp.MustCompile(`'([^']*chown [^']*)'`).FindStringSubmatch(c.log())
			if advice == nil {
				t.Fatal("the log names no chown")
			}
			_, err := execute("sh", "-ec", strings.ReplaceAll(advice[1], " /data", " "+dir))
			must(t, err)
			c.start()
			wantReply(t, m.dial(client.Options{}), "OK", "SET", "key", "value")
			c.wantUser(user)
		})
	}
}

// TestEntrypoint covers the conventions that no application in the table uses.
func TestEntrypoint(t *testing.T) {
	machines := newMachines(t, 2)
	server := machines[0].run(redisImage, []string{
		"--volume", newFile(t, "unixsocket /data/redis.sock\nunixsocketperm 700\nlogfile redis.log\n") + ":/etc/my.conf",
		"--env", "VALKEY_EXTRA_FLAGS=--requirepass *",
	}, "/etc/my.conf")
	wantReply(t, server.dial(client.Options{Password: "*"}), "OK", "SET", "key", "value")
	overSocket := server.engine("exec", "--user", "redis", "--env", "VALKEYCLI_AUTH=*", server.name,
		"sh", "-c", "echo get key | valkey-cli -s redis.sock")
	if overSocket != "value\n" {
		t.Errorf("over the socket: got %q", overSocket)
	}

	cli := machines[1].run(redisImage, []string{"--tty"}, "redis-cli", "-u", "redis://*@"+server.address(6379), "get", "key")
	cli.wantExit(0)
	harness.WantTold(t, "redis-cli on a terminal", cli.log(), `"value"`)
	server.stop()
}

// TestSetupsOfOtherImages has Redis Stack's variable, a log elsewhere, and data in memory.
func TestSetupsOfOtherImages(t *testing.T) {
	m, logs := newMachine(t), newDirectory(t, 0, 0o755)
	c := m.run(redisImage, append(capabilities("CHOWN,SETGID,SETUID"), "--memory", "256m", "--tmpfs", "/cache:mode=1777",
		"--env", "REDIS_ARGS=--requirepass secret --port 7000", "--volume", logs+":/logs",
	), "--dir", "/cache", "--logfile", "/logs/log", "--maxmemory", "128mb")
	wantReply(t, m.dial(client.Options{Password: "secret"}), "OK", "SET", "key", "value")
	harness.WantTold(t, "a client without the password", c.exec("redis-cli", "ping"), "NOAUTH")
	c.stop()
	harness.WantTold(t, "the log", readFile(t, logs+"/log"), "on a tmpfs", "move --port")
	c.start()
	wantReply(t, m.dial(client.Options{Password: "secret"}), "OK", "SET", "key", "value")
}

// TestServiceOfBitnami changes only the image of a service with Bitnami's variables, and its volume of user 1001.
func TestServiceOfBitnami(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"redis", "valkey"} {
		t.Run(name, func(t *testing.T) {
			m, dir, prefix := newMachine(t), newDirectory(t, 1001, 0o755), strings.ToUpper(name)
			original := m.run(officialImage, []string{"--volume", dir + ":/data", "--user", "1001"},
				"--appendonly", "yes", "--save", "", "--requirepass", "secret")
			original.fill("secret")
			original.stop()
			volume := []string{"--volume", dir + ":/bitnami/" + name + "/data"}
			c := m.run(redisImage,
				append(volume, "--env", prefix+"_PASSWORD=secret", "--env", prefix+"_DISABLE_COMMANDS=FLUSHDB,FLUSHALL"))
			wantReply(t, m.dial(client.Options{Password: "secret"}), "value", "GET", "session")
			harness.WantTold(t, "a client without the password", c.exec("redis-cli", "ping"), "NOAUTH")
			harness.WantTold(t, "FLUSHALL", c.exec("env", "REDISCLI_AUTH=secret", "redis-cli", "flushall"), "unknown command")
			c.stop()

			c = m.run(redisImage, volume) // the variable was lost
			c.await("redis-cli", "-e", "get", "session")
			harness.WantTold(t, "protected mode", c.exec("redis-cli", "config", "get", "protected-mode"), "yes")
		})
	}
}

// TestServicesOfRedisStack starts each command of Redis Stack, and that of valkey-bundle, on an AOF.
func TestServicesOfRedisStack(t *testing.T) {
	t.Parallel()
	const options = "--appendonly yes --loadmodule /opt/redis-stack/lib/redistimeseries.so"
	for _, service := range []struct{ command, volume, file, variable string }{
		{"", "/data", "/redis-stack.conf", "REDIS_ARGS=" + options},
		{"/entrypoint.sh", "/stack", "/redis-stack.conf", "REDIS_DATA_DIR=/stack"},
		{"redis-stack-server " + options, "/var/lib/redis-stack", "/opt/redis-stack/etc/redis-stack.conf", "REDIS_ARGS="},
		{"bundle-docker-entrypoint.sh /valkey.conf --dir /bundle", "/bundle", "/valkey.conf", "VALKEY_EXTRA_FLAGS=--daemonize no " + options},
	} {
		t.Run(service.volume, func(t *testing.T) {
			m, volume := newMachine(t), newDirectory(t, 0, 0o755)
			must(t, os.WriteFile(volume+"/appendonly.aof", resp.AppendCommandStrings(nil, "SET", "key", "latest"), 0o600))
			config := "requirepass secret\ndaemonize yes\n"
			if service.command == "/entrypoint.sh" {
				config += "appendonly yes\n"
			}
			m.run(redisImage, []string{
				"--volume", volume + ":" + service.volume, "--volume", newFile(t, config) + ":" + service.file,
				"--env", service.variable,
			}, strings.Fields(service.command)...).await("/opt/redis-stack/bin/redis-cli", "-e", "-a", "secret", "ping")
			wantReply(t, m.dial(client.Options{Password: "secret"}), "latest", "GET", "key")
			out, _ := execute("redis-cli", "-u", "redis://"+m.address(6379), "get", "key")
			harness.WantTold(t, "a client without the password", out, "NOAUTH")
		})
	}
}

func TestServeLeavesRoot(t *testing.T) {
	m := newMachine(t)
	c := m.run(redisImage, []string{"--env", "KATAKV_PASSWORD=secret"},
		"katakv", "serve", "--single", "--data", "/data/katakv", "--plain-listen", "0.0.0.0:6379")
	wantReply(t, m.dial(client.Options{Password: "secret"}), "OK", "SET", "key", "value")
	c.wantUser(999)
}

// TestExplicitRestrictionsWin checks that the image's open default yields to the configuration.
func TestExplicitRestrictionsWin(t *testing.T) {
	t.Parallel()
	for command, want := range map[string]string{"--protected-mode yes": "protected mode", "--bind 127.0.0.1": "refused"} {
		t.Run(command, func(t *testing.T) {
			c := newMachine(t).run(redisImage, []string{"--user", "4242"}, strings.Fields(command)...)
			c.await("redis-cli", "-e", "set", "key", "value")
			out, _ := execute("redis-cli", "-u", "redis://"+c.address(6379), "get", "key")
			harness.WantTold(t, "a remote client", out, want)
		})
	}
}

// TestStop sends SIGTERM to process 1 as soon as its port is open, and then with clients connected.
func TestStop(t *testing.T) {
	m := newMachine(t)
	c := m.run(redisImage, nil)
	for round := 1; round <= harness.Sized(3, 50); round++ {
		harness.Eventually(t, func() error {
			conn, err := net.Dial("tcp", c.address(6379))
			if err == nil {
				err = conn.Close()
			}
			return err
		})
		c.stop()
		c.start()
		wantReply(t, m.dial(client.Options{}), fmt.Sprint(round), "INCR", "rounds")
		harness.Do(t, m.dial(client.Options{}), "SUBSCRIBE", "channel")
		c.stop()
		c.start()
	}
}

// TestMemoryLimit writes more than the container's memory, to a cache and to a store.
func TestMemoryLimit(t *testing.T) {
	t.Parallel()
	for name, command := range map[string]string{"cache": "--maxmemory 64mb --maxmemory-policy allkeys-lru", "store": ""} {
		t.Run(name, func(t *testing.T) {
			c := newMachine(t).run(redisImage, []string{"--memory", "256m", "--memory-swap", "256m"}, strings.Fields(command)...)
			conn := c.dial(client.Options{})
			// The engine only warns if it cannot set the limit. The files are those of both versions of control groups.
			c.exec("grep", "-qs", fmt.Sprint(256<<20), "/sys/fs/cgroup/memory.max", "/sys/fs/cgroup/memory/memory.limit_in_bytes")
			_, err := execute(require.Tool(t, "redis-benchmark"), "-u", "redis://"+c.address(6379), "-q", "-t", "set,get",
				"-d", "8192", "-r", "1000000", "-n", fmt.Sprint(harness.Sized(40_000, 400_000)), "-c", "20", "-P", "8")
			must(t, err)
			wantReply(t, conn, "OK", "SET", "key", "value")
			c.stop()
		})
	}
}
