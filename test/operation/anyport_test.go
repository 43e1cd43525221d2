package operation

import (
	"encoding/json"
	"io"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// TestAnyPortForEveryCommand gives each kind of command each client port, directly and through a port mapping. The
// cluster requires TLS and passwords, and each user has only the permissions that the manual lists for its job.
func TestAnyPortForEveryCommand(t *testing.T) {
	t.Parallel()
	certs, dir := makeCerts(t), t.TempDir()
	c := harness.Start(t, localcluster.Options{Shards: 3, TLS: certs.keeper(t), ServeArgs: certs.files("node")})
	const password = "correct horse"
	trusted := client.Options{TLS: certs.keeper(t).ClientConfig()}
	admin := harness.DialWith(t, c.Nodes[0].Plain, trusted)
	for user, rules := range map[string][]any{
		"metrics": {"+info"},
		"keeper":  {"~*", "+info", "+save", "+acl|list"},
		"shop":    {"~shop:*", "+@read", "+@write", "+@connection"},
	} {
		harness.Do(t, admin, append([]any{"ACL", "SETUSER", user, "on", ">" + password}, rules...)...)
	}
	harness.Do(t, admin, "CONFIG", "SET", "requirepass", password)
	trusted.Password = password
	for _, n := range c.Nodes {
		harness.Eventually(t, func() error {
			conn, err := client.Dial(t.Context(), n.Plain, trusted)
			if err == nil {
				_ = conn.Close()
			}
			return err
		})
	}
	passwordFile, records := filepath.Join(dir, "password"), filepath.Join(dir, "records")
	for path, text := range map[string]string{passwordFile: password, records: `{"id":"a"}` + "\n" + `{"id":"b"}` + "\n"} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	for i, addr := range []string{c.Nodes[0].Cluster, c.Nodes[1].Plain, c.Nodes[2].HTTP, mapPort(t, c.Nodes[0].HTTP, new(atomic.Int64))} {
		run := func(user string, args ...string) string {
			t.Helper()
			r := harness.RunKatakv(t, slices.Concat(args,
				[]string{"--addr", addr, "--tls-ca", certs.path("ca.crt"), "--user", user, "--password-file", passwordFile})...)
			if r.Code != 0 {
				t.Fatalf("%v at address %d: %+v", args, i, r)
			}
			return r.Stdout
		}
		run("metrics", "status")
		run("metrics", "health")
		run("default", "plan", "split", "s1")
		run("default", "load", records, "--key", "id", "--prefix", "shop:")
		for _, key := range []string{"shop:1", "shop:2", "shop:3"} {
			run("shop", "put", key, addr)
			if got := run("shop", "get", key); got != addr {
				t.Errorf("get %s at address %d: got %q, want %q", key, i, got, addr)
			}
		}
		run("keeper", "backup", filepath.Join(t.TempDir(), "backup"))
		rdb := filepath.Join(t.TempDir(), "dump.rdb")
		printed := run("default", "export", rdb)
		if !regexp.MustCompile(`dump.rdb: 5 keys, [1-9]\d+ bytes, consistent snapshot at 2\d+-`).MatchString(printed) {
			t.Errorf("export printed %q, want the file, its keys, its size and the snapshot time", printed)
		}
		var exported struct {
			File         string
			FileBytes    int64
			SnapshotTime time.Time
		}
		before := time.Now().Truncate(time.Second)
		if err := json.Unmarshal([]byte(run("default", "export", rdb, "--overwrite", "--json")), &exported); err != nil {
			t.Fatal(err)
		}
		if info, err := os.Stat(exported.File); err != nil || info.Size() != exported.FileBytes || exported.SnapshotTime.Before(before) {
			t.Errorf("export after %v reported %+v, and the file is %v, %v", before, exported, info, err)
		}
		run("default", "import", rdb, "--overwrite")
	}
	stopped := "127.0.0.1:1"
	for _, args := range [][]string{{"set", "moves=8"}, {"status"}, {"get", "shop:1"}} {
		r := harness.RunKatakv(t, append(args, "--addr", stopped+","+c.Nodes[1].Cluster+","+c.Nodes[2].HTTP,
			"--tls-ca", certs.path("ca.crt"), "--password-file", passwordFile)...)
		if r.Code != 0 {
			t.Errorf("%v with a list of addresses: %+v", args, r)
		}
	}
	harness.WantFailure(t, 1, "refused", "set", "moves=8", "--addr", stopped+","+stopped)
	harness.WantFailure(t, 2, "one node", "health", "--addr", stopped+","+c.Nodes[0].HTTP)
	if denied := harness.Do(t, admin, "ACL", "LOG"); len(denied.Elems) > 0 {
		t.Errorf("resolving addresses has left entries in the ACL log: %v", denied)
	}
	harness.WantFailure(t, 1, "--tls-ca", "status", "--addr", c.Nodes[0].Plain)
	harness.WantFailure(t, 1, "--tls-ca", "get", "shop:1", "--addr", c.Nodes[0].HTTP)
}

// mapPort forwards connections from a new port to target, and returns the new address. accepted counts them.
func mapPort(t *testing.T, target string, accepted *atomic.Int64) string {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	forward := func(to, from net.Conn) {
		_, _ = io.Copy(to, from)
		_ = to.Close()
	}
	go func() {
		for {
			outer, err := listener.Accept()
			if err != nil {
				return
			}
			accepted.Add(1)
			inner, err := net.Dial("tcp", target)
			if err != nil {
				_ = outer.Close()
				continue
			}
			go forward(inner, outer)
			go forward(outer, inner)
		}
	}()
	return listener.Addr().String()
}
