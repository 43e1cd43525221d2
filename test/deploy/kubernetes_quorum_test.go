package deploy

import (
	core "k8s.io/api/core/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// keepPending keeps the successors of a pod off its host, to which its volume ties them, until release is called.
func (n *namespaceShell) keepPending(pod string) (release func()) {
	n.startTool("not-"+pod, n.hostOf(pod), &core.Affinity{PodAntiAffinity: &core.PodAntiAffinity{
		RequiredDuringSchedulingIgnoredDuringExecution: []core.PodAffinityTerm{{
			TopologyKey:   core.LabelHostname,
			LabelSelector: &meta.LabelSelector{MatchLabels: map[string]string{"statefulset.kubernetes.io/pod-name": pod}},
		}},
	}}, "busybox", "sleep", "86400")
	return func() { n.sh("kubectl delete pod not-%s", pod) }
}

// loseHost kills a pod, and leaves its successor Pending until repair is called.
func (n *namespaceShell) loseHost(pod string) (repair func()) {
	n.step(pod + " loses its host")
	repair = n.keepPending(pod)
	n.sh("kubectl delete pod %s --grace-period=1", pod)
	return repair
}

// updateWhileAHostFails starts an update with a command, and takes katakv-0 down once katakv-2 has stopped.
func (n *namespaceShell) updateWhileAHostFails(command string) (repair func()) {
	release := n.keepPending("katakv-2")
	repair = n.keepPending("katakv-0")
	n.sh("%s", command)
	n.eventually("kubectl get pod katakv-2", "Pending")
	n.sh("kubectl delete pod katakv-0 --grace-period=1")
	release()
	return repair
}

// quorumScenario deletes pods on which a quorum depends: by an update and its rollback, then by removing the cluster.
func quorumScenario(n *namespaceShell) {
	n.install("")
	w := n.startDefaultWriter()
	repair := n.updateWhileAHostFails(upgrade + "podAnnotations.restart=yes")
	n.eventually("kubectl logs katakv-1", "shutdown is postponed")
	w.advance()

	n.step("the paused update is rolled back")
	n.sh("helm rollback katakv 1") // deletes katakv-2 as well
	n.eventually("kubectl logs katakv-1", "they take turns")
	n.eventually("kubectl logs katakv-2", "shutdown is postponed")
	n.startDefaultWriter().stop() // the Service has only terminating pods
	repair()
	n.awaitRollout(3)
	w.check()

	n.loseHost("katakv-0")
	for _, command := range []string{
		"kubectl scale statefulset/katakv --replicas=0",
		"helm uninstall katakv",
		"kubectl delete statefulset/katakv", // recoveryScenario deletes it in the foreground, as Argo CD does
		"kubectl delete --wait=false namespace/" + n.name,
	} {
		n.sh("helm upgrade --install katakv deploy/helm/katakv --force-conflicts %s", smallValues)
		n.eventually("kubectl get statefulset katakv", "2/3")
		n.step(command)
		n.sh("%s", command)
		n.eventually("kubectl get pods -l app.kubernetes.io/name=katakv --field-selector status.phase=Running", "No resources found")
	}
}

// rollbackScenario goes from five pods to three without a drain, first against the scale-down policy.
func rollbackScenario(n *namespaceShell) {
	const undrained, objects = "needs drained nodes", "statefulset/katakv configmap/katakv"
	// With ten shards and no zones, any two of five nodes share a shard.
	n.install("--set shards=10,zones.enabled=false,antiAffinity=preferred")
	n.t.Cleanup(func() { // these objects are in no namespace
		n.sh("kubectl delete validatingadmissionpolicy,validatingadmissionpolicybinding katakv.%s.scale-down --ignore-not-found", n.name)
	})
	w := n.startDefaultWriter()
	pod := n.field("pod/katakv-2", ".metadata.uid")
	n.set("scaleDownPolicy=true,replicas=5")
	n.want("kubectl get pod/katakv-2 -o jsonpath={.metadata.uid}", pod) // scaling restarts no pod
	n.settle()
	w.check()

	n.eventually("kubectl scale statefulset/katakv --replicas=4 --dry-run=server", undrained)
	n.sh("kubectl scale statefulset/katakv --replicas=0 --dry-run=server")
	n.refuses(upgrade+"replicas=3", "one node at a time")
	n.refuses("helm rollback katakv 1", undrained) // to a revision without the policy
	n.refuses("helm template katakv deploy/helm/katakv --skip-tests --set auth.existingSecret=katakv | kubectl apply --dry-run=server -f -", undrained)
	n.sh("kubectl annotate %s katakv/drained-to=3", objects)
	n.refuses(upgrade+"replicas=6", "undoing this scale-up")

	n.step("the rollback deletes two pods at once")
	n.sh("helm rollback katakv 1")
	n.eventually("kubectl get statefulset katakv -o 'jsonpath={.status.replicas} pods'", "4 pods")
	n.eventually("kubectl logs -l 'apps.kubernetes.io/pod-index in (3, 4)' --tail=-1", "shutdown is postponed")
	w.check()
	n.sh("kubectl exec katakv-0 -- katakv set dead-after=30s")
	n.awaitRollout(3)
	w.check()
}
