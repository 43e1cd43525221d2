package admin

import (
	"context"
	"net"
	"net/http"
	"slices"
	"sync"

	"github.com/katakv/katakv/internal/api/httpapi"
	"github.com/katakv/katakv/internal/placement"
)

// tunnelPaths are those that a connection to the Redis port may use: what backups and the commands that show the
// cluster need. The HTTP port does not apply all restrictions of the Redis port to the others.
var tunnelPaths = map[string]bool{
	"/healthz": true, "/v1/cluster": true, "/v1/databases": true, "/v1/backup": true, backupExtrasPath: true,
	takeSnapshotPath: true, sendSnapshotPath: true, restorePath: true, restoreExtrasPath: true,
	"/readyz": true, httpapi.ActivityPath: true,
}

// tunnelChangePaths are added by Config.RedisServer. Other nodes always have an HTTP port, and their operators may rely
// on its address or a firewall to limit who changes the cluster.
var tunnelChangePaths = map[string]bool{
	"/v1/cluster/plan": true, "/v1/cluster/apply": true, "/v1/cluster/audit": true, "/v1/audit": true,
}

const needsHTTPPort = "this needs the node's HTTP port: open it with KATAKV_HTTP_LISTEN, and pass it as --addr"

// entrance says how a request has arrived. It is zero for the HTTP port.
type entrance struct {
	redisPort bool
	// admitted says that protected mode has admitted the client already, whichever user it names.
	admitted bool
}

type entranceKey struct{}

func entranceOf(r *http.Request) entrance {
	e, _ := r.Context().Value(entranceKey{}).(entrance)
	return e
}

// permits reports whether a change may come this way. No client of a Redis port may make the nodes write to a directory
// or connect to a server of its choice, just as Redis protects CONFIG SET dir.
func (e entrance) permits(change placement.Change) bool {
	return !e.redisPort || !slices.ContainsFunc(change.Steps(), func(c placement.Change) bool {
		return c.SetArchive != nil || c.SetArchiveKeep != nil || c.SetFollow != nil
	})
}

// ServeTunnel serves the HTTP requests on a connection to the Redis port, after KATA HTTP. It returns when the
// connection is closed, and needs no [Server.Start]. Requests authenticate as on the HTTP port.
func (s *Server) ServeTunnel(conn net.Conn) {
	from := entrance{redisPort: true, admitted: s.config.RedisServer || conn.LocalAddr().Network() == "unix"}
	s.serveConn(conn, from, func(r *http.Request) bool {
		return tunnelPaths[r.URL.Path] || s.config.RedisServer && tunnelChangePaths[r.URL.Path]
	})
}

// serveConn serves the allowed requests on a connection that is not one of the HTTP port, until it is closed.
func (s *Server) serveConn(conn net.Conn, from entrance, allowed func(*http.Request) bool) {
	l := &singleListener{conn: conn, closed: make(chan struct{})}
	server := newHTTPServer(s.config.Logger, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !allowed(r) {
			writeError(w, http.StatusNotFound, "not-found", needsHTTPPort)
			return
		}
		s.http.Handler.ServeHTTP(w, r)
	}))
	server.ConnContext = func(ctx context.Context, _ net.Conn) context.Context {
		return context.WithValue(ctx, entranceKey{}, from)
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
