package containers

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/test/harness"
)

// service is the Redis service in an application's Compose file.
type service struct {
	name     string
	command  []string
	flags    []string          // of `docker run`
	files    map[string]string // bind mounts, by path in the container
	health   []string
	password string

	volume string // its path in the container; empty: there is none
	bind   bool   // the volume is a host directory
	owner  int    // of that directory, before the first start
}

func shell(script string) []string { return []string{"/bin/sh", "-c", script} }

var ping = []string{"redis-cli", "ping"}

// capabilities returns the flags that leave root only these.
func capabilities(names string) []string {
	flags := []string{"--cap-drop", "ALL"}
	for name := range strings.SplitSeq(names, ",") {
		flags = append(flags, "--cap-add", name)
	}
	return flags
}

var services = []service{
	{name: "Immich", health: shell("redis-cli ping || exit 1")},
	{name: "Nextcloud"},
	{name: "Paperless-ngx", volume: "/data"},
	{name: "Mastodon", health: ping, volume: "/data", bind: true},
	{name: "n8n", health: ping, volume: "/data"},
	{
		// Harbor's own image runs as user 999, and has the directory in its redis.conf and the health check in a script.
		name: "Harbor", command: []string{"--dir", "/var/lib/redis"}, flags: capabilities("CHOWN,SETGID,SETUID"),
		health: shell(`[ "$(redis-cli -h 127.0.0.1 ping)" = PONG ]`), volume: "/var/lib/redis", bind: true, owner: 999,
	},
	{
		name: "Authentik", command: strings.Fields("--save 60 1 --loglevel warning"),
		health: shell("redis-cli ping | grep PONG"), volume: "/data",
	},
	{
		name: "Dify", command: strings.Fields("redis-server --requirepass secret"), password: "secret",
		flags:  []string{"--env", "REDISCLI_AUTH=secret"},
		health: shell("redis-cli -a secret ping | grep -q PONG"), volume: "/data", bind: true,
	},
	{name: "Langfuse", command: []string{"--requirepass", "secret"}, password: "secret", health: ping},
	{
		name: "Outline", command: []string{"redis-server", "/redis.conf"}, files: map[string]string{"/redis.conf": ""},
		health: ping,
	},
	{
		name: "Sentry", command: []string{"valkey-server", "/usr/local/etc/redis/redis.conf"},
		files:  map[string]string{"/usr/local/etc/redis/redis.conf": "maxmemory 0\nmaxmemory-policy volatile-lru\n"},
		health: shell("valkey-cli ping | grep PONG"), volume: "/data",
	},
	{
		name: "NetBox", command: []string{"sh", "-c", "valkey-server --appendonly yes --requirepass $REDIS_PASSWORD"},
		flags: []string{"--env", "REDIS_PASSWORD=secret"}, password: "secret",
		health: shell(`[ $(valkey-cli --pass "${REDIS_PASSWORD}" ping) = 'PONG' ]`), volume: "/data",
	},
	{
		name: "NetBox cache", command: []string{"sh", "-c", "valkey-server --requirepass $REDIS_PASSWORD"},
		flags: []string{"--env", "REDIS_PASSWORD=secret"}, password: "secret",
		health: shell(`[ $(valkey-cli --pass "${REDIS_PASSWORD}" ping) = 'PONG' ]`), volume: "/data",
	},
	{name: "GitLab", command: []string{"--loglevel warning"}, volume: "/data"},
	{
		name: "Open WebUI", command: strings.Fields("valkey-server --save 30 1 --maxclients 10000 --timeout 1800"),
		flags:  capabilities("SETGID,SETUID,DAC_OVERRIDE"),
		health: shell(`[ $(valkey-cli ping) = 'PONG' ]`), volume: "/data",
	},
	{
		name: "mailcow", command: []string{"/redis-conf.sh"}, flags: []string{"--entrypoint", "/bin/sh", "--env", "REDISPASS=secret"},
		files: map[string]string{"/redis-conf.sh": `echo "requirepass $REDISPASS" >/redis.conf
			echo 'user quota_notify on nopass ~QW_* -@all +get +hget +ping' >>/redis.conf
			exec redis-server /redis.conf`},
		password: "secret", volume: "/data",
	},
}

