package deploy

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"
	core "k8s.io/api/core/v1"
)

// status is the output of `katakv status --json`.
type status struct {
	Cluster  string
	Settings struct{ StrongReads string }
	Nodes    []struct {
		Zone         string
		ID, Replicas int
	}
}

// settled waits until the cluster has this many nodes, each with replicas.
func (k *kubelet) settled(nodes int) (s status) {
	k.t.Helper()
	eventually(k.t, fmt.Sprint(nodes, " nodes with replicas"), func() error {
		k.exec(0, "status", "--wait")
		must(k.t, json.Unmarshal([]byte(k.exec(0, "status", "--json")), &s))
		for _, n := range s.Nodes {
			if len(s.Nodes) != nodes || n.Replicas == 0 {
				return fmt.Errorf("got %+v", s.Nodes)
			}
		}
		return nil
	})
	return s
}

// scale is `helm upgrade --set replicas=N` for a release with default values.
func (k *kubelet) scale(replicas int) {
	next := render(k.t, fmt.Sprint("--set=replicas=", replicas))
	if !reflect.DeepEqual(next.nodes.Spec.Template, k.nodes.Spec.Template) {
		k.t.Error("scaling restarts the pods")
	}
	k.peers = next.peers
}

// remove removes a node. An attempt that timed out may have succeeded, so the result is read from the status.
func (k *kubelet) remove(node string) {
	k.t.Helper()
	eventually(k.t, "the removal of "+node, func() error {
		out, _ := k.command(k.t.Context(), k.podName(0), 0, &k.nodes.Spec.Template.Spec, k.cli(0, "remove", node)).CombinedOutput()
		var s status
		must(k.t, json.Unmarshal([]byte(k.exec(0, "status", "--json")), &s))
		for _, n := range s.Nodes {
			if fmt.Sprint("n", n.ID) == node {
				return fmt.Errorf("still a member: %s", out)
			}
		}
		return nil
	})
}

// rollOut restarts three pods as the StatefulSet controller does.
func (k *kubelet) rollOut() {
	for i := 2; i >= 0; i-- {
		must(k.t, k.running[i].stop(syscall.SIGTERM))
		k.start(i)
		k.awaitReady(i)
	}
}

// wantNoCluster checks that a pod is alive, has logged why it waits, and belongs to no cluster.
func (k *kubelet) wantNoCluster(i int, reason string) {
	k.t.Helper()
	k.awaitLog(i, reason)
	must(k.t, k.probe(i, k.container().LivenessProbe))
	must(k.t, contains(fmt.Sprint(k.probe(i, k.container().ReadinessProbe)), "not part of a cluster"))
}

// TestPodsLifeCycle follows docs/guides/kubernetes.md with the default values.
func TestPodsLifeCycle(t *testing.T) {
	t.Parallel()
	k := newKubelet(t, render(t))
	k.start(0, 1)
	k.wantNoCluster(0, "every peer must answer")
	k.start(2)
	k.awaitReady(0, 1, 2)
	first := k.settled(3)
	if zone := first.Nodes[2].Zone; zone != "zone-2" {
		t.Errorf("got zone %q", zone)
	}
	var keys []string
	check := func(step string, pod int) { // the pod requires the password, and has all earlier writes
		t.Log(step)
		k.exec(pod, "put", step, "stored")
		keys = append(keys, step)
		for _, key := range keys {
			must(t, contains(k.exec(pod, "get", key), "stored"))
		}
		must(t, contains(fmt.Sprint(fetch("http://"+k.address(pod, "http")+"/v1/kv/"+step, nil)), "status 401"))
	}
	check("formed", 0)

	k.kill(0)
	check("killed", 1)
	k.start(0)
	k.awaitReady(0, 1, 2)

	k.rollOut()
	check("restarted", 0)

	// The controller deletes a pod although another one is down.
	k.kill(0)
	must(t, k.running[2].cmd.Process.Signal(syscall.SIGTERM))
	k.awaitLog(2, "shutdown is postponed")
	check("postponed", 1)
	k.start(0)
	k.awaitLog(2, "msg=stopped")
	<-k.running[2].done
	k.start(2)
	k.awaitReady(0, 1, 2)

	k.kill(1, 2)
	k.loseVolume(0)
	k.start(0)
	k.wantNoCluster(0, "every peer must answer")
	k.start(1, 2)
	k.awaitReady(0)
	k.exec(1, "status", "--wait")
	k.settled(3)
	k.exec(1, "dead", "n1") // the steps of earlier releases still succeed
	k.remove("n1")
	check("replaced", 0)

	k.start(3) // kubectl scale
	k.awaitLog(3, "is not listed")
	k.kill(3)
	outdated := k.peers
	k.scale(4)
	k.start(3)
	k.awaitReady(3)
	if now := k.settled(4); now.Cluster != first.Cluster {
		t.Fatalf("cluster %s has become %s", first.Cluster, now.Cluster)
	}
	check("scaled", 3)

	// All founders lose their volumes while the added pod is down.
	k.kill(3)
	k.loseVolume(0, 1, 2)
	k.start(1, 2)
	k.wantNoCluster(1, "every peer must answer")
	k.wantNoCluster(2, "every peer must answer")
	k.start(0)
	k.wantNoCluster(0, "every peer must answer")
	k.kill(0)
	k.peers = outdated
	k.start(0)
	k.wantNoCluster(0, "give all nodes the same list")
}

