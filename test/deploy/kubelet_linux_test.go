package deploy

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	core "k8s.io/api/core/v1"

	"github.com/katakv/katakv/internal/testbed/require"
)

// maxPods is how many pods have host names.
const maxPods = 5

// accountDir is where the API server has the service account mounted.
const accountDir = "/var/run/secrets/kubernetes.io/serviceaccount"

// kubelet runs the containers of a release as processes. Each runs as the pod's user, in a read-only chroot with the
// binary, its volumes and a hosts file. The only change to the rendered text is that the pod's own loopback address
// replaces 0.0.0.0.
type kubelet struct {
	*release
	t           *testing.T
	dir, subnet string
	running     [maxPods]*process
}

func newKubelet(t *testing.T, r *release) *kubelet {
	require.Root(t)
	k := &kubelet{release: r, t: t, dir: t.TempDir(), subnet: fmt.Sprintf("127.%d.%d", 100+rand.IntN(100), rand.IntN(256))}
	binary := filepath.Join(k.dir, "katakv")
	if built := os.Getenv("KATAKV_BIN"); built != "" {
		run(t, exec.Command("cp", built, binary))
		return k
	}
	build := exec.Command("go", "build", "-o", binary, "./cmd/katakv")
	build.Dir, build.Env = root, append(os.Environ(), "CGO_ENABLED=0")
	run(t, build)
	return k
}

func (k *kubelet) podName(i int) string { return fmt.Sprintf("%s-%d", k.nodes.Name, i) }

func (k *kubelet) podIP(i int) string { return fmt.Sprintf("%s.%d", k.subnet, i+1) }

// hosts stands in for the cluster's DNS. The client Service leads to the first pod.
func (k *kubelet) hosts() string {
	text := fmt.Sprintf("%s %s\n", k.podIP(0), k.nodes.Name)
	for i := range maxPods {
		text += fmt.Sprintf("%s %s %[2]s.%s.svc\n", k.podIP(i), k.podName(i)+"."+k.nodes.Spec.ServiceName, namespace)
	}
	return text
}

// mount adds what is missing to the file system of a pod.
func (k *kubelet) mount(name string, i int, pod *core.PodSpec, c *core.Container) string {
	dir := filepath.Join(k.dir, name)
	files := map[string]string{"etc/hosts": k.hosts() + k.podIP(i) + " localhost\n", "etc/nsswitch.conf": "hosts: files\n"} // no DNS queries
	must(k.t, os.MkdirAll(filepath.Join(dir, "data"), 0o755))                                                               // the image's working directory
	for _, m := range c.VolumeMounts {
		if m.Name == k.nodes.Spec.VolumeClaimTemplates[0].Name {
			must(k.t, os.MkdirAll(filepath.Join(dir, m.MountPath, "lost+found"), 0o755))
			must(k.t, os.Chown(filepath.Join(dir, m.MountPath), 0, int(*pod.SecurityContext.FSGroup)))
			must(k.t, os.Chmod(filepath.Join(dir, m.MountPath), 0o775))
			continue
		}
		volume := pod.Volumes[slices.IndexFunc(pod.Volumes, func(v core.Volume) bool { return v.Name == m.Name })]
		if m.MountPath == accountDir { // see controlledPods.startPod
			continue
		}
		if volume.Projected != nil {
			token := volume.Projected.Sources[0].ServiceAccountToken
			files[m.MountPath+"/"+token.Path] = "token for " + token.Audience
			continue
		}
		for key, value := range k.secrets[volume.Secret.SecretName].Data {
			if items := volume.Secret.Items; items == nil || slices.Contains(items, core.KeyToPath{Key: key, Path: key}) {
				files[m.MountPath+"/"+key] = string(value)
			}
		}
	}
	for path, text := range files {
		if _, err := os.Stat(filepath.Join(dir, path)); err == nil {
			continue
		}
		must(k.t, os.MkdirAll(filepath.Dir(filepath.Join(dir, path)), 0o755))
		must(k.t, os.WriteFile(filepath.Join(dir, path), []byte(text), 0o644))
	}
	if err := os.Link(filepath.Join(k.dir, "katakv"), filepath.Join(dir, "katakv")); !os.IsExist(err) {
		must(k.t, err)
	}
	return dir
}

func (k *kubelet) dockerfile() []byte { return read(k.t, root+"/deploy/container/Dockerfile") }

// environment returns the variables of the image, then those of the container in pod i.
func (k *kubelet) environment(i int, c *core.Container) []string {
	env := regexp.MustCompile(`(KATAKV|XDG)_\w+=\S+`).FindAllString(string(k.dockerfile()), -1)
	for port, name := range []string{"PEER", "CLUSTER", "PLAIN", "HTTP"} { // the image would listen on all interfaces
		env = append(env, fmt.Sprintf("KATAKV_%s_LISTEN=%s:%d", name, k.podIP(i), 7100+100*port))
	}
	fields := map[string]string{
		"metadata.name": k.podName(i), "metadata.namespace": namespace,
		"metadata.labels['topology.kubernetes.io/zone']": fmt.Sprint("zone-", i%3),
	}
	var references []string
	for _, v := range c.Env {
		value := strings.NewReplacer(references...).Replace(v.Value)
		if from := v.ValueFrom; from != nil && from.FieldRef != nil {
			value = fields[from.FieldRef.FieldPath]
		} else if from != nil && from.ConfigMapKeyRef.Name == k.peers.Name {
			value = k.peers.Data[from.ConfigMapKeyRef.Key]
		}
		env, references = append(env, v.Name+"="+value), append(references, "$("+v.Name+")", value)
	}
	for j := range env {
		env[j] = strings.Replace(env[j], "=0.0.0.0:", "="+k.podIP(i)+":", 1)
	}
	return env
}

