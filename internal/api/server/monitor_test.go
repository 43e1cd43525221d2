package server_test

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/node/activity"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/testbed/require"
)

var monitorHead = regexp.MustCompile(`^\+\d{10}\.\d{6} \[(\d+) 127\.0\.0\.1:\d+\]`)

// monitored sends inline commands, and returns the monitor's lines up to that of a last one, without time and address.
func monitored(monitor, c *testClient, pipelined bool, commands ...string) (lines string) {
	commands = append(commands, "GET app:end")
	if pipelined {
		c.send(strings.Join(commands, "\r\n") + "\r\n")
	}
	for _, line := range commands {
		if !pipelined {
			c.send(line + "\r\n")
		}
		c.next()
	}
	for {
		line := monitor.next()
		if strings.HasSuffix(line, `"app:end"`) {
			return lines
		}
		lines += monitorHead.ReplaceAllString(line, "$1") + "\n"
	}
}

func TestMonitorAsInRedis(t *testing.T) {
	redis, n := require.LatestRedis(t), startNode(t, router.Forward, nil)
	for _, pipelined := range []bool{false, true} {
		transcript := func(address string) string {
			monitor, c := connect(t, address), connect(t, address)
			text := monitor.do("MONITOR") + monitored(monitor, c, pipelined,
				`set a "\x00\xff\n\t\"\\ ~\a\b"`, "INCR a", "SET a b WRONG", "GET", "NOPE", "PING", "CONFIG GET port", "SLOWLOG LEN",
				"AUTH default secret", "HELLO 2 AUTH default secret SETNAME x", "HELLO 2", "ACL SETUSER u >secret",
				"MULTI", "SET b 1", "PUBLISH c m", "GET a", "EXEC", "MULTI", "DEL a", "DISCARD",
				"WATCH b", "DEL b", "MULTI", "GET b", "EXEC", "RPUSH l x", "BLPOP l 0", `EVAL "return 1" 1 a`,
				"SELECT 2", "MULTI", "SELECT 3", "GET a", "EXEC", "DBSIZE")
			text += monitor.do("GET", "a") + monitor.do("PING") + monitorHead.ReplaceAllString(monitor.next(), "")
			return text + monitor.do("RESET") + c.do("MULTI") + c.do("MONITOR") + c.do("EXEC") + monitor.do("GET", "none")
		}
		if got, want := transcript(n.address()), transcript(redis); got != want {
			t.Errorf("pipelined %v: got\n%s\nwant\n%s", pipelined, got, want)
		}
	}
}

func TestMonitorShowsNoPasswords(t *testing.T) {
	n := startNode(t, router.Forward, nil)
	monitor := connect(t, n.address())
	monitor.do("MONITOR")
	got := monitored(monitor, connect(t, n.address()), false,
		"KATA JOURNEY AUTH secret", "KATA JOURNEY KATA ONCE id AUTH u secret", "KATA JOURNEY MIGRATE secret", "KATA JOURNEY KATA",
		"HELLO 2 u secret", "HELLO 2 SETNAME x AUTH setname secret", "MIGRATE 127.0.0.1 0 k 0 0 WRONG AUTH secret",
		"MULTI", "ACL SETUSER u >secret", "EXEC")
	if strings.Contains(got, "secret") || !strings.Contains(got, `"AUTH" "(redacted)"`) {
		t.Errorf("got\n%s", got)
	}
}

func TestMonitorFollowsPermissions(t *testing.T) {
	n := startNode(t, router.Forward, nil)
	monitor, c := connect(t, n.address()), connect(t, n.address())
	runSteps(t, c, []step{{"ACL SETUSER u on >p +monitor %R~app:* %W~log &news", "+OK"}})
	runSteps(t, monitor, []step{{"AUTH u p", "+OK"}, {"MONITOR", "+OK"}})
	got := monitored(monitor, c, true, "SET log 1", "MSET app:a 1 b 2", "SET app:a 2", "KEYS b*", "PUBLISH news 1", "PUBLISH other 1",
		"KATA TRANSACTION app:a 0 2 GET app:a 2 GET b", "KATA JOURNEY KATA TRANSACTION app:a 0 2 GET app:a 2 GET b", "KATA JOURNEY MGET app:a b")
	if want := "0 \"SET\" \"app:a\" \"2\"\n0 \"PUBLISH\" \"news\" \"1\"\n0 \"GET\" \"app:a\"\n0 \"GET\" \"app:a\"\n"; got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
	runSteps(t, c, []step{{"ACL SETUSER u -monitor", "+OK"}, {"GET app:a", `"2"`}})
	if v, err := monitor.receive(); err == nil || isTimeout(err) {
		t.Errorf("without the permission: got %s and %v, want a closed connection", show(v), err)
	}
}

func TestMonitorsThatDoNotReadAreDropped(t *testing.T) {
	n := startNode(t, router.Forward, nil)
	for range activity.MaxMonitors {
		runSteps(t, connect(t, n.address()), []step{{"MONITOR", "+OK"}})
	}
	c, value := connect(t, n.address()), strings.Repeat("\x00", 16<<10)
	if got := c.do("MONITOR"); !strings.Contains(got, "already has 16 monitors") {
		t.Fatalf("one monitor too many: got %s", got)
	}
	require.Eventually(t, patience, func() error {
		for range 100 {
			c.do("SET", "k", value)
		}
		if left := strings.Count(c.do("CLIENT", "LIST"), "flags=O"); left > 0 {
			return fmt.Errorf("%d monitors are left", left)
		}
		return nil
	})
	runSteps(t, c, []step{{"MONITOR", "+OK"}})
}

// Commands are recorded even if their options are wrong, so finding their keys must not rely on those.
func TestCommandsWithWrongArgumentsAreRecorded(t *testing.T) {
	n, rng := startNode(t, router.Forward, nil), rand.New(rand.NewPCG(1, 2))
	monitor, c := connect(t, n.address()), connect(t, n.address())
	monitor.do("MONITOR")
	c.do("HOTKEYS", "START", "METRICS", "2", "CPU", "NET")
	c.do("SELECT", "1") // the fake backend divides only valid commands among slots
	words := strings.Fields("-1 0 1 2 9 k streams store keys kata get")
	for _, top := range command.All() {
		for _, spec := range append([]*command.Spec{top}, top.Subcommands...) {
			if !spec.HasKeys() || spec.Name == "migrate" || spec.Group == command.GroupPubSub {
				continue
			}
			line := strings.ReplaceAll(spec.FullName(), "|", " ")
			var commands []string
			for range 7 {
				line += " " + words[rng.IntN(len(words))]
				commands = append(commands, line, "MULTI", line, "EXEC", "KATA JOURNEY "+line)
			}
			if got := monitored(monitor, c, true, commands...); strings.Count(got, `"EXEC"`) != 7 {
				t.Errorf("%s: got\n%s", line, got)
			}
		}
	}
}