// TestPodsMaintenance scales down, replaces a volume without an operator, and enables TLS in a running cluster.
func TestPodsMaintenance(t *testing.T) {
	if !*slow {
		t.Skip("run by make kubernetes")
	}
	t.Parallel()
	k := newKubelet(t, render(t, "--set=replicas=4,clusterSettings.dead-after=30s"))
	k.start(0, 1, 2, 3)
	k.runJob()
	k.exec(0, "put", "key", "stored")
	k.exec(0, "backup", "backup-1") // the working directory is writable
	k.exec(0, "drain", "n4", "--wait")
	k.scale(3)
	must(t, k.running[3].stop(syscall.SIGTERM))
	k.remove("n4")

	k.loseVolume(2)
	k.start(2)
	k.awaitReady(2)
	k.kill(1) // the disruption budget allows it now
	must(t, contains(k.exec(2, "get", "key"), "stored"))
	k.start(1)
	k.remove("n3")
	k.settled(3)

	secrets := k.secrets
	for _, mode := range []string{"prefer", "require"} {
		k.release = render(t, "--is-upgrade", "--set=clusterSettings.dead-after=5m,tls.enabled=true,tls.mode="+mode)
		maps.Copy(k.secrets, secrets) // helm upgrade keeps them
		secrets = k.secrets
		k.rollOut()
		k.runJob()
		must(t, contains(k.exec(0, "get", "key"), "stored"))
	}
}

// startAWS starts a mock of STS and S3. It accepts only the credentials that it issues.
func startAWS(t *testing.T) (url string) {
	backend := s3mem.New()
	must(t, backend.CreateBucket("bucket"))
	store := gofakes3.New(backend).Server()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/sts" && r.PostFormValue("WebIdentityToken") == "token for mock" && r.PostFormValue("RoleArn") == "role":
			_, _ = io.WriteString(w, `<AssumeRoleWithWebIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/">
				<AssumeRoleWithWebIdentityResult><Credentials><AccessKeyId>web</AccessKeyId><SecretAccessKey>s</SecretAccessKey>
				<Expiration>2100-01-01T00:00:00Z</Expiration></Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`)
		case strings.Contains(r.Header.Get("Authorization"), "Credential=web/"):
			store.ServeHTTP(w, r)
		default:
			w.WriteHeader(http.StatusForbidden)
		}
	}))
	t.Cleanup(server.Close)
	return server.URL
}

