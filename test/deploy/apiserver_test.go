package deploy

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/testbed/require"
)

var slow = flag.Bool("kubernetes", false, "also run the slow tests of the chart, some of which need kube-apiserver")

// apiServer is a kube-apiserver with its etcd on loopback. It starts without controllers and nodes.
type apiServer struct {
	t          *testing.T
	kubeconfig string
	url, token string
}

func startAPIServer(t *testing.T) *apiServer {
	dir, token, port := t.TempDir(), rand.Text(), require.FreePort(t)
	write := func(name, text string) string {
		must(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
		return filepath.Join(dir, name)
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must(t, err)
	der, err := x509.MarshalECPrivateKey(key)
	must(t, err)
	keyFile := write("accounts.key", string(pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: der})))
	etcd, peer := "http://127.0.0.1:"+require.FreePort(t), "http://127.0.0.1:"+require.FreePort(t)
	startProcess(t, "etcd", kubernetesTool(t, "etcd", "--data-dir="+dir+"/etcd", "--listen-client-urls="+etcd, "--advertise-client-urls="+etcd,
		"--listen-peer-urls="+peer, "--initial-advertise-peer-urls="+peer, "--initial-cluster=default="+peer))
	startProcess(t, "kube-apiserver", kubernetesTool(t, "kube-apiserver", "--etcd-servers="+etcd, "--cert-dir="+dir,
		"--bind-address=127.0.0.1", "--advertise-address=127.0.0.1", "--secure-port="+port, "--endpoint-reconciler-type=none",
		"--service-cluster-ip-range=10.0.0.0/24", "--authorization-mode=RBAC", "--token-auth-file="+write("tokens", token+",test,1,system:masters"),
		"--feature-gates=PodTopologyLabelsAdmission=true", // the default from Kubernetes 1.35
		"--service-account-issuer=https://127.0.0.1:"+port, "--service-account-key-file="+keyFile, "--service-account-signing-key-file="+keyFile))
	s := &apiServer{t, write("kubeconfig", fmt.Sprintf(`
apiVersion: v1
kind: Config
current-context: test
contexts: [{name: test, context: {cluster: test, user: test, namespace: %s}}]
clusters: [{name: test, cluster: {server: "https://127.0.0.1:%s", certificate-authority: apiserver.crt}}]
users: [{name: test, user: {token: %q}}]`, namespace, port, token)), "https://127.0.0.1:" + port, token}
	eventually(t, "the API server", func() error { return s.command("kubectl", "get", "--raw=/readyz").Run() })
	return s
}

func (s *apiServer) command(tool string, args ...string) *exec.Cmd {
	return kubernetesTool(s.t, tool, append(args, "--kubeconfig="+s.kubeconfig)...)
}

func (s *apiServer) helm(args ...string) string {
	s.t.Helper()
	return run(s.t, s.command("helm", args...))
}

// kubectl fails on warnings too, such as those of Pod Security admission.
func (s *apiServer) kubectl(input string, args ...string) string {
	s.t.Helper()
	cmd := s.command("kubectl", append(args, "--warnings-as-errors")...)
	cmd.Stdin = strings.NewReader(input)
	return run(s.t, cmd)
}

// refuses returns nil if a command fails with a reason.
func (s *apiServer) refuses(reason, tool string, args ...string) error {
	out, err := s.command(tool, args...).CombinedOutput()
	if err == nil || !strings.Contains(string(out), reason) {
		return fmt.Errorf("%s %q: got %s, want a failure with %q", tool, args, out, reason)
	}
	return nil
}

