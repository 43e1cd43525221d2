package failures_test

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

func TestUsersAndSettings(t *testing.T) {
	c := harness.Start(t, localcluster.Options{Nodes: 4, Shards: 4}) // one node has no replica of the cluster map
	harness.SpreadLeaders(t, c)
	t.Run("linearizable", func(t *testing.T) { checkSettingsHistory(t, c) })
	t.Run("enforced when acknowledged", func(t *testing.T) {
		conns := dialEachNode(t, c)
		for i := range 20 {
			size := (200 + i%2) << 20
			harness.DoIdempotent(t, conns[i%len(conns)], "CONFIG", "SET", "maxmemory", size)
			for _, conn := range conns { // INFO shows the node's own map
				if !strings.Contains(harness.Do(t, conn, "INFO", "memory").Text(), fmt.Sprint("maxmemory:", size)) {
					t.Fatalf("a node lacks acknowledged change %d", i)
				}
			}
		}
	})
	t.Run("atomic", func(t *testing.T) {
		conn, keys := harness.Dial(t, c.Nodes[0].Plain), harness.Bulk{Count: 5000, ValueBytes: 1000}
		harness.DoIdempotent(t, conn, "CONFIG", "SET", "maxmemory", "100mb", "maxmemory-policy", "allkeys-lru")
		keys.Write(t, c.Nodes[0])
		harness.DoIdempotent(t, conn, "CONFIG", "SET", "maxmemory", "2mb", "requirepass", "", "maxmemory-policy", "noeviction")
		harness.WantFailure(t, 1, "at least", "set", "maxmemory-policy=allkeys-lru", "max-bytes=5", "--addr", c.Nodes[0].HTTP)
		harness.Change(t, c, "set", "maxmemory-policy=allkeys-lru", "max-bytes=100MiB")
		keys.Read(t, c.Nodes[0])
	})
	t.Run("restart", func(t *testing.T) {
		conn, n := harness.Dial(t, c.Nodes[0].Plain), c.Nodes[3]
		harness.DoIdempotent(t, conn, "ACL", "SETUSER", "gone", "on", ">secret", "~*", "+@all")
		mustSucceed(t, n.Kill())
		harness.DoIdempotent(t, conn, "ACL", "DELUSER", "gone")
		startListening(t, n)
		if _, err := harness.Dial(t, n.Plain).Do(t.Context(), "AUTH", "gone", "secret"); err == nil ||
			!strings.Contains(err.Error(), "WRONGPASS") {
			t.Errorf("AUTH of a deleted user at a restarting node: got %v, want WRONGPASS", err)
		}
	})
	t.Run("restart without quorum", func(t *testing.T) {
		harness.DoIdempotent(t, harness.Dial(t, c.Nodes[0].Plain), "ACL", "SETUSER", "kept", "on", ">secret", "+@all")
		harness.KillAll(t, c)
		startListening(t, c.Nodes[0])
		conn := harness.Dial(t, c.Nodes[0].Plain)
		harness.Do(t, conn, "AUTH", "kept", "secret")
		if harness.Do(t, conn, "ACL", "GETUSER", "kept").IsNull() ||
			len(harness.Do(t, conn, "CONFIG", "GET", "maxmemory").Elems) != 2 {
			t.Error("the node does not report its users and settings")
		}
	})
}

func mustSucceed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// startListening starts a node, and returns at the first moment at which a client can connect.
func startListening(t *testing.T, n *localcluster.Node) {
	t.Helper()
	mustSucceed(t, n.Start())
	for deadline := time.Now().Add(harness.Patience); time.Now().Before(deadline); {
		if conn, err := net.Dial("tcp", n.Plain); err == nil {
			mustSucceed(t, conn.Close())
			return
		}
		time.Sleep(time.Millisecond) // real time: the client must race the node's peers
	}
	t.Fatal("the node does not listen")
}

func TestSwitchoverEvictsNothing(t *testing.T) {
	options := localcluster.Options{Nodes: 1, Shards: 2}
	a, b := harness.Start(t, options), harness.Start(t, options)
	for _, setting := range []string{"feed=true", "max-bytes=2MiB", "maxmemory-policy=allkeys-lru"} {
		harness.Change(t, a, "set", setting)
	}
	harness.Change(t, b, "set", "follow=katakv://"+a.Nodes[0].Plain)
	awaitFollowed(t, b, time.Now())
	harness.Change(t, b, "promote")
	harness.Change(t, b, "set", "max-bytes=0")
	harness.Change(t, a, "demote", "katakv://"+b.Nodes[0].Plain)
	keys := harness.Bulk{Count: 10_000, ValueBytes: 1000}
	keys.Write(t, b.Nodes[0])
	awaitFollowed(t, a, time.Now())
	harness.Change(t, a, "switchover")
	if limit := harness.View(t, a.Nodes[0]).Settings.Limits[0]; limit.MaxBytes != 0 {
		t.Fatalf("the former primary has kept its limit %v", limit)
	}

	harness.Change(t, b, "set", "max-bytes=2MiB")
	harness.WantFailure(t, 1, "may evict keys", "switchover", "--addr", b.Nodes[0].HTTP)
	keys.Read(t, a.Nodes[0])
	keys.Read(t, b.Nodes[0])
}

func TestRestoreAvoidsPausedNode(t *testing.T) {
	c := harness.Start(t, localcluster.Options{Nodes: 3, Shards: 3})
	harness.SpreadLeaders(t, c)
	keys, dir := harness.Bulk{Count: 10_000, ValueBytes: 1000}, filepath.Join(t.TempDir(), "backup")
	keys.Write(t, c.Nodes[0])
	harness.Change(t, c, "backup", dir)
	harness.DoIdempotent(t, harness.Dial(t, c.Nodes[0].Plain), "FLUSHALL")

	// The node at --addr is paused once it has reported the cluster as healthy and empty.
	paused := c.Nodes[1]
	pause := sync.OnceValue(paused.Pause)
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: paused.HTTP})
	proxy.ModifyResponse = func(r *http.Response) error {
		if r.Request.URL.Path == "/v1/databases" {
			return pause()
		}
		return nil
	}
	front := httptest.NewServer(proxy)
	defer front.Close()
	began := time.Now()
	result := harness.RunKatakv(t, "restore", dir, "--addr", front.Listener.Addr().String())
	require.Figure(t, "restore with a paused node", time.Since(began).Seconds(), "s")
	keys.Seed++ // frames that were sent to the paused node must not overwrite these values
	keys.Write(t, c.Nodes[0])
	mustSucceed(t, paused.Resume())
	if result.Code != 0 {
		t.Fatalf("katakv restore: %+v", result)
	}
	harness.WaitReady(t, c)
	keys.Read(t, paused)
}