// TestPodsWithOptions runs TLS, Sentinel, an encrypted archive with web identity, the settings job and a scrape.
func TestPodsWithOptions(t *testing.T) {
	t.Parallel()
	aws := startAWS(t)
	archive := "s3://bucket/db?style=path&endpoint=" + aws
	k := newKubelet(t, render(t, "--set=tls.enabled=true,sentinel.enabled=true,sentinel.auth=true,serviceMonitor.enabled=true",
		"--set=auth.password=secret,initialSettings.strong-reads=read-index,initialSettings.shards=3,clusterSettings.dead-after=10m",
		"--set=clusterSettings.max-bytes={0:1GiB,2:4GiB}",
		"--set=archive.keep=30d,archive.encryptionSecret=keys,archive.url="+archive,
		"--set=archive.webIdentity.roleArn=role,archive.webIdentity.audience=mock,archive.webIdentity.stsEndpoint="+aws+"/sts"))
	k.secrets["keys"] = &core.Secret{Data: map[string][]byte{"keys": []byte(strings.Repeat("5a", 32))}}
	k.start(0, 1, 2)
	k.runJob()
	k.runJob() // as after an upgrade
	k.awaitReady(0, 1, 2)
	if s := k.settled(3); s.Settings.StrongReads != "read-index" {
		t.Errorf("got settings %+v", s.Settings)
	}
	k.exec(1, "put", "a", "b")
	verify := k.container()
	verify.Args = []string{"archive", "verify", archive, "--scratch=/data/verify"}
	k.retry("verify", 0, &k.nodes.Spec.Template.Spec, verify)

	endpoint := k.monitor.Spec.Endpoints[0]
	secret := func(s core.SecretKeySelector) []byte { return k.secrets[s.Name].Data[s.Key] }
	config := &tls.Config{RootCAs: x509.NewCertPool(), ServerName: *endpoint.TLSConfig.ServerName}
	config.RootCAs.AppendCertsFromPEM(secret(*endpoint.TLSConfig.CA.Secret))
	must(t, fetch(fmt.Sprintf("%s://%s:%s@%s%s", endpoint.Scheme, secret(endpoint.BasicAuth.Username), secret(endpoint.BasicAuth.Password),
		k.address(2, endpoint.Port), endpoint.Path), config))

	eventually(t, "a Sentinel master", func() error {
		conn, err := tls.Dial("tcp", k.address(0, "sentinel"), config)
		if err != nil {
			return err
		}
		defer conn.Close()
		_ = conn.SetDeadline(time.Now().Add(patience))
		_, _ = io.WriteString(conn, "AUTH secret\r\nSENTINEL GET-MASTER-ADDR-BY-NAME mymaster\r\nQUIT\r\n")
		replies, _ := io.ReadAll(conn)
		return contains(string(replies), ".db-katakv-nodes.shop.svc\r\n$4\r\n7300\r\n")
	})
}

func TestPodsWithClusterSecret(t *testing.T) {
	t.Parallel()
	k := newKubelet(t, render(t, "--set=replicas=2,shards=1,clusterSecret.existingSecret=peers"))
	k.secrets["peers"] = &core.Secret{Data: map[string][]byte{"secret": []byte(strings.Repeat("5a", 32))}}
	k.start(0, 1)
	k.awaitReady(0, 1)
	if fetch("http://"+k.address(0, "peer"), nil) == nil {
		t.Error("the peer port answered without the secret")
	}
	k.awaitLog(0, "it has no cluster secret")
}

func TestPodsWithClientCertificates(t *testing.T) {
	t.Parallel()
	k := newKubelet(t, render(t, "--set=replicas=2,tls.enabled=true,nodeSettings.tls-auth-clients=true",
		"--set=auth.password=secret,serviceMonitor.enabled=true,initialSettings.shards=1,clusterSettings.dead-after=10m"))
	k.start(0)
	eventually(t, "the startup probe", func() error { return k.probe(0, k.container().StartupProbe) })
	k.wantNoCluster(0, "every peer must answer")
	k.start(1)
	k.runJob()
	k.awaitReady(0, 1)

	scrape, url := k.monitor.Spec.Endpoints[0].TLSConfig, "https://default:secret@"+k.address(0, "http")+"/metrics"
	secret := func(s *core.SecretKeySelector) []byte { return k.secrets[s.Name].Data[s.Key] }
	certificate, err := tls.X509KeyPair(secret(scrape.Cert.Secret), secret(scrape.KeySecret))
	must(t, err)
	must(t, fetch(url, &tls.Config{InsecureSkipVerify: true, Certificates: []tls.Certificate{certificate}}))
	if fetch(url, &tls.Config{InsecureSkipVerify: true}) == nil {
		t.Error("a client without a certificate was served")
	}
}
