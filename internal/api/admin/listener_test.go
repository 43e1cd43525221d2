package admin_test

import (
	"bufio"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/api/admin"
	"github.com/katakv/katakv/internal/base/account"
	"github.com/katakv/katakv/internal/node/refusals"
	"github.com/katakv/katakv/internal/testbed/require"
)

// smallPort is a server with few connections: 8 of its own, one spare, and up to 4 of a shared limit.
type smallPort struct {
	*admin.Server
	t           *testing.T
	address     string
	open, limit atomic.Int64
	refusals    *refusals.Recorder
}

const ownSlots, sharedSlots = 8, 4

// newSmallPort starts the server. A request for a key gets its status at once, and ends when its client disconnects.
func newSmallPort(t *testing.T, maxBorrowed int) *smallPort {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	p := &smallPort{t: t, address: l.Addr().String(), refusals: refusals.New()}
	p.limit.Store(sharedSlots)
	memory := account.New(account.Limits{Connections: (ownSlots + maxBorrowed) * admin.ConnectionBytes})
	p.Server = admin.New(admin.Config{
		Listener: l, Backend: &fakeBackend{clusterMap: testMap(t)}, Logger: slog.New(slog.DiscardHandler),
		OwnConnections: ownSlots, Refusals: p.refusals,
		Shared: admin.SharedConnections{Open: &p.open, Limit: &p.limit, Memory: &memory.Connections},
		KV: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_ = http.NewResponseController(w).Flush()
			<-r.Context().Done()
		}),
	})
	p.Start()
	t.Cleanup(p.Stop)
	return p
}

func (p *smallPort) dial() net.Conn {
	p.t.Helper()
	c, err := net.Dial("tcp", p.address)
	if err != nil {
		p.t.Fatal(err)
	}
	p.t.Cleanup(func() { _ = c.Close() })
	_ = c.SetDeadline(time.Now().Add(time.Minute))
	return c
}

// get returns the status of a request, or zero if the connection is closed.
func get(c net.Conn, path string) int {
	_, _ = fmt.Fprintf(c, "GET %s HTTP/1.1\r\nHost: x\r\n\r\n", path)
	r, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		return 0
	}
	endless := strings.HasPrefix(path, "/v1/kv") && r.StatusCode == http.StatusOK
	if !endless {
		_, _ = io.Copy(io.Discard, r.Body)
	}
	return r.StatusCode
}

// fill opens connections, each with one successful request.
func (p *smallPort) fill(count int, path string) (conns []net.Conn) {
	p.t.Helper()
	for i := range count {
		conns = append(conns, p.dial())
		if status := get(conns[i], path); status != http.StatusOK {
			p.t.Fatalf("connection %d: got status %d", i, status)
		}
		if strings.HasPrefix(path, "/v1/kv") {
			continue
		}
		// A client has the response before its connection counts as idle.
		for began := time.Now(); p.BusyConnections() > 0; runtime.Gosched() {
			if time.Since(began) > time.Minute {
				p.t.Fatalf("connection %d stays busy", i)
			}
		}
	}
	return conns
}

func (p *smallPort) wantOpen(want int64) {
	p.t.Helper()
	require.Eventually(p.t, time.Minute, func() error {
		if got := p.open.Load(); got != want {
			return fmt.Errorf("%d shared connections, want %d", got, want)
		}
		return nil
	})
}

func (p *smallPort) wantRefusal(words string) {
	p.t.Helper()
	if got := fmt.Sprint(p.refusals.Recent()); !strings.Contains(got, words) {
		p.t.Errorf("got the refusals %s, want %q", got, words)
	}
}

func countAnswering(conns []net.Conn) (n int) {
	for _, c := range conns {
		if get(c, "/healthz") == http.StatusOK {
			n++
		}
	}
	return n
}

func TestIdleConnectionsMakeRoom(t *testing.T) {
	for maxBorrowed, borrowed := range map[int]int{100: sharedSlots, 2: 2} {
		p := newSmallPort(t, maxBorrowed)
		conns := p.fill(30, "/v1/node")
		if got := countAnswering(conns); got != ownSlots+borrowed {
			t.Errorf("%d connections are kept, want %d", got, ownSlots+borrowed)
		}
		if get(conns[0], "/healthz") != 0 || get(conns[29], "/healthz") != http.StatusOK {
			t.Error("the oldest connection is kept, or the newest is closed")
		}
		p.wantRefusal("closed an idle HTTP connection")
		p.wantOpen(int64(borrowed))
		for _, c := range conns {
			_ = c.Close()
		}
		p.wantOpen(0)
	}
}

func TestRedisClientsReclaimOnlyBorrowedSlots(t *testing.T) {
	p := newSmallPort(t, 100)
	conns := p.fill(ownSlots+sharedSlots, "/v1/node")
	p.open.Add(1)
	p.Reclaim()
	p.wantOpen(sharedSlots)
	p.open.Add(sharedSlots)
	p.Reclaim()
	p.wantOpen(sharedSlots + 1)
	if got := countAnswering(conns); got != ownSlots {
		t.Errorf("%d connections are kept, want %d", got, ownSlots)
	}
}

func TestProbesPassBusyConnections(t *testing.T) {
	p := newSmallPort(t, 100)
	busy := p.fill(ownSlots+sharedSlots, "/v1/kv/a")
	p.dial() // it takes the spare slot, and sends nothing
	for path, want := range map[string]int{
		"/healthz": 200, "/readyz": 200, "/metrics": 200, "/v1/cluster": 200, "/v1/kv/a": 503,
	} {
		c := p.dial()
		if got := get(c, path); got != want {
			t.Errorf("%s: got status %d, want %d", path, got, want)
		}
		if get(c, path) != 0 {
			t.Errorf("%s: the connection keeps the spare slot", path)
		}
	}
	p.wantRefusal("too many HTTP connections")
	p.wantOpen(sharedSlots) // no busy connection was closed
	_ = busy[0].Close()
	p.wantOpen(sharedSlots - 1)
	p.fill(1, "/v1/kv/a")
}

func TestSilentConnectionsMakeRoom(t *testing.T) {
	p := newSmallPort(t, 100)
	for range ownSlots + sharedSlots + 5 {
		p.dial()
	}
	p.fill(1, "/healthz")
	p.wantRefusal("closed an idle HTTP connection")
}

func TestLargeHeadersAreBounded(t *testing.T) {
	p := newSmallPort(t, 100)
	long := "?" + strings.Repeat("k", 40<<10)
	for range 2 * ownSlots { // a request that has ended does not count
		_ = p.fill(1, "/healthz"+long)[0].Close()
	}
	p.wantOpen(0)
	p.fill(ownSlots, "/v1/kv/a"+long)
	if got := get(p.dial(), "/v1/kv/a"+long); got != http.StatusServiceUnavailable {
		t.Errorf("one more: got status %d", got)
	}
	p.wantRefusal("KiB of path and headers")
	p.fill(1, "/v1/kv/a")
}
