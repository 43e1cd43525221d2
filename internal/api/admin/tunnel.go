package admin

import (
	"context"
	"net"
	"net/http"
	"sync"
)

// tunnelPaths are those that a connection to the Redis port may use: what backups, exports and restores need. The
// HTTP port does not apply all restrictions of the Redis port to the others.
var tunnelPaths = map[string]bool{
	"/healthz": true, "/v1/cluster": true, "/v1/databases": true, "/v1/backup": true, backupExtrasPath: true,
	takeSnapshotPath: true, sendSnapshotPath: true, restorePath: true, restoreExtrasPath: true,
}

// tunnelKey marks the context of such a request. The Redis port has applied its own protected mode to the client.
type tunnelKey struct{}

// ServeTunnel serves the HTTP requests on a connection to the Redis port, after KATA HTTP. It returns when the
// connection is closed, and needs no [Server.Start]. Requests authenticate as on the HTTP port.
func (s *Server) ServeTunnel(conn net.Conn) {
	l := &singleListener{conn: conn, closed: make(chan struct{})}
	server := newHTTPServer(s.config.Logger, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !tunnelPaths[r.URL.Path] {
			writeError(w, http.StatusNotFound, "not-found", "the Redis port serves only backups and restores")
			return
		}
		s.http.Handler.ServeHTTP(w, r)
	}))
	server.ConnContext = func(ctx context.Context, _ net.Conn) context.Context {
		return context.WithValue(ctx, tunnelKey{}, true)
	}
	server.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateClosed || state == http.StateHijacked {
			_ = l.Close() // never fails
		}
	}
	_ = server.Serve(l) // it ends with net.ErrClosed
}

// singleListener accepts one connection, and then blocks until it is closed.
type singleListener struct {
	conn     net.Conn
	accepted bool
	closed   chan struct{}
	once     sync.Once
}

// Accept implements [net.Listener].
func (l *singleListener) Accept() (net.Conn, error) {
	if !l.accepted {
		l.accepted = true
		return l.conn, nil
	}
	<-l.closed
	return nil, net.ErrClosed
}

// Close implements [net.Listener].
func (l *singleListener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

// Addr implements [net.Listener].
func (l *singleListener) Addr() net.Addr { return l.conn.LocalAddr() }
