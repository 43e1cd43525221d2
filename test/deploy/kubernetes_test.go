package deploy

import (
	"fmt"
	"maps"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/testbed/require"
)

// TestKubernetes runs the guides on a real cluster. Each scenario has its own namespace.
func TestKubernetes(t *testing.T) {
	if *kube == "" {
		t.Skip("run by make kubernetes")
	}
	hosts := strings.Fields(run(t, exec.Command("kubectl", "get", "nodes", "-l", "!node-role.kubernetes.io/control-plane",
		"-o", "jsonpath={.items[*].metadata.name}")))
	if len(hosts) != 4 {
		t.Fatalf("the cluster has the hosts %q, want four", hosts)
	}
	run(t, exec.Command("kubectl", "cordon", hosts[3]))
	t.Cleanup(func() { run(t, exec.Command("kubectl", "uncordon", hosts[3])) })
	for _, s := range []struct {
		name  string
		run   func(*namespaceShell)
		alone bool // it stops hosts, or measures
	}{
		{"Hosts", hostsScenario, true},
		{"Upgrade", upgradeScenario, true},
		{"Password", passwordScenario, false},
		{"TLS", tlsScenario, false},
		{"Quorum", quorumScenario, false},
		{"Rollback", rollbackScenario, false},
		{"Recovery", recoveryScenario, false},
		{"Restore", restoreScenario, false},
		{"Migration", migrationScenario, false},
		{"Small", smallScenario, false},
		{"Manifest", manifestScenario, false},
	} {
		t.Run(s.name, func(t *testing.T) {
			if !s.alone {
				t.Parallel()
			}
			s.run(newNamespace(t, hosts))
		})
	}
}

// hostsScenario installs with the guide's values, and goes through a crash, a lost volume, an eviction and scaling.
func hostsScenario(n *namespaceShell) {
	out := n.follow("helm install")
	must(n.t, contains(out, "Succeeded"))
	must(n.t, contains(out, "PONG"))
	w := n.startDefaultWriter()

	n.step("a host crashes")
	host := n.hostOf("katakv-1")
	n.sh("%s stop-node %s", *kube, host)
	func() {
		defer n.sh("%s start-node %s", *kube, host)
		w.advance()
		n.eventually("kubectl exec katakv-0 -- katakv status --json", "node-down")
		w.check()
	}()
	n.settle()
	n.awaitRollout(3)

	n.step("the host is drained")
	n.sh("kubectl drain %s --pod-selector app.kubernetes.io/name=katakv", host)
	w.check()
	n.sh("kubectl uncordon %s", host)
	n.awaitRollout(3)

	n.step("a surplus pod takes the host of a deleted one")
	n.want(upgrade+"replicas=4", "If one stays Pending")
	n.eventually("kubectl get pod katakv-3", "Pending")
	release := n.keepPending("katakv-1") // the scheduler might otherwise prefer it
	n.sh("kubectl delete pod katakv-1")
	n.eventually("kubectl get pod katakv-3 -o wide", host)
	release()
	n.eventually("kubectl get pod katakv-1", "Pending")
	n.want("kubectl describe pod katakv-1", "surplus pod")
	w.check()

	n.step("a fourth host; the volume of the Pending pod is replaced")
	n.sh("kubectl uncordon %s", n.spareHost)
	n.follow("pvc/data-katakv-1 pod/katakv-1")
	n.awaitRollout(4)
	n.sh("kubectl cordon %s", n.spareHost)
	n.settle()
	w.check()

	n.follow("katakv drain", "n4", n.nodeOf("katakv-3"))
	n.awaitRollout(3)
	n.settle()
	w.check()
}

// nodeOf returns the name of a pod's node in the cluster, such as n4.
func (n *namespaceShell) nodeOf(pod string) string {
	n.t.Helper()
	return n.sh(`kubectl exec katakv-0 -- katakv status | grep -F %s. | grep -oP '^\W*\Kn\d+\b' | tail -n 1`, pod)
}

