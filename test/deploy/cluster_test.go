package deploy

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	core "k8s.io/api/core/v1"

	"github.com/katakv/katakv/internal/testbed/manual"
	"github.com/katakv/katakv/internal/testbed/require"
)

var (
	kube     = flag.String("kube", "", "the program that controls the Kubernetes cluster; set by make kubernetes")
	releases = flag.String("releases", "", "the directory with the sources of earlier releases, by version")
)

const (
	// patience bounds every command and every wait, on a machine that may be overloaded.
	patience = 8 * time.Minute
	// pollInterval spares the CPU, since each poll starts kubectl.
	pollInterval = time.Second

	guide = "kubernetes.md"
	// smallValues let several releases share the hosts. The script kubernetes loads the image.
	smallValues = "--set image.repository=localhost/katakv,image.tag=current,resources.requests.cpu=10m,shards=3,shutdownDelaySeconds=2"
)

// namespaceShell runs shell commands in a namespace of its own, which enforces the restricted Pod Security Standard.
type namespaceShell struct {
	t         *testing.T
	name, dir string
	// hosts run the nodes. The spare host is cordoned, and runs the pod clients.
	hosts     []string
	spareHost string
}

func newNamespace(t *testing.T, hosts []string) *namespaceShell {
	n := &namespaceShell{
		t: t, name: strings.ToLower(filepath.Base(t.Name()) + "-" + rand.Text()[:4]), dir: t.TempDir(),
		hosts: hosts[:3], spareHost: hosts[3],
	}
	deploy, err := filepath.Abs(root + "/deploy")
	must(t, err)
	must(t, os.Symlink(deploy, filepath.Join(n.dir, "deploy")))
	n.write("kubeconfig", run(t, exec.Command("kubectl", "config", "view", "--minify", "--flatten")))
	n.sh(`kubectl config set-context --current --namespace %[1]s
		kubectl create namespace %[1]s
		kubectl label namespace %[1]s pod-security.kubernetes.io/enforce=restricted`, n.name)
	t.Cleanup(func() {
		if t.Failed() {
			out, _ := n.try(`kubectl get pods,pvc -o wide; kubectl get events --field-selector type=Warning | tail
				for pod in $(kubectl get pods -o name); do echo "$pod"; kubectl logs --all-containers --tail=25 "$pod" || true; done`)
			t.Log(out)
		}
		n.sh("kubectl delete namespace %s --wait=false --ignore-not-found", n.name)
	})
	n.eventually("kubectl get serviceaccount default", "default")
	n.startTool("clients", n.spareHost, nil, "awsmock")
	return n
}

func (n *namespaceShell) write(name, text string) {
	must(n.t, os.WriteFile(filepath.Join(n.dir, name), []byte(text), 0o600))
}

func (n *namespaceShell) command(ctx context.Context, script string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "bash", "-euo", "pipefail", "-c", script)
	cmd.Dir, cmd.WaitDelay = n.dir, time.Second
	cmd.Env = append(os.Environ(), "KUBECONFIG="+filepath.Join(n.dir, "kubeconfig"))
	return cmd
}

// try runs a script, and returns all its output.
func (n *namespaceShell) try(script string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience) // also runs in cleanups
	defer cancel()
	out, err := n.command(ctx, script).CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

// sh runs a script that must succeed.
func (n *namespaceShell) sh(format string, args ...any) string {
	n.t.Helper()
	script := fmt.Sprintf(format, args...)
	out, err := n.try(script)
	if err != nil {
		n.t.Fatalf("%s: %v\n%s", script, err, out)
	}
	return out
}

// want runs a script that must succeed and print a text.
func (n *namespaceShell) want(script, text string) {
	n.t.Helper()
	must(n.t, contains(n.sh("%s", script), text))
}

// refuses runs a script that must fail with a reason.
func (n *namespaceShell) refuses(script, reason string) {
	n.t.Helper()
	out, err := n.try(script)
	if err == nil || !strings.Contains(out, reason) {
		n.t.Fatalf("%s: got %v, %s, want a failure with %q", script, err, out, reason)
	}
}

// eventually repeats a script until it prints a text.
func (n *namespaceShell) eventually(script, text string) {
	n.t.Helper()
	n.until(func() error {
		out, _ := n.try(script)
		return contains(out, text)
	})
}

func (n *namespaceShell) until(check func() error) {
	n.t.Helper()
	poll := time.Tick(pollInterval)
	require.Eventually(n.t, patience, func() error {
		err := check()
		if err != nil {
			<-poll
		}
		return err
	})
}

