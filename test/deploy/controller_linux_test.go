package deploy

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	apps "k8s.io/api/apps/v1"
	core "k8s.io/api/core/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// controlledPods runs the pods that a real StatefulSet controller creates and deletes.
type controlledPods struct {
	*kubelet
	api    *apiServer
	client http.Client
	ca     []byte
	// programs has the binaries of other releases, by image.
	programs map[string]string

	unschedulable, ready, terminating [maxPods]bool
}

// With ten shards and no zones, any two of five nodes share a shard.
const smallCluster = "--set=auth.password=secret,initialSettings.shards=10,zones.enabled=false,shutdownDelaySeconds=1"

func startControlledPods(t *testing.T) *controlledPods {
	if !*slow {
		t.Skip("run by make kubernetes")
	}
	t.Parallel()
	c := &controlledPods{kubelet: newKubelet(t, render(t, smallCluster)), api: startAPIServer(t)}
	roots := x509.NewCertPool()
	c.ca = read(t, filepath.Join(filepath.Dir(c.api.kubeconfig), "apiserver.crt"))
	roots.AppendCertsFromPEM(c.ca)
	c.client.Transport = &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}
	c.api.kubectl("", "create", "namespace", namespace)
	startProcess(t, "kube-controller-manager", c.api.command("kube-controller-manager", "--secure-port=0",
		"--leader-elect=false", "--controllers=statefulset,garbagecollector,namespace", "--namespace-sync-period=10s",
		"--feature-gates=MaxUnavailableStatefulSet=false"))
	return c
}