// upgradeScenario upgrades from the chart, values and image of 0.9.0, and measures what clients notice of restarts.
func upgradeScenario(n *namespaceShell) {
	n.sh("helm install katakv %s/0.9.0/deploy/helm/katakv --set image.repository=localhost/katakv,image.tag=0.9.0,shards=24 --wait", *releases)
	writers := map[string]*writer{}
	for library, command := range libraries {
		writers[library+" through the Service"] = n.startWriter(command, "plain", "katakv:6379", n.secret("katakv", "password"))
		writers[library+" as a cluster client"] = n.startWriter(command, "cluster", "katakv:7200", n.secret("katakv", "password"))
	}
	measure := func(what string, action func()) {
		for _, w := range writers {
			w.resetFigures()
		}
		action()
		n.awaitRollout(3)
		n.settle()
		for _, name := range slices.Sorted(maps.Keys(writers)) {
			writers[name].advance()
			writers[name].report(what + ", " + name)
		}
	}

	measure("upgrade from 0.9.0", func() { n.follow("--reuse-values --set-string image.tag") })
	measure("rolling update", func() { n.set("podAnnotations.restart=yes") })
	measure("deleted pod", func() {
		n.step("a pod gets a new address")
		address := n.field("pod/katakv-1", ".status.podIP")
		n.sh("kubectl delete pod katakv-1")
		n.awaitRollout(3)
		if n.field("pod/katakv-1", ".status.podIP") == address {
			n.t.Error("the pod has kept its address")
		}
	})
	for i := range 3 {
		n.wantQuickReturn(fmt.Sprint("katakv-", i))
	}
	for _, w := range writers {
		w.stop()
		w.verify("katakv-0 -- redis-cli")
	}
	n.want("helm test katakv", "Succeeded")
}

// wantQuickReturn reports how long a restarted pod was unready, and checks that its log gives no false advice.
func (n *namespaceShell) wantQuickReturn(pod string) {
	n.t.Helper()
	timeOf := func(path string) time.Time {
		at, err := time.Parse(time.RFC3339, n.field("pod/"+pod, path))
		must(n.t, err)
		return at
	}
	unready := timeOf(`.status.conditions[?(@.type=="Ready")].lastTransitionTime`).Sub(timeOf(".status.containerStatuses[0].state.running.startedAt"))
	require.Figure(n.t, pod+" with a new address, from start to ready", unready.Seconds(), "s")
	if log := n.sh("kubectl logs %s", pod); strings.Contains(log, "--join") {
		n.t.Errorf("%s advises to join:\n%s", pod, log)
	}
}

// smallScenario runs one small pod under other names and without a password, enlarges its volume, and adds a password.
func smallScenario(n *namespaceShell) {
	n.install("--set shards=auto,replicas=1,resources.limits.memory=128Mi,auth.enabled=false,fullnameOverride=redis,service.aliases={shop-redis}")
	w := n.startWriter("writer", "plain", "shop-redis:6379")
	n.want("helm test katakv", "Succeeded")

	n.step("more data than memory")
	n.want(`head -c 112500000 /dev/urandom | base64 -w 100000 | awk '{ print "SET large:" NR, $0 }' |
		kubectl exec -i redis-0 -- redis-cli | grep -c OK`, "1500")

	class := n.field("pvc/data-redis-0", ".spec.storageClassName")
	n.sh(`kubectl patch storageclass %s -p '{"allowVolumeExpansion": true}'`, class)
	pod := n.field("pod/redis-0", ".metadata.uid")
	n.follow("--cascade=orphan", "name=katakv", "name=redis", "statefulset katakv", "statefulset redis")
	n.want("kubectl get pvc/data-redis-0 -o jsonpath={.spec.resources}", "200Gi")
	n.want("kubectl get pod/redis-0 -o 'jsonpath={.metadata.uid} {.status.containerStatuses[0].restartCount}'", pod+" 0")
	w.advance()
	w.stop()

	n.set("auth.enabled=true")
	n.eventually("kubectl exec redis-0 -- redis-cli -h redis ping", "NOAUTH")
	w.verify("redis-0 -- redis-cli")
	n.set("auth.enabled=false")
	w.verify("redis-0 -- redis-cli -h redis")
}

// manifestScenario follows the guide without Helm, and changes the password by editing the Secret.
func manifestScenario(n *namespaceShell) {
	n.write("password-file", "first\n")
	n.sh(`sed -e 's|image: "katakv:.*"|image: localhost/katakv:current|' -e 's|cpu: "1"|cpu: 10m|' deploy/container/kubernetes.yaml >kubernetes.yaml`)
	n.follow("kubectl apply")
	n.awaitRollout(3)
	w := n.startWriter("writer", "plain", "katakv:6379", "first")
	n.sh(`kubectl patch secret katakv -p '{"stringData": {"password": "second"}}'`)
	n.eventually("kubectl exec katakv-0 -- redis-cli -h katakv -a second ping", "PONG")
	w.check()
}
