package deploy

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	core "k8s.io/api/core/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// discovery returns what Helm needs of an API server to look up and map the chart's objects, by path.
func discovery() map[string]any {
	paths := map[string]any{
		"/version": map[string]string{"major": "1", "minor": "35", "gitVersion": "v1.35.0"},
		"/api":     meta.APIVersions{Versions: []string{"v1"}},
	}
	var groups meta.APIGroupList
	for version, kinds := range map[string]string{
		"v1": "Secret ConfigMap Service ServiceAccount Pod", "apps/v1": "StatefulSet", "batch/v1": "Job",
		"policy/v1": "PodDisruptionBudget", "networking.k8s.io/v1": "NetworkPolicy",
		"rbac.authorization.k8s.io/v1": "Role RoleBinding",
	} {
		list := meta.APIResourceList{GroupVersion: version}
		for kind := range strings.FieldsSeq(kinds) {
			resource := meta.APIResource{Name: strings.ToLower(kind) + "s", Kind: kind, Namespaced: true}
			list.APIResources = append(list.APIResources, resource)
		}
		group, _, isNamed := strings.Cut(version, "/")
		if !isNamed {
			paths["/api/v1"] = list
			continue
		}
		only := meta.GroupVersionForDiscovery{GroupVersion: version, Version: "v1"}
		groups.Groups = append(groups.Groups, meta.APIGroup{Name: group, Versions: []meta.GroupVersionForDiscovery{only}, PreferredVersion: only})
		paths["/apis/"+version] = list
	}
	paths["/apis"] = groups
	return paths
}

// connectedTo starts an API server with objects, by paths such as "secrets/db-katakv". It returns the arguments with
// which Helm renders as it would for an installation there.
func connectedTo(t *testing.T, objects map[string]any) []string {
	t.Helper()
	paths := discovery()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		object := objects[filepath.Base(filepath.Dir(r.URL.Path))+"/"+filepath.Base(r.URL.Path)]
		switch {
		case paths[r.URL.Path] != nil:
			_ = json.NewEncoder(w).Encode(paths[r.URL.Path])
		case strings.HasSuffix(r.URL.Path, "/secrets"):
			_, _ = fmt.Fprint(w, `{"apiVersion": "v1", "kind": "SecretList", "items": []}`)
		case object != nil:
			_ = json.NewEncoder(w).Encode(object)
		default:
			http.NotFound(w, r)
		}
	}))
	t.Cleanup(server.Close)
	config := filepath.Join(t.TempDir(), "config")
	must(t, os.WriteFile(config, fmt.Appendf(nil, `{"current-context": "a", "contexts": [{"name": "a", "context": {"cluster": "a"}}],
		"clusters": [{"name": "a", "cluster": {"server": %q}}]}`, server.URL), 0o600))
	return []string{"--dry-run=server", "--disable-openapi-validation", "--take-ownership", "--kubeconfig", config}
}

func TestChartNeverReplacesGeneratedSecrets(t *testing.T) {
	for values, want := range map[string]string{
		"auth.enabled=true":                "auth.existingSecret",
		"auth.password=a,tls.enabled=true": "tls.existingSecret",
	} {
		out, err := kubernetesTool(t, "helm", "template", chart, "--set", values).CombinedOutput()
		if err == nil || !strings.Contains(string(out), want) {
			t.Errorf("%s without an API server: got %v, %.300s, want %q", values, err, out, want)
		}
	}
	first, live := renderWith(t, append(connectedTo(t, nil), "--set=tls.enabled=true")...), map[string]any{}
	for name, secret := range first.secrets {
		live["secrets/"+name] = secret
	}
	second := renderWith(t, append(connectedTo(t, live), "--set=tls.enabled=true")...)
	if len(first.secrets) != 2 || fmt.Sprint(second.secrets) != fmt.Sprint(first.secrets) {
		t.Errorf("an upgrade changes the secrets from %v to %v", first.secrets, second.secrets)
	}
}

func TestChartLimitsTheLevelBeforeTheRollout(t *testing.T) {
	const values = "--set=auth.password=a,clusterSettings.max-feature-level=16,image.tag="
	installed := renderWith(t, values+"1")
	running := map[string]any{"configmaps/db-katakv": installed.peers, "statefulsets/db-katakv": installed.nodes}
	for name, test := range map[string]struct {
		args []string
		want bool
	}{
		"Argo CD":        {[]string{values + "2"}, true},
		"a new image":    {append(connectedTo(t, running), values+"2"), true},
		"the same image": {append(connectedTo(t, running), values+"1"), false},
		"a recovery":     {append(connectedTo(t, map[string]any{"configmaps/db-katakv": installed.peers}), values+"2"), false},
		"no limit":       {[]string{values + "2,clusterSettings.max-feature-level=0"}, false},
	} {
		job := renderWith(t, test.args...).levelJob
		limits := func(c core.Container) bool { return slices.Contains(c.Args, "max-feature-level=16") }
		got := job.Annotations["helm.sh/hook"] == "pre-upgrade" && slices.ContainsFunc(job.Spec.Template.Spec.Containers, limits)
		if got != test.want {
			t.Errorf("%s: the limit is set before the rollout: %v, want %v", name, got, test.want)
		}
	}
}

func TestChartKeepsFractions(t *testing.T) {
	args := render(t, `--set-json=clusterSettings={"bf-error-rate": 0.001}`).job.Spec.Template.Spec.Containers[0].Args
	if !slices.Contains(args, "bf-error-rate=0.001") {
		t.Errorf("got %q", args)
	}
}

func TestChartAdmitsAllClientsForAMigration(t *testing.T) {
	const value = "networkPolicy.allowExternal=true"
	if !strings.Contains(string(read(t, root+"/docs/guides/kubernetes-migration.md")), value) {
		t.Errorf("the guide does not set %s", value)
	}
	rules := render(t, "--set="+value).policy.Spec.Ingress
	if len(rules[0].From) != 1 || len(rules[1].From) != 0 || len(rules[1].Ports) != 3 {
		t.Errorf("got %v, want the peer port for nodes, and the client ports for all", rules)
	}
}

func TestChartLeavesUserIDsToOpenShift(t *testing.T) {
	r := render(t, "--set=podSecurityContext.runAsUser=null,podSecurityContext.runAsGroup=null,podSecurityContext.fsGroup=null")
	for _, c := range []*core.PodSecurityContext{r.nodes.Spec.Template.Spec.SecurityContext, r.test.Spec.SecurityContext} {
		if c.RunAsUser != nil || c.RunAsGroup != nil || c.FSGroup != nil || !*c.RunAsNonRoot {
			t.Errorf("got %v", c)
		}
	}
}
