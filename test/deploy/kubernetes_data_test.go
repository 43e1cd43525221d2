package deploy

import (
	"fmt"
	"path/filepath"
)

// recoveryScenario loses one volume, and later two at once.
func recoveryScenario(n *namespaceShell) {
	n.install("")
	w := n.startDefaultWriter()
	n.follow("pvc/data-katakv-1 pod/katakv-1")
	n.awaitRollout(3)
	w.check()
	w.stop()
	n.settle() // the survivor has all writes, so the recovery may lose none

	n.step("two volumes are lost")
	n.sh(`kubectl delete pvc data-katakv-1 data-katakv-2 --wait=false
		kubectl delete pod katakv-1 katakv-2 --grace-period=1`)
	n.eventually("kubectl get statefulset katakv", "0/3")
	n.refuses("helm test katakv", "failed")
	must(n.t, contains(n.follow("kubectl debug"), "the last writes"))
	must(n.t, contains(n.follow("recover apply"), "Deleted before-recovery-"))
	w.verify("katakv-2 -- redis-cli")
	n.startDefaultWriter().check()
}

// restoreScenario loses all volumes twice, and restores an encrypted archive, then an export. STS and S3 are mocks.
func restoreScenario(n *namespaceShell) {
	aws := "http://" + n.field("pod/clients", ".status.podIP") + ":9000"
	archive := "s3://bucket/db?style=path&endpoint=" + aws
	credentials := fmt.Sprintf("--set archive.encryptionSecret=keys,archive.webIdentity.roleArn=role,archive.webIdentity.stsEndpoint=%s/sts", aws)
	reinstall := func() {
		n.uninstall()
		n.sh("kubectl delete pvc --all")
		n.install(credentials)
		n.want("kubectl exec katakv-0 -- redis-cli --no-raw dbsize", "(integer) 0")
	}
	n.sh("openssl rand -hex 32 | kubectl create secret generic keys --from-file=keys=/dev/stdin")
	n.install(fmt.Sprintf("%s --set 'archive.url=%s,clusterSettings.max-bytes={0:1GiB,2:4GiB}'", credentials, archive))
	w := n.startDefaultWriter()
	w.check()
	w.stop()
	n.follow("katakv export -")

	n.step("the archive catches up")
	keys := w.acknowledged()
	n.eventually(fmt.Sprintf(`kubectl exec katakv-0 -- redis-cli -n 9 flushdb
		kubectl exec katakv-0 -- katakv restore '%s' --database 0 --into 9 --restart
		kubectl exec katakv-0 -- redis-cli -n 9 --no-raw exists %s
		kubectl exec katakv-0 -- redis-cli -n 9 flushdb`, archive, keys[len(keys)-1]), "(integer) 1")

	reinstall()
	n.follow("katakv restore", "s3://backups/katakv?region=eu-west-1", archive)
	w.verify("katakv-0 -- redis-cli")

	reinstall()
	n.follow("katakv import -")
	w.verify("katakv-0 -- redis-cli")
	n.sh("kubectl exec katakv-0 -- redis-cli flushall; kubectl exec -i katakv-0 -- katakv import /dev/stdin <dump.rdb")
	w.verify("katakv-0 -- redis-cli")
}

// migrationScenario moves a Redis to KataKV, back, and again, under one client that keeps its address and password.
func migrationScenario(n *namespaceShell) {
	const page, inRedis = "kubernetes-migration.md", "katakv-0 -- redis-cli -h shop-redis-master-0.shop-redis-headless --no-auth-warning -a from-redis"
	follow := func(marker string, replacements ...string) {
		n.t.Helper()
		n.step("guide: " + marker)
		n.sh("%s\n%s", n.block(page, "OLD="), n.block(page, marker, replacements...))
	}
	redis, err := filepath.Abs("testdata/redis")
	must(n.t, err)
	n.sh("helm install shop %s --wait", redis)
	w := n.startWriter("writer", "plain", "shop-redis-master:6379", "from-redis")

	follow("--look", "--wait", "--wait --set resources.requests.cpu=10m")
	follow("import $SOURCE --switch")
	w.check()

	follow("katakv export")
	w.advance()
	w.verify(inRedis)

	n.sh("kubectl exec katakv-0 -- katakv set read-only=false")
	follow("import $SOURCE --switch", "--switch", "--switch --overwrite --restart")
	w.check()

	follow("helm uninstall")
	w.check()
	n.startWriter("writer", "plain", "shop-redis-master:6379", "from-redis").check()
}