// readmeService returns the service in the README's example.
func readmeService(t *testing.T) service {
	example := regexp.MustCompile(`image: katakv-redis .*\n +command: (.* --requirepass (\S+))\n +volumes: \["\./\w+:(.*)"\]`).
		FindStringSubmatch(readFile(t, repository+"/README.md"))
	if example == nil {
		t.Fatal("the README has no Compose example")
	}
	return service{name: "README", command: strings.Fields(example[1]), password: example[2], volume: example[3], bind: true}
}

// TestApplications changes only the image of each service. One with a volume first runs on a real server.
func TestApplications(t *testing.T) {
	t.Parallel()
	for _, s := range append(services, readmeService(t)) {
		t.Run(s.name, func(t *testing.T) {
			m, options := newMachine(t), client.Options{Password: s.password}
			flags, dir := s.mount(t)
			var before map[[sha256.Size]byte]string
			if s.volume != "" {
				original := m.run(officialImage, flags, s.command...)
				m.fill(s.password)
				original.stop()
				dir = cmp.Or(dir, original.inspect(`range .Mounts}}{{if eq .Destination "/data"}}{{.Source}}{{end}}{{end`))
				before = redisFiles(t, dir)
			}

			c := m.run(redisImage, flags, s.command...)
			conn := m.dial(options)
			if s.health != nil {
				c.exec(s.health...)
			}
			if s.volume != "" {
				m.wantFilled(options)
			}
			wantReply(t, conn, "OK", "SET", "new", "value")
			if s.password != "" {
				harness.WantTold(t, "without the password", harness.RedisCLI(t, m.address(6379), "GET", "new"), "NOAUTH")
			} else {
				harness.WantTold(t, "the log", strings.ToLower(c.log()), "warn", "password")
			}
			c.wantUser(999)
			c.stop()
			if s.volume != "" {
				wantKept(t, dir, before)
			}
		})
	}
}

// mount returns all flags of the service, and the host directory of its volume if that is a bind mount.
func (s service) mount(t *testing.T) (flags []string, dir string) {
	flags = slices.Clone(s.flags)
	for path, text := range s.files {
		flags = append(flags, "--volume", newFile(t, text)+":"+path)
	}
	if s.bind {
		dir = newDirectory(t, s.owner, 0o755)
	}
	if s.volume != "" {
		flags = append(flags, "--volume", cmp.Or(dir, newVolume())+":"+s.volume)
	}
	return flags, dir
}

// fill writes keys to a real server. It connects over loopback, because only the official images' builds of Redis and
// Valkey have protected mode off.
func (m machine) fill(password string) {
	m.t.Helper()
	const commands = "SET session value EX 86400\nHSET hash field value\nRPUSH queue a b\nZADD ranks 1.5 member\n" +
		"XADD stream 1-1 field value\nSELECT 3\nSET elsewhere value\n"
	redisCLI := func(input string) (string, error) {
		cmd := exec.CommandContext(m.t.Context(), "redis-cli")
		cmd.Err = m.network.Wrap(cmd, m.id)
		if cmd.Stdin = strings.NewReader(input); password != "" {
			cmd.Env = append(os.Environ(), "REDISCLI_AUTH="+password)
		}
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	harness.Eventually(m.t, func() error {
		if out, err := redisCLI("PING\n"); !strings.HasSuffix(out, "PONG\n") {
			return fmt.Errorf("got %q, %w", out, err)
		}
		return nil
	})
	if out, err := redisCLI(commands); out != "OK\n1\n2\n1\n1-1\nOK\nOK\n" {
		m.t.Fatalf("fill the server: got %q, %v", out, err)
	}
}

// wantFilled checks the keys that fill has written.
func (m machine) wantFilled(options client.Options) {
	m.t.Helper()
	conn := m.dial(options)
	wantReply(m.t, conn, "value", "GET", "session")
	wantReply(m.t, conn, "1", "PERSIST", "session")
	wantReply(m.t, conn, "value", "HGET", "hash", "field")
	wantReply(m.t, conn, "b", "LINDEX", "queue", 1)
	wantReply(m.t, conn, "1", "ZCOUNT", "ranks", 1.5, 1.5)
	wantReply(m.t, conn, "1", "XLEN", "stream")
	wantReply(m.t, conn, "OK", "SELECT", 3)
	wantReply(m.t, conn, "value", "GET", "elsewhere")
}
