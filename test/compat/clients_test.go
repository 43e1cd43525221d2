package compat

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/redis/go-redis/v9"
)

// client is one that does the typical work.
type client struct {
	name   string
	open   func(context.Context, setup) (app, error)
	newest int          // version of the protocol that it speaks; all speak 2
	delex  bool         // it releases locks with DELEX, which Redis has from 8.4 on
	lacks  func() error // says what is not installed
}

var clients = []client{
	{"go-redis", newGoRedisApp, 3, false, nothing},
	{"rueidis", newRueidisApp, 3, false, nothing},
	{"ioredis", program("node", "ioredis.mjs"), 3, true, installNode},
	{"node-redis", program("node", "noderedis.mjs"), 3, true, installNode},
	{"redis-py", program("/usr/bin/python3", "redispy.py"), 2, false, works("/usr/bin/python3", "-c", "import redis.cluster")},
	{"redis-rb", program("ruby", "redisrb.rb"), 2, true, works("ruby", "-e", "require 'redis'")},
	{"phpredis", program("php", "-d", "display_errors=stderr", "phpredis.php"), 2, false, works("php", "-r", "exit(class_exists('Redis') ? 0 : 1);")},
}

func program(command ...string) func(context.Context, setup) (app, error) {
	return func(_ context.Context, s setup) (app, error) { return openProcess(s, command...) }
}

func nothing() error { return nil }

// works reports whether a command works.
func works(command ...string) func() error {
	return func() error {
		if out, err := exec.Command(command[0], command[1:]...).CombinedOutput(); err != nil {
			return fmt.Errorf("%q: %w: %s", command, err, out)
		}
		return nil
	}
}

// installNode installs the packages for node as locked beside this file.
var installNode = sync.OnceValue(func() error { return installPackages(".") })

func installPackages(dir string) error {
	if err := checkNode(); err != nil {
		return err
	}
	data, err := os.ReadFile(dir + "/package.json")
	if err != nil {
		return err
	}
	var wanted struct{ Dependencies map[string]string }
	if err := json.Unmarshal(data, &wanted); err != nil {
		return err
	}
	for name, version := range wanted.Dependencies {
		installed, err := os.ReadFile(dir + "/node_modules/" + name + "/package.json")
		if err != nil || !strings.Contains(string(installed), strconv.Quote(version)) {
			return works("npm", "ci", "--prefix", dir, "--no-audit", "--no-fund")()
		}
	}
	return nil
}

// testWork lets every client do the typical work in each way of connecting. None may complain.
func testWork(t *testing.T, to target) {
	redis.SetLogger(complaints{t})
	t.Cleanup(func() { redis.SetLogger(silence{}) })
	plain, other := to.plain[:1], to.plain[len(to.plain)-1:]
	for i, c := range clients {
		for name, s := range map[string]setup{
			"cluster":                      {Cluster: true, Nodes: to.cluster, Protocol: c.newest},
			"cluster, reads from replicas": {Cluster: true, Nodes: to.cluster, Protocol: 2, Replicas: true},
			"plain":                        {Nodes: plain, Protocol: 2},
			"plain, another database":      {Nodes: other, Protocol: c.newest, Database: 1 + 2*i},
		} {
			t.Run(c.name+" "+name, func(t *testing.T) {
				t.Parallel()
				if err := c.lacks(); err != nil {
					missing(t, err.Error())
				}
				s.Name = strings.ReplaceAll(t.Name(), " ", "-")
				a, err := c.open(t.Context(), s)
				if err != nil {
					t.Fatal(err)
				}
				prefix := newPrefix(t)
				typicalWork(t, a, prefix)
				if !c.delex || !to.redis {
					typicalLock(t, a, prefix+"lock")
				}
				if !s.Cluster {
					checkName(t, s)
				}
				if err := a.Close(); err != nil {
					t.Errorf("the client complains: %v", err)
				}
			})
		}
	}
}

// checkName checks that the client has told its name.
func checkName(t *testing.T, s setup) {
	t.Helper()
	client := redis.NewClient(&redis.Options{Addr: s.Nodes[0]})
	defer func() { _ = client.Close() }()
	list, err := client.ClientList(t.Context()).Result()
	if err != nil || !strings.Contains(list, " name="+s.Name+" ") {
		t.Errorf("no connection is named %s: %v\n%s", s.Name, err, list)
	}
}

// complaints fails a test when go-redis logs something.
type complaints struct{ t *testing.T }

func (c complaints) Printf(_ context.Context, format string, args ...any) {
	c.t.Errorf("go-redis complains: "+format, args...)
}

type silence struct{}

func (silence) Printf(context.Context, string, ...any) {}
