package operation

import (
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/tlsconfig"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// certs is a directory of certificates that 'katakv cert' has made.
type certs string

func makeCerts(t *testing.T) certs {
	t.Helper()
	dir := certs(filepath.Join(t.TempDir(), "certs"))
	dir.make(t, "ca")
	dir.make(t, "node", "node")
	return dir
}

func (dir certs) make(t *testing.T, args ...string) {
	t.Helper()
	if r := harness.RunKatakv(t, append([]string{"cert", "--dir", string(dir)}, args...)...); r.Code != 0 {
		t.Fatalf("katakv cert %v: %+v", args, r)
	}
}

func (dir certs) path(name string) string { return filepath.Join(string(dir), name) }

// files are the arguments of whoever has a certificate.
func (dir certs) files(name string) []string {
	return []string{"--tls-ca", dir.path("ca.crt"), "--tls-cert", dir.path(name + ".crt"), "--tls-key", dir.path(name + ".key")}
}

func (dir certs) keeper(t *testing.T) *tlsconfig.Keeper {
	t.Helper()
	keeper, err := tlsconfig.Open(tlsconfig.Files{Cert: dir.path("node.crt"), Key: dir.path("node.key"), CA: dir.path("ca.crt")}, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	return keeper
}

// TestTurnToTLSNodeByNode gives a running cluster TLS, as docs/guides/tls.md says: each node is started anew twice, while clients of the
// others write and notice nothing.
func TestTurnToTLSNodeByNode(t *testing.T) {
	dir := makeCerts(t)
	more := map[int][]string{}
	c := harness.Start(t, localcluster.Options{Shards: 5, TLS: dir.keeper(t), Wrap: func(n *localcluster.Node, cmd *exec.Cmd) error {
		cmd.Args = append(cmd.Args, more[n.ID]...)
		return nil
	}})
	all := harness.View(t, c.Nodes[0])
	trusted := dir.keeper(t).ClientConfig()
	for pass, mode := range []string{"prefer", "require"} {
		for _, n := range c.Nodes {
			ws := harness.NewWriters(all, fmt.Sprint("tls ", mode, n.ID))
			ws.Avoid(n.Plain)
			if pass == 1 { // clients have turned to TLS in between
				ws.Options.TLS = trusted
			}
			ws.Start()
			ws.WaitProgress(t, 5)
			if err := n.Terminate(); err != nil {
				t.Fatal(err)
			}
			more[n.ID] = append(dir.files("node"), "--tls-mode", mode)
			if err := n.Start(); err != nil {
				t.Fatal(err)
			}
			harness.Eventually(t, func() error { return n.Ready(t.Context()) })
			if waited := harness.RunKatakv(t, "status", "--wait", "--addr", n.HTTP, "--tls-ca", dir.path("ca.crt")); waited.Code != 0 {
				t.Fatalf("katakv status --wait: %+v", waited)
			}
			ws.WaitProgress(t, 5)
			ws.Halt()
			ws.Check(t)
			if failed := ws.Failures(); failed > 0 {
				t.Errorf("%d writes failed while node %d was given --tls-mode %s", failed, n.ID, mode)
			}
		}
	}
	for _, n := range c.Nodes {
		if conn, err := client.Dial(t.Context(), n.Plain, client.Options{}); err == nil {
			if _, err := conn.Do(t.Context(), "PING"); err == nil || !strings.Contains(err.Error(), "TLS only") {
				t.Errorf("node %d to a client without TLS: %v", n.ID, err)
			}
			_ = conn.Close()
		}
		log, err := os.ReadFile(n.Log)
		if err != nil {
			t.Fatal(err)
		}
		if refused := strings.Count(string(log), "refused"); refused > 2+len(c.Nodes) {
			t.Errorf("node %d logs %d refusals:\n%s", n.ID, refused, log)
		}
	}

	backedUp, node := filepath.Join(t.TempDir(), "backup"), []string{"--addr", c.Nodes[0].HTTP, "--tls-ca", dir.path("ca.crt")}
	wantSuccess(t, append([]string{"backup", backedUp}, node...)...)
	wantSuccess(t, append([]string{"restore", backedUp, "--database", "0", "--into", "7"}, node...)...)
}

// TestStrangersAreRefused lets nodes ask a cluster for admission again and again that have no business there, and counts what the log
// says. Then commands sign in to it.
func TestStrangersAreRefused(t *testing.T) {
	t.Parallel()
	ours, theirs := makeCerts(t), makeCerts(t)
	ours.make(t, "client", "app")
	c := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 1, TLS: ours.keeper(t), ServeArgs: ours.files("node")})
	n := c.Nodes[0]
	for _, stranger := range []struct {
		name       string
		args       []string
		here, told string // what the node's log says, and the stranger's
	}{
		{"without a certificate", nil, "it does not use TLS", "it speaks TLS only"},
		{"of another authority", theirs.files("node"), "rejected this certificate", "not signed by a trusted CA"},
	} {
		t.Run(stranger.name, func(t *testing.T) {
			var attempts atomic.Int64
			args := []string{"serve", "--data", t.TempDir(), "--join", mapPort(t, n.Peer, &attempts)}
			for _, port := range []string{"peer", "cluster", "plain", "http"} {
				args = append(args, "--"+port+"-listen", "127.0.0.1:0")
			}
			var out strings.Builder
			cmd := exec.CommandContext(t.Context(), harness.Executable, append(args, stranger.args...)...)
			cmd.Stdout, cmd.Stderr = &out, &out
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			harness.WaitForMore(t, 8, "attempts to join", &attempts)
			harness.WaitForLog(t, n, stranger.here)
			_ = cmd.Process.Kill()
			_ = cmd.Wait()
			log, err := os.ReadFile(n.Log)
			if err != nil {
				t.Fatal(err)
			}
			if strings.Count(string(log), stranger.here) != 1 || strings.Count(out.String(), stranger.told) != 1 {
				t.Errorf("want one line with %q in\n%s\nand one with %q in\n%s", stranger.here, log, stranger.told, &out)
			}
		})
	}

	trusted := client.Options{TLS: ours.keeper(t).ClientConfig()}
	harness.Do(t, harness.DialWith(t, n.Plain, trusted), "CONFIG", "SET", "requirepass", "correct horse")
	password := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(password, []byte("correct horse\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	access := []string{"--addr", n.Plain, "--tls-ca", ours.path("ca.crt")}
	if put := harness.RunKatakv(t, append([]string{"put", "user:101", "Alice", "--password-file", password}, access...)...); put.Code != 0 {
		t.Errorf("put with a password: %+v", put)
	}
	harness.WantFailure(t, 1, "NOAUTH", append([]string{"get", "user:101"}, access...)...)
	harness.WantFailure(t, 1, "WRONGPASS", append([]string{"get", "user:101", "--password-file", ours.path("ca.crt")}, access...)...)
	harness.WantFailure(t, 1, "certificate signed by unknown authority", "get", "user:101", "--addr", n.Plain, "--tls-ca", theirs.path("ca.crt"))
	harness.WantFailure(t, 1, "TLS only", "status", "--addr", n.HTTP)
	status := []string{"status", "--addr", n.HTTP, "--tls-ca", ours.path("ca.crt")}
	harness.WantFailure(t, 1, "authentication required", status...)
	if got := harness.RunKatakv(t, append(status, "--password-file", password)...); got.Code != 0 {
		t.Errorf("status with a password: %+v", got)
	}
	browser := &http.Client{Transport: &http.Transport{TLSClientConfig: trusted.TLS, DisableKeepAlives: true}}
	signedIn, err := browser.Post("https://"+n.HTTP+"/v1/session", "application/json", strings.NewReader(`{"password":"correct horse"}`))
	if err != nil {
		t.Fatal(err)
	}
	_ = signedIn.Body.Close()
	if cookies := signedIn.Cookies(); len(cookies) != 1 || !cookies[0].Secure {
		t.Errorf("a browser that signs in over TLS gets %s, %v, want a cookie for TLS only", signedIn.Status, cookies)
	}
	harness.WantFailure(t, 1, "not a node certificate", append([]string{"cluster", "create", "--peers", n.Peer}, ours.files("app")...)...)

	ours.make(t, "node", "node") // renews it
	harness.Eventually(t, func() error {
		log, err := os.ReadFile(n.Log)
		if err == nil && !strings.Contains(string(log), "reloaded the TLS files") {
			err = errors.New("the node has not taken its new certificate")
		}
		return err
	})
}

// TestPipelineWithTLS sends everything before it reads anything: more than all buffers between client and node hold, both ways.
func TestPipelineWithTLS(t *testing.T) {
	t.Parallel()
	const requests = 200_000
	dir := makeCerts(t)
	c := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 1, TLS: dir.keeper(t), ServeArgs: dir.files("node")})
	conn := harness.DialWith(t, c.Nodes[0].Plain, client.Options{TLS: dir.keeper(t).ClientConfig(), Timeout: harness.Patience})
	key := strings.Repeat("k", 100)
	harness.Do(t, conn, "SET", key, strings.Repeat("x", 200))
	for range requests {
		if err := conn.Send("GET", key); err != nil {
			t.Fatal(err)
		}
	}
	if err := conn.Flush(t.Context()); err != nil {
		t.Fatal(err)
	}
	for i := range requests {
		if value, err := conn.Receive(t.Context()); err != nil || len(value.Bytes) != 200 {
			t.Fatalf("reply %d: %v, %v", i, value, err)
		}
	}
}
