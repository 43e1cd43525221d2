package deploy

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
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
	roots.AppendCertsFromPEM(read(t, filepath.Join(filepath.Dir(c.api.kubeconfig), "apiserver.crt")))
	c.client.Transport = &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}
	c.api.kubectl("", "create", "namespace", namespace)
	startProcess(t, "kube-controller-manager", c.api.command("kube-controller-manager", "--secure-port=0",
		"--leader-elect=false", "--controllers=statefulset,garbagecollector",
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

// syncPod takes the next step of scheduler and kubelet for a pod.
func (c *controlledPods) syncPod(pod *core.Pod) {
	i, err := strconv.Atoi(pod.Labels[apps.PodIndexLabel])
	must(c.t, err)
	switch path := "pods/" + pod.Name; {
	case pod.Spec.NodeName == "" && c.unschedulable[i]:
	case pod.Spec.NodeName == "":
		c.request("POST", path+"/binding", fmt.Sprintf(`{"metadata": {"name": %q}, "target": {"name": "host"}}`, pod.Name), nil)
		c.request("GET", "configmaps/"+c.peers.Name, "", &c.peers)
		c.running[i] = startProcess(c.t, pod.Name, c.command(c.t.Context(), pod.Name, i, &pod.Spec, pod.Spec.Containers[0]))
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

func (c *controlledPods) shareShard(a, b int) bool {
	type replica struct{ Node int }
	type shard struct{ Replicas []replica }
	var s struct{ Shards []shard }
	must(c.t, json.Unmarshal([]byte(c.exec(0, "status", "--json")), &s))
	return slices.ContainsFunc(s.Shards, func(s shard) bool {
		return slices.Contains(s.Replicas, replica{a}) && slices.Contains(s.Replicas, replica{b})
	})
}

func TestControllerUpdateKeepsQuorum(t *testing.T) {
	c := startControlledPods(t)
	earlier := t.TempDir() // the chart 0.4.0
	run(t, exec.Command("sh", "-c", `git -C "$0" archive ec684568:deploy/helm/katakv | tar -xC "$1"`, root, earlier))
	c.api.helm("install", "db", earlier, smallCluster)
	c.awaitRollout(3)
	c.loseHost(0)
	must(t, c.api.refuses("a pod is not ready", "helm", "upgrade", "db", chart, "--reuse-values"))
	c.unschedulable[0] = false
	c.awaitRollout(3)
	c.api.helm("upgrade", "db", chart, "--reuse-values")
	c.awaitRollout(3)

	c.loseHost(0)
	outdated := c.running[2]
	c.api.helm("upgrade", "db", chart, smallCluster, "--set=image.tag=next")
	c.until("the deletion of pod 2", func() bool { return outdated.exited() || c.holdsQuorum(outdated) })
	if outdated.exited() {
		t.Fatal("the update has stopped pod 2 while pod 0 is Pending")
	}
	c.exec(1, "put", "key", "stored")
	c.unschedulable[0] = false
	c.awaitRollout(3)
	must(t, contains(c.exec(0, "get", "key"), "stored"))

	c.api.helm("uninstall", "db")
	c.until("all pods to stop", func() bool { return c.running[0].exited() && c.running[1].exited() && c.running[2].exited() })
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
