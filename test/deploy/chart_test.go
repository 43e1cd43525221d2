package deploy

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	operator "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1"
	apps "k8s.io/api/apps/v1"
	batch "k8s.io/api/batch/v1"
	core "k8s.io/api/core/v1"
	networking "k8s.io/api/networking/v1"
	policy "k8s.io/api/policy/v1"
	rbac "k8s.io/api/rbac/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/yaml"

	"github.com/katakv/katakv/internal/testbed/require"
)

const (
	chart     = root + "/deploy/helm/katakv"
	allValues = "--values=testdata/all-values.yaml"
	namespace = "shop"
)

// kubernetesTool returns a command from .bin or PATH. Its environment names no Kubernetes cluster of the user.
func kubernetesTool(t *testing.T, name string, args ...string) *exec.Cmd {
	t.Helper()
	path, err := filepath.Abs(filepath.Join(root, ".bin/kubernetes/bin", name))
	must(t, err)
	if _, err := os.Stat(path); err != nil {
		path = require.Tool(t, name)
	}
	cmd := exec.Command(path, args...)
	cmd.Env = []string{"HOME=" + t.TempDir(), "PATH=" + filepath.Dir(path) + ":" + os.Getenv("PATH")}
	return cmd
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// release has the objects of the rendered chart.
type release struct {
	nodes    apps.StatefulSet
	peers    core.ConfigMap
	budget   policy.PodDisruptionBudget
	policy   networking.NetworkPolicy
	job      batch.Job
	levelJob batch.Job
	cli      apps.Deployment
	test     core.Pod
	monitor  operator.ServiceMonitor
	rules    operator.PrometheusRule
	objects  []meta.PartialObjectMetadata
	services map[string]*core.Service
	secrets  map[string]*core.Secret
}

// render renders the chart as the release "db". A field that Kubernetes does not know is an error.
func render(t *testing.T, args ...string) *release {
	t.Helper()
	return renderWith(t, append([]string{"--set=auth.existingSecret=password"}, args...)...)
}

// renderWith is render without a default for the password.
func renderWith(t *testing.T, args ...string) *release {
	t.Helper()
	text := run(t, kubernetesTool(t, "helm", append([]string{"template", "db", chart, "-n", namespace}, args...)...))
	r := &release{services: map[string]*core.Service{}, secrets: map[string]*core.Secret{}}
	for document := range strings.SplitSeq(text, "\n---\n") {
		var head meta.PartialObjectMetadata
		must(t, yaml.Unmarshal([]byte(document), &head))
		r.objects = append(r.objects, head)
		into := map[string]any{
			"StatefulSet": &r.nodes, "ConfigMap": &r.peers, "PodDisruptionBudget": &r.budget, "NetworkPolicy": &r.policy, "Job": &r.job,
			"ServiceMonitor": &r.monitor, "Service": &core.Service{}, "Secret": &core.Secret{}, "ServiceAccount": &core.ServiceAccount{},
			"Role": &rbac.Role{}, "RoleBinding": &rbac.RoleBinding{}, "Pod": &r.test, "PrometheusRule": &r.rules,
			"Deployment": &r.cli,
		}[head.Kind]
		switch object := into.(type) {
		case nil:
			t.Fatalf("unknown kind in:\n%s", document)
		case *batch.Job:
			if strings.HasSuffix(head.Name, "-level") {
				into = &r.levelJob
			}
		case *core.Service:
			r.services[head.Name] = object
		case *core.Secret:
			r.secrets[head.Name] = object
		}
		must(t, yaml.UnmarshalStrict([]byte(document), into))
	}
	return r
}

func selects(selector, set map[string]string) bool {
	return len(selector) > 0 && labels.SelectorFromSet(selector).Matches(labels.Set(set))
}

func TestChartObjectsFitTogether(t *testing.T) {
	run(t, kubernetesTool(t, "helm", "lint", "--strict", chart, allValues))
	r := render(t, allValues)
	pod, headless := r.nodes.Spec.Template, r.services[r.nodes.Spec.ServiceName]
	ports := slices.Concat(pod.Spec.Containers[0].Ports, pod.Spec.InitContainers[0].Ports)
	selectors := []map[string]string{r.nodes.Spec.Selector.MatchLabels, r.budget.Spec.Selector.MatchLabels, r.policy.Spec.PodSelector.MatchLabels}
	if r.services["shop-redis-master"] == nil {
		t.Error("the alias has no service")
	}
	for name, service := range r.services {
		selectors = append(selectors, service.Spec.Selector)
		if selects(r.monitor.Spec.Selector.MatchLabels, service.Labels) != (service == headless) {
			t.Errorf("service %s: Prometheus must scrape the headless service and no other", name)
		}
		for _, port := range service.Spec.Ports {
			if !slices.ContainsFunc(ports, func(p core.ContainerPort) bool {
				return p.Name == port.TargetPort.StrVal || port.TargetPort.StrVal == "" && p.ContainerPort == port.Port
			}) {
				t.Errorf("service %s: port %s has no target", name, port.Name)
			}
		}
	}
	for _, selector := range selectors {
		if !selects(selector, pod.Labels) || selects(selector, r.job.Spec.Template.Labels) || selects(selector, r.test.Labels) {
			t.Errorf("%v must select the nodes, and neither the job nor the test", selector)
		}
	}
	for _, port := range ports {
		open := slices.ContainsFunc(r.policy.Spec.Ingress[1].Ports, func(p networking.NetworkPolicyPort) bool { return p.Port.IntVal == port.ContainerPort })
		if open == (port.Name == "peer") {
			t.Errorf("port %s is open to clients: %v", port.Name, open)
		}
	}
	for _, name := range []string{"KATAKV_PEERS", "KATAKV_ADVERTISE_PEER"} {
		env := render(t, "--set=replicas=1").nodes.Spec.Template.Spec.Containers[0].Env
		if !slices.ContainsFunc(env, func(v core.EnvVar) bool { return v.Name == name }) {
			t.Errorf("without %s, the image may start a standalone node", name)
		}
	}
	if headless.Spec.ClusterIP != core.ClusterIPNone || !headless.Spec.PublishNotReadyAddresses {
		t.Error("pods have no DNS names before they are ready")
	}
	if job := headless.Labels[r.monitor.Spec.JobLabel]; job != "katakv" {
		t.Errorf("the alert rules do not match the job %q", job)
	}
	if args := r.job.Spec.Template.Spec.Containers[0].Args; !slices.Contains(args, "split-bytes=8000000000") {
		t.Errorf("a large number was mangled: %q", args)
	}
}

func TestChartPodForCommands(t *testing.T) {
	r := render(t, "--set=cli.memory=2Gi,tls.enabled=true,tls.existingSecret=a")
	pod := r.cli.Spec.Template
	if !selects(r.cli.Spec.Selector.MatchLabels, pod.Labels) || selects(r.nodes.Spec.Selector.MatchLabels, pod.Labels) {
		t.Errorf("a pod with the labels %v must belong to the deployment, and must not count as a node", pod.Labels)
	}
	cli := pod.Spec.Containers[0]
	got := fmt.Sprint(cli.Resources.Limits.Memory(), " ", cli.Env[0].Name, " ", cli.Env[1].Name)
	if want := "2Gi KATAKV_PASSWORD_FILE KATAKV_TLS_CA"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestChartSelectsShards(t *testing.T) {
	for _, shards := range []string{"auto", "6"} {
		env := render(t, "--set=shards="+shards).nodes.Spec.Template.Spec.Containers[0].Env
		if want := (core.EnvVar{Name: "KATAKV_INITIAL_SETTINGS", Value: "shards=" + shards}); !slices.Contains(env, want) {
			t.Errorf("got %v, want %v", env, want)
		}
	}
}

func TestChartClusterSecret(t *testing.T) {
	for values, want := range map[string]string{
		"clusterSecret=null": "", // the values of an earlier release
		"clusterSecret.existingSecret=a,clusterSecret.mode=null":   "require",
		"clusterSecret.existingSecret=a,clusterSecret.mode=prefer": "prefer",
	} {
		var mode string
		for _, v := range render(t, "--set="+values).nodes.Spec.Template.Spec.Containers[0].Env {
			if v.Name == "KATAKV_CLUSTER_SECRET_MODE" {
				mode = v.Value
			}
		}
		if mode != want {
			t.Errorf("%s: got mode %q, want %q", values, mode, want)
		}
	}
}

func TestChartImages(t *testing.T) {
	digest := "sha256:" + strings.Repeat("5a", 32)
	for values, want := range map[string]string{
		"image.registry=a.example":                              "a.example/katakv:1 oliver006/redis_exporter:2",
		"image.registry=a.example,global.imageRegistry=b:5000/": "b:5000/katakv:1 b:5000/oliver006/redis_exporter:2",
		"image.repository=a.example/kv,global.imageRegistry=b":  "a.example/kv:1 b/oliver006/redis_exporter:2", // as in 0.8.0
		"image.digest=" + digest:                                "katakv@" + digest + " oliver006/redis_exporter:2",
	} {
		r := render(t, "--set=image.tag=1,metrics.enabled=true,metrics.image.tag=2,"+values)
		pod := r.nodes.Spec.Template.Spec
		if got := pod.Containers[0].Image + " " + pod.InitContainers[0].Image; got != want || r.test.Spec.Containers[0].Image != pod.Containers[0].Image {
			t.Errorf("%s: got %s, and %s for the test, want %s", values, got, r.test.Spec.Containers[0].Image, want)
		}
	}
}

// TestChartForPlatforms checks the values that admission policies ask for, in all objects and pods.
func TestChartForPlatforms(t *testing.T) {
	r := render(t, allValues)
	for _, object := range r.objects {
		if object.Labels["team"] != "shop" || object.Annotations["owner"] != "shop" {
			t.Errorf("%s %s lacks the common labels or annotations", object.Kind, object.Name)
		}
	}
	for _, pod := range []core.PodTemplateSpec{r.nodes.Spec.Template, r.job.Spec.Template, r.cli.Spec.Template, {ObjectMeta: r.test.ObjectMeta, Spec: r.test.Spec}} {
		if got := fmt.Sprint(pod.Spec.ImagePullSecrets); got != "[{mirror} {registry}]" {
			t.Errorf("got the pull secrets %s", got)
		}
		if pod.Labels["team"] != "shop" || pod.Labels["a"] != "b" || pod.Spec.Affinity.NodeAffinity == nil {
			t.Errorf("a pod lacks the common labels, its own or the node affinity: %v, %v", pod.Labels, pod.Spec.Affinity)
		}
	}
	if r.nodes.Spec.Template.Spec.Affinity.PodAntiAffinity == nil {
		t.Error("a node affinity has replaced the anti-affinity")
	}
}

func TestChartWithTheNameOfRedis(t *testing.T) {
	r := render(t, "--set=fullnameOverride=redis")
	selector := r.services["redis"].Spec.Selector
	if !selects(selector, r.nodes.Spec.Template.Labels) || selects(selector, map[string]string{"app.kubernetes.io/name": "redis"}) {
		t.Errorf("%v must select the nodes, and not the pods of Redis", selector)
	}
}

func TestChartPassword(t *testing.T) {
	r := render(t, "--set=auth.existingSecret=redis,auth.existingSecretPasswordKey=key,serviceMonitor.enabled=true")
	if got := r.monitor.Spec.Endpoints[0].BasicAuth.Password; got.Name != "redis" || got.Key != "key" {
		t.Errorf("Prometheus reads the password from %v", got)
	}
	r = render(t, "--set=auth.enabled=false,serviceMonitor.enabled=true,clusterSettings.feed=true")
	volumes := slices.Concat(r.nodes.Spec.Template.Spec.Volumes, r.job.Spec.Template.Spec.Volumes)
	if len(r.secrets) > 0 || len(volumes) > 0 || r.monitor.Spec.Endpoints[0].BasicAuth != nil {
		t.Errorf("without a password, got the secrets %v and the volumes %v", r.secrets, volumes)
	}
}

// TestChartWithEarlierValues renders without the newer defaults, as `helm upgrade --reuse-values` does.
func TestChartWithEarlierValues(t *testing.T) {
	for _, release := range []string{"5c099de9", "7677ccf9"} {
		t.Run(release, func(t *testing.T) { checkChartWithValuesOf(t, release) })
	}
}

func checkChartWithValuesOf(t *testing.T, release string) {
	earlier := filepath.Join(t.TempDir(), "katakv")
	must(t, os.CopyFS(earlier, os.DirFS(chart)))
	values := run(t, exec.Command("git", "show", release+":deploy/helm/katakv/values.yaml"))
	must(t, os.WriteFile(earlier+"/values.yaml", []byte(values), 0o600))
	const options = "--set=auth.password=a,metrics.enabled=true,prometheusRule.enabled=true,serviceMonitor.enabled=true"
	for _, values := range []string{"--set=auth.password=a", options} {
		got, want := run(t, kubernetesTool(t, "helm", "template", earlier, values)), run(t, kubernetesTool(t, "helm", "template", chart, values))
		if got != want {
			t.Errorf("%s: got\n%s\nwant\n%s", values, got, want)
		}
	}
}

func TestChartAlerts(t *testing.T) {
	if !bytes.Equal(read(t, chart+"/alerts.yaml"), read(t, monitoring+"alerts.yaml")) {
		t.Error("run: cp deploy/monitoring/alerts.yaml deploy/helm/katakv")
	}
	rules := render(t, "--set=prometheusRule.enabled=true,fullnameOverride=cache").rules.Spec.Groups[0].Rules
	pending := rules[slices.IndexFunc(rules, func(r operator.Rule) bool { return r.Alert == "KatakvPodPending" })]
	if !strings.Contains(pending.Expr.StrVal, "|cache)-") || !strings.Contains(pending.Annotations["summary"], "{{ $labels.pod }}") {
		t.Errorf("got %+v, want a rule for the pods cache-N, with Prometheus's template", pending)
	}
}

func TestChartRefusals(t *testing.T) {
	for values, want := range map[string]string{
		"nodeSettings.dead-after=1m":              "dead-after",
		"clusterSettings.deadAfter=1m":            "deadAfter",
		"archive.url=/backups":                    "shared volume",
		"storage.size=20GB":                       "size",
		"resources.limits.memory=64Mi":            "at least 128Mi",
		"resources.limits.memory=0.1Gi":           "at least 128Mi",
		"resources.limits.memory=128M":            "at least 128Mi",
		"image.digest=1234":                       "digest",
		"image.registry=a,image.repository=b.c/d": "names a registry",
		"fullnameOverride=Redis":                  "must start with a letter",
		"service.aliases={a.b}":                   "aliases",
		"resources.requests.memory=2Gi":           "resources.requests.memory exceeds",
		"nodeSettings.memory=4GiB":                "nodeSettings.memory exceeds",
		"initialSettings.replicas=5":              "needs at least 5",
		"clusterSettings.replicas=5":              "needs at least 5",
		"nodeSettings.tls-auth-clients=true":      "requires tls.enabled",
		"podAnnotations.port=9090":                "string",
		"shards=auto,initialSettings.shards=3":    "either shards",
		"replicas=0":                              "replicas",
		"tls.enable=true":                         "enable",
		"tls.existingSecret=a":                    "requires tls.enabled",
		"auth.password=a,auth.existingSecret=b":   "not both",
		"archive.url=bucket":                      "url",
		"nodeSettings.peers=a":                    "managed by the chart",
	} {
		out, err := kubernetesTool(t, "helm", "template", chart, "--set=auth.existingSecret=b", "--set", values).CombinedOutput()
		if err == nil || !strings.Contains(string(out), want) {
			t.Errorf("%s: got %v, %.300s, want %q", values, err, out, want)
		}
	}
}

func TestChartManifestIsCurrent(t *testing.T) {
	generate := exec.Command(root + "/deploy/helm/manifest")
	generate.Env = kubernetesTool(t, "helm").Env
	if run(t, generate) != string(read(t, root+"/deploy/container/kubernetes.yaml")) {
		t.Error("run: deploy/helm/manifest > deploy/container/kubernetes.yaml")
	}
}