func contains(text, part string) error {
	if !strings.Contains(text, part) {
		return fmt.Errorf("got %s, want %q", text, part)
	}
	return nil
}

// step logs what happens next, with the time.
func (n *namespaceShell) step(what string) {
	n.t.Helper()
	n.t.Log(time.Now().Format(time.TimeOnly), what)
}

// block returns the only code block of a guide that contains marker. replacements are pairs of old and new text.
func (n *namespaceShell) block(page, marker string, replacements ...string) string {
	n.t.Helper()
	blocks, err := manual.Read(root + "/docs/guides/" + page)
	must(n.t, err)
	var found []string
	for _, b := range blocks {
		if strings.Contains(b.Code, marker) {
			found = append(found, b.Code)
		}
	}
	if len(found) != 1 {
		n.t.Fatalf("%s has %d blocks with %q, want one", page, len(found), marker)
	}
	return strings.NewReplacer(append(replacements, "REGISTRY", "localhost", "TAG", "current")...).Replace(found[0])
}

// follow runs a code block of the Kubernetes guide.
func (n *namespaceShell) follow(marker string, replacements ...string) string {
	n.t.Helper()
	n.step("guide: " + marker)
	return n.sh("%s", n.block(guide, marker, replacements...))
}

func (n *namespaceShell) install(values string) {
	n.t.Helper()
	n.step("install " + values)
	n.sh("helm install katakv deploy/helm/katakv --wait %s %s", smallValues, values)
}

// upgrade is the start of the command that changes values.
const upgrade = "helm upgrade katakv deploy/helm/katakv --reuse-values --set "

// set changes values, and waits for the rollout.
func (n *namespaceShell) set(values string) string {
	n.t.Helper()
	n.step("set " + values)
	return n.sh("%s'%s' --wait", upgrade, values)
}

// startTool starts a pod of the image with the tools on a host, even a cordoned one.
func (n *namespaceShell) startTool(name, host string, affinity *core.Affinity, command ...string) {
	pod := core.Pod{Spec: core.PodSpec{
		NodeName: host, Affinity: affinity, TerminationGracePeriodSeconds: new(int64(1)),
		SecurityContext: &core.PodSecurityContext{
			RunAsNonRoot: new(true), RunAsUser: new(int64(1001)), SeccompProfile: &core.SeccompProfile{Type: core.SeccompProfileTypeRuntimeDefault},
		},
		Containers: []core.Container{{
			Name: name, Image: "localhost/tools:test", Command: command,
			SecurityContext: &core.SecurityContext{AllowPrivilegeEscalation: new(false), Capabilities: &core.Capabilities{Drop: []core.Capability{"ALL"}}},
		}},
	}}
	pod.APIVersion, pod.Kind, pod.Name = "v1", "Pod", name
	text, err := json.Marshal(pod)
	must(n.t, err)
	n.write("pod.json", string(text))
	n.sh("kubectl create -f pod.json; kubectl wait pod/%s --for=condition=Ready --timeout=%v", name, patience)
}

// field returns a field of an object, by its JSONPath.
func (n *namespaceShell) field(object, path string) string {
	n.t.Helper()
	return n.sh("kubectl get %s -o 'jsonpath={%s}'", object, path)
}

func (n *namespaceShell) secret(name, key string) string {
	n.t.Helper()
	return n.sh(`kubectl get secret %s -o 'go-template={{index .data %q | base64decode}}'`, name, key)
}

func (n *namespaceShell) hostOf(pod string) string { return n.field("pod/"+pod, ".spec.nodeName") }

// awaitRollout waits until the StatefulSet katakv has this many pods, all current and ready.
func (n *namespaceShell) awaitRollout(pods int) {
	n.t.Helper()
	n.eventually(`kubectl get pods -l app.kubernetes.io/name=katakv,controller-revision-hash=$(kubectl get statefulset katakv -o jsonpath={.status.updateRevision}) \
		-o 'jsonpath=[{range .items[*]}{.metadata.deletionTimestamp}{.status.conditions[?(@.type=="Ready")].status}{end}]'`,
		"["+strings.Repeat("True", pods)+"]")
	n.sh("kubectl rollout status statefulset/katakv")
}

// settle waits until it is safe to stop a node.
func (n *namespaceShell) settle() {
	n.t.Helper()
	n.sh("kubectl exec katakv-0 -- katakv status --wait --timeout=%v", patience)
}
