package admin_test

import (
	"bufio"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"testing"

	"github.com/katakv/katakv/internal/api/admin"
)

func TestTunnelServesOnlyBackups(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	backend := &fakeBackend{}
	s := admin.New(admin.Config{
		Listener: l, Backend: backend, KV: kvOf(backend), MaxConnections: served, Logger: slog.New(slog.DiscardHandler),
	})
	conn, other := net.Pipe()
	ended := make(chan struct{})
	go func() {
		s.ServeTunnel(other)
		close(ended)
	}()
	in := bufio.NewReader(conn)
	for path, want := range map[string]int{
		"/healthz": http.StatusOK, "/metrics": http.StatusNotFound, "/v1/kv/key": http.StatusNotFound,
		"/healthz/../metrics": http.StatusNotFound,
	} {
		fmt.Fprintf(conn, "HEAD %s HTTP/1.1\r\nHost: localhost\r\n\r\n", path)
		response, err := http.ReadResponse(in, &http.Request{Method: http.MethodHead})
		if err != nil {
			t.Fatal(err)
		}
		if response.Body.Close(); response.StatusCode != want {
			t.Errorf("%s: got %s, want %d", path, response.Status, want)
		}
	}
	conn.Close()
	<-ended
}
