package containers

import (
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/test/harness"
)

// TestThreeNodes runs the services of the Compose file through a kill and a rolling restart, under load.
func TestThreeNodes(t *testing.T) {
	machines := newMachines(t, 4)
	compose := strings.ReplaceAll(readFile(t, repository+"/deploy/container/compose.yaml"), `"`, "")
	for _, m := range machines {
		compose = strings.ReplaceAll(compose, fmt.Sprintf("n%d:7", m.id), m.address(7))
	}
	var nodes []*container
	for _, m := range machines[:3] {
		flags := []string{"--memory", "1g", "--volume", newVolume() + ":/data"}
		own := regexp.MustCompile(fmt.Sprintf(`KATAKV_\w+: (true|%s\d+)`, m.address(7)))
		for _, variable := range own.FindAllString(compose, -1) {
			flags = append(flags, "--env", strings.Replace(variable, ": ", "=", 1))
		}
		nodes = append(nodes, m.run(katakvImage, flags))
	}
	for _, node := range nodes {
		node.await("katakv", "health")
	}
	create := regexp.MustCompile(`command: \[(.*)\]`).FindStringSubmatch(compose)[1]
	creator := machines[3].run(katakvImage, nil, strings.Split(create, ", ")...)
	creator.wantExit(0)
	harness.WantTold(t, "cluster create", creator.log(), "created: 3 nodes, 1 shard, 3 replicas")

	var view adminapi.ClusterView
	nodes[0].exec("katakv", "status", "--wait")
	must(t, json.Unmarshal([]byte(nodes[0].exec("katakv", "status", "--json")), &view))
	writers := harness.NewWriters(&view, "containers")
	writers.Start()
	defer writers.Halt()
	writers.WaitProgress(t, 5)
	restart := func(node *container, end func()) {
		end()
		writers.WaitProgress(t, 5)
		node.start()
		node.await("katakv", "health", "--ready")
	}
	restart(nodes[0], nodes[0].kill)
	for _, node := range nodes {
		restart(node, node.stop)
	}
	writers.WaitProgress(t, 5)
	writers.Halt()
	writers.Check(t)
}

// TestDefaultPaths runs the commands that write files, with the chart's restrictions.
func TestDefaultPaths(t *testing.T) {
	machines := newMachines(t, 2)
	redis := machines[1].run(officialImage, nil, "--protected-mode", "no", "--repl-diskless-sync-delay", "0")
	wantReply(t, redis.dial(client.Options{}), "OK", "SET", "imported", "value")
	c := machines[0].run(katakvImage, []string{
		"--read-only", "--cap-drop", "ALL", "--env", "KATAKV_PASSWORD=secret",
		"--volume", newDirectory(t, 65532, 0o700) + ":/archive",
	})
	conn := c.dial(client.Options{Password: "secret"})
	c.exec("katakv", "set", "archive=/archive")
	c.exec("katakv", "import", "redis://"+redis.address(6379), "--switch")
	wantReply(t, conn, "value", "GET", "imported")
	c.exec("katakv", "export", "keys.rdb")
	c.exec("katakv", "backup", "backup-1")
	c.await("katakv", "archive", "verify", "/archive")

	out, _ := c.tryExec("katakv", "restore", "/archive", "--at", "2020-07-01 12:00 Europe/Berlin")
	harness.WantTold(t, "restore with a time zone", out, "no restore point that early")

	// The node tolerates these files in its data directory.
	c.stop()
	c.start()
	wantReply(t, c.dial(client.Options{Password: "secret"}), "value", "GET", "imported")
	c.exec("katakv", "backup", "verify", "backup-1")
}

func TestHealth(t *testing.T) {
	settings := []string{"--env", "KATAKV_CONFIG=/katakv.yaml"}
	for name, test := range map[string]struct {
		flags, command []string
		warns          bool
	}{
		"a variable":       {flags: []string{"--env", "KATAKV_HTTP_LISTEN=0.0.0.0:8400"}, warns: true},
		"a file":           {flags: append(settings, "--env", "KATAKV_PASSWORD=secret")},
		"a flag over both": {append(settings, "--env", "KATAKV_HTTP_LISTEN=:8400"), []string{"serve", "--http-listen", "127.0.0.1:8600", "--insecure-listen"}, false},
	} {
		t.Run(name, func(t *testing.T) {
			file := []string{"--volume", newFile(t, "http-listen: 0.0.0.0:8500\n") + ":/katakv.yaml"}
			c := newMachine(t).run(katakvImage, append(file, test.flags...), test.command...)
			out := c.await("katakv", "health")
			if strings.Contains(out, "remote clients are refused") != test.warns || !test.warns && out != "" {
				t.Errorf("got %q, want a warning: %t", out, test.warns)
			}
			c.exec("katakv", "put", "key", "value")
		})
	}
}

// TestBindMountOfRoot follows the advice of the error message.
func TestBindMountOfRoot(t *testing.T) {
	m, dir := newMachine(t), newDirectory(t, 0, 0o755)
	c := m.run(katakvImage, []string{"--volume", dir + ":/data"})
	c.wantExit(1)
	harness.WantTold(t, "the log", c.log(), "chown -R 65532:65532 /data", "on the host")
	must(t, os.Chown(dir, 65532, 65532))
	c.start()
	c.await("katakv", "health", "--ready")
}

// TestPathsRelativeToRoot uses paths as they worked while the image had no working directory.
func TestPathsRelativeToRoot(t *testing.T) {
	m, dir := newMachine(t), newDirectory(t, 65532, 0o700)
	c := m.run(katakvImage, []string{
		"--volume", dir + ":/data", "--env", "KATAKV_DATA=data",
		"--volume", newFile(t, "secret\n") + ":/secrets/password", "--env", "KATAKV_PASSWORD_FILE=secrets/password",
	})
	wantReply(t, c.dial(client.Options{Password: "secret"}), "OK", "SET", "key", "value")
	c.exec("katakv", "get", "key")
	_, err := os.Stat(dir + "/IDENTITY")
	must(t, err)
}
