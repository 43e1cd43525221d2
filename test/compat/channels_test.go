package compat

import (
	"bufio"
	"fmt"
	"os/exec"
	"slices"
	"syscall"
	"testing"
)

// testClusterPublish publishes with the cluster clients of both versions of redis-py.
func testClusterPublish(t *testing.T, to target) {
	for name, python := range map[string]string{"redis-py": "/usr/bin/python3", "newer redis-py": newerPython} {
		t.Run(name, func(t *testing.T) {
			if err := works(python, "-c", "import redis.cluster")(); err != nil {
				missing(t, err.Error())
			}
			out, err := exec.CommandContext(t.Context(), python, "apps/channels.py", to.cluster[0], newPrefix(t)).CombinedOutput()
			if err != nil {
				t.Errorf("%v\n%s", err, out)
			}
		})
	}
}

// TestShardSubscribersFollowTheirChannels removes one node and stops another, under a subscriber with node-redis.
func TestShardSubscribersFollowTheirChannels(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	err := checkNode()
	if err != nil {
		missing(t, err.Error())
	}
	to, _ := startKatakv(t, "--nodes", "4", "--shards", "4")
	to.spreadLeaders(t)
	subscriber := exec.Command("node", "apps/shard_channels.mjs", to.cluster[0], to.plain[0])
	subscriber.Stderr = t.Output()
	input, err := subscriber.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	output, err := subscriber.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	startProcess(t, subscriber)
	answers := bufio.NewScanner(output)
	wantAllChannels := func(when string) {
		t.Helper()
		_, _ = fmt.Fprintln(input, when) // if it fails, there is no answer
		answers.Scan()
		if silent := answers.Text(); silent != "0" {
			t.Fatalf("%s: got %q silent channels, want 0", when, silent)
		}
	}
	wantAllChannels("at first")

	for _, change := range [][]string{{"drain", "n4", "--wait"}, {"remove", "n4"}} {
		err := works(slices.Concat([]string{to.nodes[0].binary}, change, []string{"--addr", to.http[0]})...)()
		if err != nil {
			t.Fatal(err)
		}
	}
	waitUntil(t, "node 4 to exit", func() bool { return syscall.Kill(to.pids[3], 0) != nil })
	wantAllChannels("after a removal")

	signal(t, to.pids[2], syscall.SIGTERM)
	waitUntil(t, "node 3 to exit", func() bool { return syscall.Kill(to.pids[2], 0) != nil })
	wantAllChannels("after a stop")
}