func (k *kubelet) command(ctx context.Context, name string, i int, pod *core.PodSpec, c core.Container) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "/katakv", c.Args...)
	cmd.Dir, cmd.Env = string(regexp.MustCompile(`WORKDIR (\S+)`).FindSubmatch(k.dockerfile())[1]), k.environment(i, &c)
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Chroot: k.mount(name, i, pod, &c), Pdeathsig: syscall.SIGKILL,
		Credential: &syscall.Credential{Uid: uint32(*pod.SecurityContext.RunAsUser), Gid: uint32(*pod.SecurityContext.RunAsGroup)},
	}
	return cmd
}

func (k *kubelet) container() core.Container { return k.nodes.Spec.Template.Spec.Containers[0] }

func (k *kubelet) start(pods ...int) {
	for _, i := range pods {
		k.running[i] = startProcess(k.t, k.podName(i), k.command(k.t.Context(), k.podName(i), i, &k.nodes.Spec.Template.Spec, k.container()))
	}
}

func (k *kubelet) kill(pods ...int) {
	for _, i := range pods {
		_ = k.running[i].stop(os.Kill)
	}
}

// loseVolume kills pods and deletes their files.
func (k *kubelet) loseVolume(pods ...int) {
	k.kill(pods...)
	for _, i := range pods {
		must(k.t, os.RemoveAll(filepath.Join(k.dir, k.podName(i))))
	}
}

// retry runs a container until it succeeds, and returns its output.
func (k *kubelet) retry(name string, i int, pod *core.PodSpec, c core.Container) string {
	k.t.Helper()
	ctx, cancel := context.WithTimeout(k.t.Context(), patience+patience/10)
	defer cancel()
	var out []byte
	eventually(k.t, fmt.Sprint(c.Args), func() (err error) {
		var stderr strings.Builder
		cmd := k.command(ctx, name, i, pod, c)
		cmd.Stderr = &stderr
		if out, err = cmd.Output(); err != nil {
			return fmt.Errorf("%w: %s", err, &stderr)
		}
		return nil
	})
	return string(out)
}

// exec is `kubectl exec POD -- katakv ARGS`, repeated until it succeeds.
func (k *kubelet) exec(i int, args ...string) string {
	k.t.Helper()
	return k.retry(k.podName(i), i, &k.nodes.Spec.Template.Spec, k.cli(i, args...))
}

// cli returns the container of pod i with another command.
func (k *kubelet) cli(i int, args ...string) core.Container {
	c := k.container()
	c.Args = append(args, "--addr="+k.podName(i)+"."+k.nodes.Spec.ServiceName+":7400")
	return c
}

func (k *kubelet) runJob() {
	k.t.Helper()
	pod := &k.job.Spec.Template.Spec
	for _, c := range slices.Concat(pod.InitContainers, pod.Containers) {
		k.retry(k.job.Name, 0, pod, c)
	}
}

// address returns the address of a named port of pod i.
func (k *kubelet) address(i int, port string) string {
	ports := k.container().Ports
	named := ports[slices.IndexFunc(ports, func(p core.ContainerPort) bool { return p.Name == port })]
	return fmt.Sprintf("%s:%d", k.podIP(i), named.ContainerPort)
}

// probe runs a probe once. Like the kubelet, it sends no password and verifies no certificate over HTTP.
func (k *kubelet) probe(i int, probe *core.Probe) error {
	if probe.Exec != nil {
		c := k.container()
		c.Args = slices.Concat(probe.Exec.Command[1:], []string{"--addr=localhost:7400"}) // in place of 127.0.0.1
		if out, err := k.command(k.t.Context(), k.podName(i), i, &k.nodes.Spec.Template.Spec, c).CombinedOutput(); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	}
	get := probe.HTTPGet
	return fetch(string(get.Scheme)+"://"+k.address(i, get.Port.StrVal)+get.Path, &tls.Config{InsecureSkipVerify: true})
}

func fetch(url string, config *tls.Config) error {
	client := http.Client{Timeout: patience, Transport: &http.Transport{TLSClientConfig: config, DisableKeepAlives: true}}
	response, err := client.Get(url)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if body, _ := io.ReadAll(response.Body); response.StatusCode != http.StatusOK {
		return fmt.Errorf("status %d: %s", response.StatusCode, body)
	}
	return nil
}

func (k *kubelet) awaitReady(pods ...int) {
	k.t.Helper()
	c := k.container()
	for _, i := range pods {
		for _, probe := range []*core.Probe{c.StartupProbe, c.LivenessProbe, c.ReadinessProbe} {
			eventually(k.t, "the probes of "+k.podName(i), func() error { return k.probe(i, probe) })
		}
	}
}

func (k *kubelet) awaitLog(i int, text string) {
	k.t.Helper()
	eventually(k.t, "the log of "+k.podName(i), func() error { return contains(string(read(k.t, k.running[i].log)), text) })
}

func contains(text, want string) error {
	if !strings.Contains(text, want) {
		return fmt.Errorf("no %q in %.2000s", want, text)
	}
	return nil
}
