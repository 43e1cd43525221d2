package admin_test

import (
	"bufio"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/api/admin"
)

func TestTunnelServesOnlyItsPaths(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	backend := &fakeBackend{}
	s := admin.New(admin.Config{
		Listener: l, Backend: backend, KV: kvOf(backend), OwnConnections: served, Logger: slog.New(slog.DiscardHandler),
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

func TestTunnelPermissions(t *testing.T) {
	const hold, archive = `{"setHold":{"hold":true}}`, `{"setArchive":{"archive":"file:///archive"}}`
	for _, test := range []struct {
		name, user, path, change string
		redisServer              bool
		want                     int
	}{
		{"a change", "admin", "/apply", hold, true, http.StatusOK},
		{"without CONFIG SET", "reader", "/apply", hold, true, http.StatusForbidden},
		{"an archive", "admin", "/apply", archive, true, http.StatusForbidden},
		{"an archive in a batch", "admin", "/apply", `{"batch":{"steps":[` + hold + "," + archive + "]}}", true, http.StatusForbidden},
		{"a primary", "admin", "/apply", `{"setFollow":{"follow":"katakv://127.0.0.1:1"}}`, true, http.StatusForbidden},
		{"a change under serve", "admin", "/apply", hold, false, http.StatusNotFound},
		{"status under serve", "reader", "", "", false, http.StatusOK},
		{"protected mode of serve", "", "", "", false, http.StatusForbidden},
		{"redis-server has its own", "", "", "", true, http.StatusOK},
	} {
		backend := &fakeBackend{clusterMap: testMap(t)}
		request := httptest.NewRequest(http.MethodGet, "/v1/cluster"+test.path, strings.NewReader(test.change))
		if test.change != "" {
			request.Method = http.MethodPost
		}
		if test.user != "" {
			backend.clusterMap = guarded(t)
			request.SetBasicAuth(test.user, "right")
		}
		s := admin.New(admin.Config{
			Listener: disguisedListener{}, Backend: backend, KV: kvOf(backend), Logger: slog.New(slog.DiscardHandler),
			Protected: true, RedisServer: test.redisServer,
		})
		conn, other := net.Pipe() // counts as remote
		go s.ServeTunnel(other)
		go func() { _ = request.Write(conn) }()
		response, err := http.ReadResponse(bufio.NewReader(conn), request)
		if err != nil {
			t.Fatal(err)
		}
		if body, _ := io.ReadAll(response.Body); response.StatusCode != test.want {
			t.Errorf("%s: got %s %s, want %d", test.name, response.Status, body, test.want)
		}
		conn.Close()
	}
}