// request calls the API server. Polling with kubectl would take more CPU time than the pods.
func (c *controlledPods) request(method, path, body string, into any) {
	group := "/api/v1"
	if strings.HasPrefix(path, "statefulsets") {
		group = "/apis/apps/v1"
	}
	r, err := http.NewRequest(method, c.api.url+group+"/namespaces/"+namespace+"/"+path, strings.NewReader(body))
	must(c.t, err)
	r.Header.Set("Authorization", "Bearer "+c.api.token)
	if method == http.MethodPatch {
		r.Header.Set("Content-Type", "application/merge-patch+json")
	}
	response, err := c.client.Do(r)
	must(c.t, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode >= http.StatusBadRequest {
		c.t.Fatalf("%s %s: %v, %s", method, path, err, text)
	}
	if into != nil {
		must(c.t, json.Unmarshal(text, into))
	}
}

// startPod starts a pod with its image, a token of its service account, and the address of the API server.
func (c *controlledPods) startPod(i int, pod *core.Pod) {
	c.request("GET", "configmaps/"+c.peers.Name, "", &c.peers)
	container := pod.Spec.Containers[0]
	cmd := c.command(c.t.Context(), pod.Name, i, &pod.Spec, container)
	cmd.Env = append(cmd.Env, "KUBERNETES_SERVICE_HOST=127.0.0.1", "KUBERNETES_SERVICE_PORT="+strings.TrimPrefix(c.api.url, "https://127.0.0.1:"))
	if program, ok := c.programs[container.Image]; ok {
		cmd.Path = "/other-release"
		run(c.t, exec.Command("cp", program, cmd.SysProcAttr.Chroot+cmd.Path))
	}
	if slices.ContainsFunc(container.VolumeMounts, func(m core.VolumeMount) bool { return m.MountPath == accountDir }) {
		var issued struct{ Status struct{ Token string } }
		c.request("POST", "serviceaccounts/"+pod.Spec.ServiceAccountName+"/token",
			fmt.Sprintf(`{"spec": {"boundObjectRef": {"apiVersion": "v1", "kind": "Pod", "name": %q}}}`, pod.Name), &issued)
		dir := cmd.SysProcAttr.Chroot + accountDir
		must(c.t, os.MkdirAll(dir, 0o755))
		for name, text := range map[string]string{"token": issued.Status.Token, "ca.crt": string(c.ca), "namespace": namespace} {
			must(c.t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
		}
	}
	c.running[i] = startProcess(c.t, pod.Name, cmd)
}

// syncPod takes the next step of scheduler and kubelet for a pod.
func (c *controlledPods) syncPod(pod *core.Pod) {
	i, err := strconv.Atoi(pod.Labels[apps.PodIndexLabel])
	must(c.t, err)
	switch path := "pods/" + pod.Name; {
	case pod.Spec.NodeName == "" && c.unschedulable[i]:
	case pod.Spec.NodeName == "":
		c.request("POST", path+"/binding", fmt.Sprintf(`{"metadata": {"name": %q}, "target": {"name": "host"}}`, pod.Name), nil)
		c.startPod(i, pod)
	case c.running[i].exited():
		c.request("DELETE", path+"?gracePeriodSeconds=0", "", nil)
		c.ready[i], c.terminating[i] = false, false
	case pod.DeletionTimestamp != nil && !c.terminating[i]:
		c.terminating[i] = true
		must(c.t, c.running[i].cmd.Process.Signal(syscall.SIGTERM))
	case c.ready[i] != (c.probe(i, pod.Spec.Containers[0].ReadinessProbe) == nil):
		c.ready[i] = !c.ready[i]
		condition := core.PodCondition{Type: core.PodReady, Status: core.ConditionFalse, LastTransitionTime: meta.Now()}
		if c.ready[i] {
			condition.Status = core.ConditionTrue
		}
		text, err := json.Marshal(condition)
		must(c.t, err)
		c.request("PATCH", path+"/status", `{"status": {"phase": "Running", "conditions": [`+string(text)+`]}}`, nil)
	}
}

// until runs the pods until done returns true.
func (c *controlledPods) until(what string, done func() bool) {
	c.t.Helper()
	poll := time.Tick(250 * time.Millisecond) // spares the API server
	eventually(c.t, what, func() error {
		<-poll
		var pods core.PodList
		c.request("GET", "pods", "", &pods)
		for i := range pods.Items {
			c.syncPod(&pods.Items[i])
		}
		if !done() {
			return fmt.Errorf("ready: %v, terminating: %v", c.ready, c.terminating)
		}
		return nil
	})
}

// awaitRollout waits until the StatefulSet has only current pods, of which so many are ready.
func (c *controlledPods) awaitRollout(ready int32) {
	c.t.Helper()
	c.until("the rollout", func() bool {
		var set apps.StatefulSet
		c.request("GET", "statefulsets/"+c.nodes.Name, "", &set)
		s := set.Status
		return s.ObservedGeneration == set.Generation && s.ReadyReplicas == ready &&
			s.Replicas == *set.Spec.Replicas && s.UpdatedReplicas == s.Replicas
	})
}

// loseHost kills a pod of three, and leaves its successor Pending.
func (c *controlledPods) loseHost(i int) {
	c.unschedulable[i] = true
	c.kill(i)
	c.awaitRollout(2)
}

func (c *controlledPods) holdsQuorum(p *process) bool {
	return !p.exited() && strings.Contains(string(read(c.t, p.log)), "shutdown is postponed")
}

// wantRunningUntil runs the pods until pod i logs a text, and fails if it stops before.
func (c *controlledPods) wantRunningUntil(i int, text string) {
	c.t.Helper()
	p := c.running[i]
	c.until(text, func() bool { return p.exited() || strings.Contains(string(read(c.t, p.log)), text) })
	if p.exited() {
		c.t.Fatalf("pod %d has stopped although a quorum depends on it", i)
	}
}

// awaitSuccessor runs the pods until pod i has been replaced. The controller does not see it ready yet.
func (c *controlledPods) awaitSuccessor(i int) {
	c.t.Helper()
	outdated := c.running[i]
	c.until("a new pod", func() bool { return c.running[i] != outdated })
}

func (c *controlledPods) awaitNoPods() {
	c.t.Helper()
	c.until("all pods to stop", func() bool {
		var pods core.PodList
		c.request("GET", "pods", "", &pods)
		return len(pods.Items) == 0
	})
}

func (c *controlledPods) shareShard(a, b int) bool {
	type replica struct{ Node int }
	type shard struct{ Replicas []replica }
	var s struct{ Shards []shard }
	must(c.t, json.Unmarshal([]byte(c.exec(0, "status", "--json")), &s))
	return slices.ContainsFunc(s.Shards, func(s shard) bool {
		return slices.Contains(s.Replicas, replica{a}) && slices.Contains(s.Replicas, replica{b})
	})
}

// TestControllerFirstUpdate starts from the chart and the program of 0.4.0, whose pods do not wait for a quorum.
func TestControllerFirstUpdate(t *testing.T) {
	c, earlier := startControlledPods(t), t.TempDir()
	run(t, exec.Command("sh", "-ec", `git -C "$0" archive ec684568 | tar -xC "$1"
		CGO_ENABLED=0 go -C "$1" build -trimpath -buildvcs=false -o program ./cmd/katakv`, root, earlier))
	c.programs = map[string]string{"katakv:earlier": earlier + "/program"}
	c.api.helm("install", "db", earlier+"/deploy/helm/katakv", smallCluster, "--set=image.tag=earlier")
	c.awaitRollout(3)
	c.loseHost(0)
	upgrade := []string{"upgrade", "db", chart, "--reuse-values", "--set=image.tag=next"}
	must(t, c.api.refuses("a pod is not ready", "helm", upgrade...))
	c.unschedulable[0] = false
	c.awaitRollout(3)

	// A host fails after the check. Once pod 2 is ready, the controller deletes pod 1.
	c.api.helm(upgrade...)
	c.awaitSuccessor(2)
	c.unschedulable[0] = true
	c.kill(0)
	c.exec(2, "put", "key", "stored")
	c.until("pod 2 to catch up", func() bool {
		return c.ready[2] || contains(fmt.Sprint(c.probe(2, c.container().ReadinessProbe)), "the update is paused") == nil
	})
	if c.ready[2] {
		t.Fatal("the update proceeds to pod 1 while pod 0 is down")
	}
	c.unschedulable[0] = false
	c.awaitRollout(3)
	must(t, contains(c.exec(0, "get", "key"), "stored"))
}

func TestControllerUpdateKeepsQuorum(t *testing.T) {
	c := startControlledPods(t)
	c.api.helm("install", "db", chart, smallCluster)
	c.awaitRollout(3)
	c.api.helm("upgrade", "db", chart, smallCluster, "--set=image.tag=next")
	c.awaitSuccessor(2)
	c.awaitReady(2)
	c.unschedulable[0] = true
	c.kill(0)
	c.wantRunningUntil(1, "shutdown is postponed")
	c.exec(2, "put", "key", "paused")

	c.api.helm("rollback", "db", "1") // deletes pod 2 as well
	for i := 1; i <= 2; i++ {
		c.wantRunningUntil(i, "they take turns")
		c.wantRunningUntil(i, "shutdown is postponed")
	}
	c.awaitReady(1, 2) // the Service has no other pods
	c.exec(1, "put", "key", "rolled back")

	a, b := c.running[1], c.running[2]
	c.unschedulable[0] = false
	c.until("a pod to stop", func() bool { return a.exited() || b.exited() })
	must(t, contains(c.exec(0, "get", "key"), "rolled back")) // no successor is started meanwhile
	if a.exited() && b.exited() {
		t.Fatal("both pods have stopped at once")
	}
	c.awaitRollout(3)

	c.api.helm("uninstall", "db")
	c.awaitNoPods()
}

// TestControllerTeardown removes a cluster in which a quorum depends on each running pod.
func TestControllerTeardown(t *testing.T) {
	c := startControlledPods(t)
	c.api.helm("install", "db", chart, smallCluster)
	c.awaitRollout(3)
	c.loseHost(0)
	for _, command := range []string{
		"kubectl scale statefulset/db-katakv --replicas=0",
		"helm uninstall db",
		"kubectl delete statefulset/db-katakv --wait=false",
		"kubectl delete statefulset/db-katakv --wait=false --cascade=foreground", // as Argo CD does
		"kubectl delete --wait=false namespace/" + namespace,
	} {
		c.api.helm("upgrade", "--install", "db", chart, smallCluster)
		c.awaitRollout(2)
		words, start := strings.Fields(command), time.Now()
		run(t, c.api.command(words[0], words[1:]...))
		c.awaitNoPods()
		t.Logf("%s: the pods stopped in %v", command, time.Since(start).Round(time.Second))
		if words[1] == "delete" {
			c.api.kubectl("", "wait", "--for=delete", "statefulset/db-katakv", "--timeout="+patience.String())
		}
	}
}

func TestControllerRollbackKeepsQuorum(t *testing.T) {
	c := startControlledPods(t)
	c.api.helm("install", "db", chart, smallCluster)
	c.awaitRollout(3)
	c.api.helm("upgrade", "db", chart, smallCluster, "--set=replicas=5")
	c.awaitRollout(5)
	c.settled(5)
	if !c.shareShard(4, 5) {
		t.Fatal("the added nodes share no shard, so no quorum is at risk")
	}

	c.api.helm("rollback", "db", "1")
	a, b := c.running[3], c.running[4]
	c.until("the deletion of two pods", func() bool {
		return a.exited() && (b.exited() || c.holdsQuorum(b)) || b.exited() && c.holdsQuorum(a)
	})
	if a.exited() && b.exited() {
		t.Fatal("the rollback has stopped two replicas of a shard at once")
	}
	writeToAllShards := func() {
		for i := range 24 {
			c.exec(0, "put", fmt.Sprint("key", i), "stored")
		}
	}
	writeToAllShards()
	c.exec(0, "set", "dead-after=30s")
	c.awaitRollout(3)
	writeToAllShards()
}
