package operation

import (
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/lab/faultnet"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// keptKeys are written before the backup, and must be in it.
const keptKeys = 500

// site is three machines with a network, on which KataKV is installed as docs/getting-started/installing.md says, and the one of whoever looks after them.
type site struct {
	network  *faultnet.Network
	certs    certs
	files    string // of the package
	password string // the file with the default user's
	machines []*machine
	trusted  *tls.Config
}

// machine is one of them, with its node.
type machine struct {
	site     *site
	id       int
	dir      string // its disk
	settings string
	cmd      *exec.Cmd
}

// TestFromNothingToProduction installs a cluster on three machines and goes through what may become of it, with clients at work.
func TestFromNothingToProduction(t *testing.T) {
	if testing.Short() {
		t.Skip("takes long: left out by -short")
	}
	s := install(t)
	t.Run("single node", func(t *testing.T) { checkInstalled(t, filepath.Join(s.files, "usr/bin/katakv")) })
	s.create(t)
	s.addUsers(t)
	up := s.watch(t)
	up(3)

	ws := s.writers(t, "app:before")
	ws.Avoid(s.machines[2].address(7300))
	ws.Start()
	ws.WaitProgress(t, 5)
	backup := filepath.Join(t.TempDir(), "backup")
	s.katakv(t, "backup", backup)
	wantSuccess(t, "backup", "verify", backup)
	s.loseAndReplace(t, s.machines[2], up)
	ws.WaitProgress(t, 5)
	ws.Halt()
	ws.Check(t)

	for _, m := range s.machines {
		s.upgrade(t, m)
	}
	up(3)
	for _, nodes := range []int{1, 5} {
		t.Run(fmt.Sprintf("restored into %d", nodes), func(t *testing.T) {
			c := harness.Start(t, localcluster.Options{Nodes: nodes})
			options := client.Options{}
			if nodes == 1 { // the users come along
				wantSuccess(t, "restore", backup, "--addr", c.Nodes[0].HTTP)
				options.Password = "correct horse"
			} else {
				wantSuccess(t, "restore", backup, "--addr", c.Nodes[0].HTTP, "--without-users")
			}
			conn := harness.DialWith(t, c.Nodes[nodes-1].Plain, options)
			for i := range keptKeys {
				if got := harness.Do(t, conn, "GET", harness.Key(i)); got.Text() != fmt.Sprint(i) {
					t.Fatalf("%s: got %v", harness.Key(i), got)
				}
			}
		})
	}
}

// install unpacks the package and gives each machine its certificate, its settings and its node.
func install(t *testing.T) *site {
	t.Helper()
	if _, err := os.Stat("../../.bin/goreleaser/bin/goreleaser"); err != nil {
		require.Tool(t, "goreleaser")
	}
	unpack := require.Tool(t, "dpkg-deb")
	s := &site{network: harness.NewNetwork(t, 3), certs: makeCerts(t), files: t.TempDir()}
	release := t.TempDir()
	wantRun(t, "../../deploy/release", harness.Executable, release, "linux_"+runtime.GOARCH)
	packages, err := filepath.Glob(filepath.Join(release, "*.deb"))
	if err != nil || len(packages) != 1 {
		t.Fatalf("got packages %v, %v", packages, err)
	}
	wantRun(t, unpack, "-x", packages[0], s.files)

	s.trusted = s.certs.keeper(t).ClientConfig()
	s.password = filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(s.password, []byte("correct horse\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for id := 1; id <= s.network.Nodes(); id++ {
		m := &machine{site: s, id: id, dir: t.TempDir()}
		name := fmt.Sprint("n", id)
		s.certs.make(t, "node", name, s.network.Addr(id).String())
		m.settings = fmt.Sprintf("data: %s\npeer-listen: %s\ncluster-listen: %s\nplain-listen: %s\nhttp-listen: %s\ntls-cert: %s\ntls-key: %s\ntls-ca: %s\n",
			filepath.Join(m.dir, "data"), m.address(7100), m.address(7200), m.address(7300), m.address(7400),
			s.certs.path(name+".crt"), s.certs.path(name+".key"), s.certs.path("ca.crt"))
		s.machines = append(s.machines, m)
		m.start(t)
	}
	t.Cleanup(func() {
		for _, m := range s.machines {
			_ = m.cmd.Process.Kill() // it may have ended
			_ = m.cmd.Wait()
			if t.Failed() {
				log, _ := os.ReadFile(filepath.Join(m.dir, "log"))
				t.Logf("the end of node %d's log:\n%s", m.id, log[max(0, len(log)-4096):])
			}
		}
	})
	return s
}

func wantRun(t *testing.T, name string, args ...string) {
	t.Helper()
	if out, err := exec.CommandContext(t.Context(), name, args...).CombinedOutput(); err != nil {
		t.Fatalf("%s %v: %v: %s", name, args, err, out)
	}
}

func (m *machine) address(port int) string { return fmt.Sprint(m.site.network.Addr(m.id), ":", port) }

// start starts the node as systemd does.
func (m *machine) start(t *testing.T) {
	t.Helper()
	config := filepath.Join(m.dir, "katakv.yaml")
	if err := os.WriteFile(config, []byte(m.settings), 0o600); err != nil {
		t.Fatal(err)
	}
	log, err := os.OpenFile(filepath.Join(m.dir, "log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	m.cmd = exec.Command(filepath.Join(m.site.files, "usr/bin/katakv"), "serve", "--config", config)
	m.cmd.Stdout, m.cmd.Stderr = log, log
	if err := errors.Join(m.site.network.Wrap(m.cmd, m.id), m.cmd.Start()); err != nil {
		t.Fatal(err)
	}
}

// end ends the node and waits until it has ended.
func (m *machine) end(t *testing.T, signal os.Signal) {
	t.Helper()
	if err := m.cmd.Process.Signal(signal); err != nil {
		t.Fatal(err)
	}
	if err := m.cmd.Wait(); err != nil && signal != os.Kill {
		t.Errorf("node %d ended with %v", m.id, err)
	}
}

// katakv runs a command that asks the first node, and must succeed.
func (s *site) katakv(t *testing.T, args ...string) {
	t.Helper()
	wantSuccess(t, append(args, "--addr", s.machines[0].address(7400), "--tls-ca", s.certs.path("ca.crt"), "--password-file", s.password)...)
}

// create makes one cluster of the nodes, which wants a password from its first moment on.
func (s *site) create(t *testing.T) {
	t.Helper()
	var peers []string
	for _, m := range s.machines {
		peers = append(peers, m.address(7100))
	}
	args := append([]string{"cluster", "create", "--peers", strings.Join(peers, ","), "--new-password-file", s.password}, s.certs.files("n1")...)
	var advice string
	harness.Eventually(t, func() error { // the nodes have just been started
		r := harness.RunKatakv(t, args...)
		if r.Code != 0 {
			return errors.New(r.Stderr)
		}
		_, advice, _ = strings.Cut(r.Stdout, "Try: katakv ")
		return nil
	})
	s.katakv(t, "status", "--wait")
	wantSuccess(t, strings.Fields(advice)...)
	stranger := harness.DialWith(t, s.machines[0].address(7300), client.Options{TLS: s.trusted})
	if _, err := stranger.Do(t.Context(), "GET", "k"); err == nil || !strings.HasPrefix(err.Error(), "NOAUTH") {
		t.Errorf("without a password: got %v", err)
	}
}

// metricsToken is long enough to stand without a name.
const metricsToken = "0123456789abcdef0123456789abcdef"

// addUsers makes one user for an application and one for Prometheus, and writes what is to be backed up.
func (s *site) addUsers(t *testing.T) {
	t.Helper()
	conn := harness.DialWith(t, s.machines[1].address(7300), client.Options{TLS: s.trusted, Password: "correct horse"})
	harness.Do(t, conn, "ACL", "SETUSER", "app", "on", ">battery staple", "~app:*", "+@read", "+@write", "+@connection")
	harness.Do(t, conn, "ACL", "SETUSER", "metrics", "on", ">"+metricsToken, "+info")
	for i := range keptKeys {
		harness.Do(t, conn, "SET", harness.Key(i), i)
	}
}

// writers are clients of the application.
func (s *site) writers(t *testing.T, prefix string) *harness.Writers {
	t.Helper()
	view := &adminapi.ClusterView{}
	ctx := adminapi.WithClientOptions(t.Context(), adminapi.ClientOptions{TLS: s.trusted, Password: "correct horse"})
	if err := adminapi.Fetch(ctx, s.machines[0].address(7400), "/v1/cluster", view); err != nil {
		t.Fatal(err)
	}
	view.Nodes = slices.DeleteFunc(view.Nodes, func(n adminapi.NodeRow) bool { return n.State == "dead" })
	ws := harness.NewWriters(view, prefix)
	ws.Options = client.Options{TLS: s.trusted, User: "app", Password: "battery staple"}
	return ws
}

// watch starts Prometheus with the settings of the package. What it returns waits until so many nodes are up by its account.
func (s *site) watch(t *testing.T) (up func(count int)) {
	t.Helper()
	program, dir := require.Tool(t, "prometheus"), t.TempDir()
	monitoring := filepath.Join(s.files, "usr/share/doc/katakv/monitoring")
	text, err := os.ReadFile(filepath.Join(monitoring, "prometheus.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	edits := []string{
		"#scheme", "scheme", "#tls_config", "tls_config", "#authorization", "authorization", "15s", "1s",
		"/etc/prometheus/katakv-ca.crt", s.certs.path("ca.crt"), "/etc/prometheus/katakv-token", filepath.Join(dir, "token"),
	}
	for i, m := range s.machines {
		edits = append(edits, fmt.Sprintf("10.0.0.%d:7400", i+1), m.address(7400))
	}
	config := filepath.Join(monitoring, "edited.yaml")
	err = errors.Join(os.WriteFile(config, []byte(strings.NewReplacer(edits...).Replace(string(text))), 0o600),
		os.WriteFile(filepath.Join(dir, "token"), []byte(metricsToken), 0o600))
	if err != nil {
		t.Fatal(err)
	}
	address := require.FreeAddr(t)
	cmd := exec.Command(program, "--config.file", config, "--storage.tsdb.path", filepath.Join(dir, "data"), "--web.listen-address", address)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	return func(count int) {
		t.Helper()
		harness.Eventually(t, func() error {
			var answer struct {
				Data struct{ Result []struct{ Value [2]any } }
			}
			query := url.Values{"query": {`count(up{job="katakv"} == 1)`}}
			response, err := http.Get("http://" + address + "/api/v1/query?" + query.Encode())
			if err != nil {
				return err
			}
			defer response.Body.Close()
			if err := json.NewDecoder(response.Body).Decode(&answer); err != nil {
				return err
			}
			if result := answer.Data.Result; len(result) != 1 || result[0].Value[1] != fmt.Sprint(count) {
				return fmt.Errorf("prometheus sees %v nodes, want %d", result, count)
			}
			return nil
		})
	}
}

// loseAndReplace takes a machine's disk away while clients work, and starts an empty node in its place.
func (s *site) loseAndReplace(t *testing.T, m *machine, up func(int)) {
	t.Helper()
	m.end(t, os.Kill)
	up(len(s.machines) - 1)
	if err := os.RemoveAll(filepath.Join(m.dir, "data")); err != nil {
		t.Fatal(err)
	}
	m.settings += "join: " + s.machines[0].address(7100) + "," + s.machines[1].address(7100) + "\n"
	m.start(t)
	lost := fmt.Sprint("n", m.id)
	s.katakv(t, "dead", lost)
	up(len(s.machines))
	s.katakv(t, "status", "--wait")
	s.katakv(t, "remove", lost)
}

// upgrade installs a release on one machine and restarts its node. No request fails.
func (s *site) upgrade(t *testing.T, m *machine) {
	t.Helper()
	ws := s.writers(t, fmt.Sprint("app:upgrade", m.id))
	ws.Avoid(m.address(7300))
	ws.Start()
	ws.WaitProgress(t, 5)
	program := filepath.Join(s.files, "usr/bin/katakv")
	wantRun(t, "cp", program, program+".dpkg-new")
	wantRun(t, "mv", program+".dpkg-new", program)
	m.end(t, syscall.SIGTERM)
	m.start(t)
	harness.Eventually(t, func() error {
		if r := harness.RunKatakv(t, "health", "--ready", "--addr", m.address(7400), "--tls-ca", s.certs.path("ca.crt")); r.Code != 0 {
			return errors.New(r.Stderr)
		}
		return nil
	})
	s.katakv(t, "status", "--wait")
	ws.WaitProgress(t, 5)
	ws.Halt()
	ws.Check(t)
	if failed := ws.Failures(); failed > 0 {
		t.Errorf("%d writes failed while node %d got a new release", failed, m.id)
	}
}
