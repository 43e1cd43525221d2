package e2e

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// TestIdleHTTPConnections holds more keep-alive connections than the HTTP port has of its own, and then more than the
// node's limit. Probes, commands and Redis clients are served throughout.
func TestIdleHTTPConnections(t *testing.T) {
	t.Parallel()
	count := harness.Sized(1500, 10_000)
	c := harness.Start(t, localcluster.Options{Shards: 2})
	n := c.Nodes[0]
	before := harness.Memory(t, n, "VmRSS")
	sockets := make([]net.Conn, count)
	each(sockets, func(i int) (err error) {
		if sockets[i], err = net.DialTimeout("tcp", n.HTTP, harness.Patience); err != nil {
			return err
		}
		t.Cleanup(func() { _ = sockets[i].Close() })
		return askHealth(sockets[i])
	}, t)
	perConnection := float64(harness.Memory(t, n, "VmRSS")-before) / float64(count) / 1024
	harness.Figure(t, "resident memory for each idle HTTP connection", perConnection, "KiB")
	each(sockets, func(i int) error { return askHealth(sockets[i]) }, t) // none was closed

	harness.Do(t, harness.Dial(t, n.Plain), "CONFIG", "SET", "maxclients", 100)
	for range 50 {
		harness.Do(t, harness.Dial(t, n.Plain), "PING")
	}
	for _, path := range []string{"/healthz", "/readyz", "/metrics", "/v1/kv"} {
		if got, err := harness.HTTPDo("GET", n.HTTP, path, nil, "Connection", "close"); err != nil || got.Status != http.StatusOK {
			t.Errorf("%s: got %d, %v", path, got.Status, err)
		}
	}
	const refusal = "closed an idle HTTP connection"
	harness.WaitForLog(t, n, refusal)
	harness.Eventually(t, func() error {
		return containsAll(harness.RunKatakv(t, "status", "--addr", n.HTTP).Stdout, refusal)
	})
}

// askHealth requests /healthz, and leaves the connection open.
func askHealth(socket net.Conn) error {
	_ = socket.SetDeadline(time.Now().Add(harness.Patience))
	if _, err := io.WriteString(socket, "GET /healthz HTTP/1.1\r\nHost: x\r\n\r\n"); err != nil {
		return err
	}
	response, err := http.ReadResponse(bufio.NewReader(socket), nil)
	if err != nil {
		return err
	}
	return response.Body.Close()
}
