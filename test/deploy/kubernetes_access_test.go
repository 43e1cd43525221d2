package deploy

import (
	"fmt"
	"strings"
)

// passwordScenario changes the password by an upgrade and by a rollback. Sentinel clients and the exporter send it.
func passwordScenario(n *namespaceShell) {
	n.install("--set auth.password=old,sentinel.enabled=true,metrics.enabled=true,metrics.image.repository=localhost/tools,metrics.image.tag=test")
	for _, command := range libraries {
		w := n.startWriter(command, "sentinel", "katakv:26379", "old")
		w.check()
		w.stop()
	}
	w := n.startWriter("writer", "plain", "katakv:6379", "old", "new", "old") // the last one covers a change between two attempts
	ping := func(password string) string {
		return "kubectl exec katakv-0 -- redis-cli -h katakv -a " + password + " ping"
	}
	wantAccess := func() {
		for i := range 3 {
			n.sh("kubectl exec katakv-%d -- katakv status", i)
		}
	}

	n.step("helm upgrade, without --wait")
	n.want(upgrade+"auth.password=new", "The password has changed")
	n.want("kubectl exec clients -- busybox sh -c 'printf \"AUTH new\\r\\nQUIT\\r\\nQUIT\\r\\n\" | busybox nc katakv 6379 | busybox head -n 1'", "+OK")
	n.awaitRollout(3)
	wantAccess()
	n.eventually(ping("old"), "NOAUTH")
	wantAccess()
	n.wantExporter()

	n.step("helm rollback")
	n.sh("helm rollback katakv 1 --wait")
	n.awaitRollout(3)
	n.want(ping("old"), "PONG")
	wantAccess()
	w.check()
	for failure := range w.failures() {
		if strings.Contains(failure, "WRONGPASS") {
			n.t.Errorf("for a moment, neither password worked: %s", failure)
		}
	}

	n.step("changes that would lock clients out")
	n.sh(`kubectl create secret generic typed --from-literal=password=$'old\n'`)
	n.refuses(upgrade+"auth.password=,auth.existingSecret=typed", "ends in a newline")
	n.refuses(upgrade+"auth.enabled=false", "uninstall")
	w.stop()
	n.uninstall()
	n.install("--set auth.enabled=false")
	n.eventually("kubectl exec katakv-0 -- redis-cli -h katakv ping", "PONG")
	w.verify("katakv-0 -- redis-cli -h katakv")
}

func (n *namespaceShell) wantExporter() {
	n.t.Helper()
	n.eventually("kubectl exec clients -- busybox wget -qO- http://katakv-0.katakv-nodes:9121/metrics", "\nredis_up 1")
}

// tlsScenario enables TLS and a cluster secret in a running cluster, and reinstalls it, then with client certificates.
func tlsScenario(n *namespaceShell) {
	const exporter = ",metrics.enabled=true,metrics.image.repository=localhost/tools,metrics.image.tag=test"
	n.install("--set clusterSettings.dead-after=10m") // so that the Job runs in each mode
	plain := n.startDefaultWriter()
	n.sh("openssl rand -hex 32 | kubectl create secret generic katakv-peers --from-file=secret=/dev/stdin")
	n.set("tls.enabled=true,tls.mode=prefer,clusterSecret.existingSecret=katakv-peers,clusterSecret.mode=prefer")
	plain.check()
	plain.stop()

	n.write("ca.crt", n.secret("katakv-tls", "ca.crt"))
	encrypted := n.startWriter(`"CA=$(<ca.crt)" writer`, "plain", "katakv:6379", n.secret("katakv", "password"))
	n.set("tls.mode=require,clusterSecret.mode=require")
	encrypted.check()

	const values = "--set tls.enabled=true,clusterSecret.existingSecret=katakv-peers,clusterSettings.dead-after=10m" + exporter
	for _, more := range []string{"", ",nodeSettings.tls-auth-clients=true"} {
		n.uninstall()
		n.install(values + more)
		if more == "" {
			encrypted.advance() // with the first CA and password
			encrypted.stop()
		}
		n.want("helm test katakv", "Succeeded")
		n.wantExporter()
		plain.verify("katakv-0 -- redis-cli")
		encrypted.verify("katakv-0 -- redis-cli")
	}
	const withCA = "kubectl exec katakv-0 -- redis-cli --tls --cacert /secrets/tls/ca.crt "
	n.want(withCA+"--cert /secrets/tls/tls.crt --key /secrets/tls/tls.key ping", "PONG")
	n.refuses(withCA+"ping", "Error")
}

func (n *namespaceShell) uninstall() {
	n.t.Helper()
	n.step("uninstall")
	n.sh("helm uninstall katakv")
	n.awaitNoPods()
}

func (n *namespaceShell) awaitNoPods() {
	n.t.Helper()
	n.eventually("kubectl get pods -l app.kubernetes.io/name=katakv", fmt.Sprintf("No resources found in %s", n.name))
}
