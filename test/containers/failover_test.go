package containers

import (
	"fmt"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

func TestFailoverOnOneHost(t *testing.T) {
	t.Parallel()
	d := newOneHost(t)
	d.runSingle(officialImage)
	a := startApplication(d.client, programs...)
	d.runSingle(redisImage)
	a.awaitProgress()
	d.grow()
	d.client.await(manual(t, "One host")[2])
	d.surviveFaults(a, partitioned, wiped)

	steps := manual(t, "Return to one node")
	d.client.sh(steps[0])
	d.client.write("compose.yaml", singleService(t))
	d.client.sh(steps[1])
	a.awaitProgress()
	harness.WantTold(t, "the log", d.client.sh("docker compose stop; docker compose logs"), "the snapshot is complete")
	d.runSingle(officialImage)
	a.awaitProgress()
	a.wantNothingLost("redis")
}

// TestFailoverOnThreeHosts grows straight from Redis's volume.
func TestFailoverOnThreeHosts(t *testing.T) {
	t.Parallel()
	d := newThreeHosts(t)
	d.runSingle(officialImage)
	a := startApplication(d.client, programs...)
	d.grow()
	d.surviveFaults(a, killed, paused)
}

// surviveFaults injects a sample of faults, each into a node that has clients. A full run injects all into each node.
func (d *deployment) surviveFaults(a *application, sample ...fault) {
	a.awaitProgress()
	disconnections := 2 // by the swap and the growth
	if require.Full() {
		for _, f := range allFaults {
			for _, n := range d.nodes {
				d.survive(a, f, n)
				disconnections++
			}
		}
	} else {
		for _, f := range sample {
			d.survive(a, f, d.serving())
			disconnections++
		}
	}
	a.wantJobsRun(disconnections)
}

func (d *deployment) survive(a *application, f fault, n *node) {
	d.t.Logf("%s on host %d is %s", n.service, n.id, f.name)
	for _, p := range a.processes {
		p.takeOutage()
	}
	repair := f.inject(d, n)
	for _, other := range d.others(n) {
		other.awaitTolerance(false)
	}
	if !f.silent || !d.onOneHost() {
		a.awaitProgress()
	}
	repair()
	d.awaitHealthy()
	a.awaitProgress()
	a.wantNothingLost(d.ip(n))
	for _, p := range a.processes {
		d.t.Logf("  %s: outage %v, last diagnostics %.300q", p.name, p.takeOutage(), p.progress().tail(3))
	}
}

// wantValue checks the value of "key" on every node.
func (d *deployment) wantValue(want string) {
	d.t.Helper()
	for _, n := range d.nodes {
		if got := n.await(n.inside(cli + "-e GET key")); got != want {
			d.t.Fatalf("%s: got %q, want %q", n.service, got, want)
		}
	}
}

// stopAndStartApplication stops a project whose application depends on redis, tries Redis's image, and starts only the
// application.
func (d *deployment) stopAndStartApplication() {
	const application = project + "-app-1"
	h := d.client
	awaitStarted := func() {
		for _, port := range []int{6379, 6380, 6381} {
			h.await(fmt.Sprintf("%s-h %s -p %d GET application | grep -x started", cli, h.ip(), port))
		}
	}
	awaitStarted()
	h.sh("docker compose stop")
	exitCode := h.sh("docker wait " + application)
	if exitCode != "0" {
		d.t.Errorf("the application could not write while it stopped:\n%s", h.sh("docker compose logs app"))
	}
	if !strings.Contains(readFile(d.t, h.path("redis/dump.rdb")), "drained") {
		d.t.Errorf("the last snapshot lacks the application's last write:\n%s", h.sh("docker compose logs redis"))
	}

	h.edit("image: katakv-redis", "image: "+officialImage)
	out, err := h.try("docker compose up -d")
	running := h.sh("docker compose ps --quiet")
	if err == nil || running != "" {
		d.t.Fatalf("with Redis's image: got the error %v and the running containers %q, want no start", err, running)
	}
	harness.WantTold(d.t, "the start with Redis's image", out, "katakv-member")
	h.edit("image: "+officialImage, "image: katakv-redis")

	h.sh("docker compose up -d app")
	awaitStarted()
	d.awaitHealthy()

	// The first container's name also leads to the others.
	repair := d.kill(d.nodes[0])
	h.await("docker exec " + application + " redis-cli -e -h " + d.nodes[0].container() + " DEL application")
	repair()
	h.sh("docker kill " + application + "; docker wait " + application + "; docker compose rm --force app")
	h.sh("rm compose.override.yaml")
}

// TestRestoreAndRecovery starts with three empty volumes.
func TestRestoreAndRecovery(t *testing.T) {
	t.Parallel()
	d := newOneHost(t)
	h, last := d.client, d.nodes[2]
	h.write("compose.override.yaml", readFile(t, "testdata/compose.application.yaml"))
	d.grow()
	d.stopAndStartApplication()
	for _, command := range []string{"SET key saved", "SAVE"} {
		h.await(last.inside(cli + "-e " + command))
	}
	h.sh("cp redis-3/dump.rdb backup.rdb")
	h.await(last.inside(cli + "-e SET key later"))

	h.sh(manual(t, "Restore a snapshot")[0])
	variable := h.await("docker compose logs redis >log 2>&1; grep -Eo -m 1 'KATAKV_ADOPT=replace-[0-9a-f]+' log")
	h.addVariable(strings.Replace(variable, "=", ": ", 1))
	h.sh("docker compose up -d")
	d.awaitHealthy()
	d.wantValue("saved")

	// With one node gone, a write must reach both others.
	d.wipe(d.nodes[1])
	h.await(last.inside(cli + "-e SET key survived"))
	d.wipe(last)
	h.sh("docker compose up -d redis-2 redis-3")
	for _, n := range d.nodes {
		h.await("! " + n.inside(cli+"PING"))
	}
	h.sh(manual(t, "Recover from a lost majority")[0])
	d.awaitHealthy()
	d.wantValue("survived")
}

// TestReconfiguration adds a node under a Sentinel client, and changes the password.
func TestReconfiguration(t *testing.T) {
	if !require.Full() {
		t.Skipf("takes long: set %s=1", require.FullEnv)
	}
	t.Parallel()
	d := newOneHost(t)
	h, rollingRestart := d.client, manual(t, "Change the password")[0]
	d.grow(manual(t, "Sentinel")[0])
	a := startApplication(h, sentinelWriter("redis-1", "redis-2", "redis-3"))
	d.survive(a, killed, d.serving())

	h.edit(`"${REDIS_PASSWORD:?}"`, "changed")
	h.sh(rollingRestart)
	for _, n := range d.nodes {
		h.await(n.inside("redis-cli -e -a changed DBSIZE"))
		harness.WantTold(t, "the old password", h.await(n.inside("redis-cli AUTH secret")), "WRONGPASS")
	}
	h.edit("--requirepass changed", "--requirepass secret")
	h.sh(rollingRestart)

	h.edit(",redis-3", ",redis-3,redis-4")
	text := readFile(t, h.path("compose.yaml"))
	h.write("compose.yaml", text+strings.ReplaceAll(text[strings.Index(text, "  redis-3:"):], "redis-3", "redis-4"))
	h.sh(manual(t, "Replace or add nodes")[0] + rollingRestart)
	d.nodes = append(d.nodes, &node{h, "redis-4"})
	d.awaitHealthy()
	a.awaitProgress()
	a.wantNothingLost("redis-4")
}

// sentinelWriter returns a writer that asks the sentinels on these hosts for the master.
func sentinelWriter(hosts ...string) program {
	p := writer
	p.command += " " + strings.Join(hosts, " ")
	return p
}