func TestAPIServerScaleDownPolicy(t *testing.T) {
	if !*slow {
		t.Skip("run by make kubernetes")
	}
	const undrained, set, peers = "needs drained nodes", "statefulset/db-katakv", "configmap/db-katakv"
	s := startAPIServer(t)
	s.helm("install", "db", chart, "--create-namespace")
	s.helm("upgrade", "db", chart, "--set=scaleDownPolicy=true")
	eventually(t, "the policy", func() error { return s.refuses(undrained, "kubectl", "scale", set, "--replicas=2", "--dry-run=server") })
	s.kubectl("", "scale", set, "--replicas=0", "--dry-run=server")

	// No pod becomes ready here, so the scale-up times out.
	must(t, s.refuses(undrained, "helm", "upgrade", "db", chart, "--set=scaleDownPolicy=true,replicas=5", "--atomic", "--timeout=1s"))
	must(t, s.refuses(undrained, "helm", "rollback", "db", "1")) // to a revision without the policy
	rendered := filepath.Join(t.TempDir(), "rendered.yaml")      // as Argo CD deploys
	must(t, os.WriteFile(rendered, []byte(s.helm("template", "db", chart, "--set=auth.existingSecret=db-katakv")), 0o600))
	must(t, s.refuses(undrained, "kubectl", "apply", "-f", rendered, "--dry-run=server"))
	if got := s.kubectl("", "get", set, peers, "-o=jsonpath={.items[0].spec.replicas} {.items[1].data}"); !strings.HasPrefix(got, "5 ") || !strings.Contains(got, "db-katakv-4") {
		t.Fatalf("replicas and peers have changed: %s", got)
	}

	s.kubectl("", "annotate", set, peers, "katakv/drained-to=4")
	s.helm("upgrade", "db", chart, "--set=scaleDownPolicy=true,replicas=4")
	must(t, s.refuses("undoing this scale-up", "helm", "upgrade", "db", chart, "--set=scaleDownPolicy=true,replicas=5"))
	s.kubectl("", "annotate", set, peers, "katakv/drained-to-")
	s.helm("upgrade", "db", chart, "--set=scaleDownPolicy=true,replicas=5")
	s.helm("uninstall", "db")
}

func TestAPIServer(t *testing.T) {
	if !*slow {
		t.Skip("run by make kubernetes")
	}
	s := startAPIServer(t)
	s.kubectl("", "create", "namespace", namespace)
	s.kubectl("", "label", "namespace", namespace, "pod-security.kubernetes.io/enforce=restricted", "pod-security.kubernetes.io/warn=restricted")
	earlier := run(t, exec.Command("git", "show", "e2608343:deploy/container/kubernetes.yaml")) // the last release without a chart
	s.kubectl(earlier, "apply", "--server-side", "-f-")
	s.kubectl("", "apply", "--server-side", "-f", root+"/deploy/container/kubernetes.yaml")
	s.kubectl(s.helm("template", strings.Repeat("x", 45), chart, allValues, "--set=serviceMonitor.enabled=false"), "apply", "--server-side", "-f-")

	// Generated secrets survive an upgrade, and the password also a reinstallation.
	secret := func(name string) string { return s.kubectl("", "get", "secret", name, "-o=jsonpath={.data}") }
	s.helm("install", "db", chart, "--set=tls.enabled=true")
	password, certificate := secret("db-katakv"), secret("db-katakv-tls")
	s.helm("upgrade", "db", chart, "--reuse-values", "--set=replicas=5,sentinel.enabled=true")
	if secret("db-katakv") != password || secret("db-katakv-tls") != certificate {
		t.Error("an upgrade has replaced a secret")
	}
	if out, err := s.command("helm", "upgrade", "db", chart, "--set=replicas=3").CombinedOutput(); err == nil || !strings.Contains(string(out), "one node at a time") {
		t.Errorf("removing two nodes at once: got %v, %s", err, out)
	}
	s.helm("upgrade", "db", chart, "--reuse-values", "--set=replicas=4")
	s.helm("uninstall", "db")
	s.helm("install", "db", chart)
	if secret("db-katakv") != password {
		t.Error("a reinstallation has replaced the password")
	}

	// A pod with all options is admitted, and gets the zone of the host to which it is bound.
	spec, err := json.Marshal(render(t, allValues, "--set=extraVolumes[1].name=data").nodes.Spec.Template.Spec)
	must(t, err)
	s.kubectl(`{"apiVersion": "v1", "kind": "Node", "metadata": {"name": "host", "labels": {"topology.kubernetes.io/zone": "north"}}}`, "create", "-f-")
	s.kubectl(`{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "pod"}, "spec": `+string(spec)+`}`, "create", "-f-")
	s.kubectl(`{"apiVersion": "v1", "kind": "Binding", "metadata": {"name": "pod"}, "target": {"kind": "Node", "name": "host"}}`,
		"create", "--raw=/api/v1/namespaces/"+namespace+"/pods/pod/binding", "-f-")
	if got := s.kubectl("", "get", "pod", "pod", "--show-labels"); !strings.Contains(got, "topology.kubernetes.io/zone=north") {
		t.Errorf("the pod has no zone: %s", got)
	}
}
