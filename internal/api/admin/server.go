package admin

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/api/auth"
	"github.com/katakv/katakv/internal/api/discovery"
	"github.com/katakv/katakv/internal/base/doze"
	"github.com/katakv/katakv/internal/base/invariant"
	"github.com/katakv/katakv/internal/node/activity"
	"github.com/katakv/katakv/internal/node/pinning"
	"github.com/katakv/katakv/internal/node/refusals"
	"github.com/katakv/katakv/internal/store/disk"
)

// Limits of the HTTP port. It is used by health probes, monitoring, people, and clients of the key-value API, which
// sets its own limits for bodies and times.
const (
	// maxHeaderBytes allows the parameters prefix and start of a listing to have the largest key size, with each byte
	// percent-encoded, besides ordinary headers.
	maxHeaderBytes = 2*3*katakv.MaxKeyBytes + 32<<10

	// maxBodyBytes bounds the body of requests, except for those to httpapi and for a restore: see maxBody.
	maxBodyBytes      = 64 << 10
	readHeaderTimeout = 5 * time.Second
	readTimeout       = 10 * time.Second
	idleTimeout       = 2 * time.Minute

	// writeTimeout is for the slowest answer: checksums of all data.
	writeTimeout = 5 * time.Minute

	// stopTimeout is how long Stop waits for running requests.
	stopTimeout = 2 * time.Second
)

// Config configures a [Server]. Listener, Backend, KV and Logger are required.
type Config struct {
	// Listener is closed by Stop.
	Listener net.Listener
	Backend  Backend
	// Doze paces the periodic work; nil: it never slows down.
	Doze *doze.Gate
	// KV serves the requests that httpapi.Owns reports.
	KV     http.Handler
	Logger *slog.Logger
	// Protected refuses clients on other machines while the default user may do everything without a password.
	Protected bool
	// Exposed means that a client port listens beyond loopback. Health checks then warn about Protected.
	Exposed bool
	// Renames are the commands whose HTTP equivalents are denied; nil: none.
	Renames *access.Renames
	// Announce returns the value of discovery.Header for responses to /healthz; nil: there is no such header.
	Announce func() string
	// Vitals measures the node for /v1/history. One goroutine calls it, until Stop returns. If it is nil, the server
	// records neither history nor events.
	Vitals func() Vitals
	// OwnConnections is how many connections the port holds without borrowing from Shared; zero: DefaultOwnConnections,
	// or fewer if few files may be open.
	OwnConnections int
	Shared         SharedConnections
	// Refusals gets the refusals at limits; it may be nil.
	Refusals *refusals.Recorder
	// Peers carries requests between nodes; nil: they use the HTTP ports. It must not be receiving messages yet.
	Peers *activity.Hub
	// Pins makes a count of keys see one snapshot; nil: each shard has its own.
	Pins *pinning.Service
	// RedisServer says that the node runs as redis-server. Its Redis port then accepts changes of the cluster, and has
	// a protected mode of its own.
	RedisServer bool
	// KeptData, unless nil, reads what restores and snapshots have set aside.
	KeptData func() adminapi.KeptData
}

// Server serves one HTTP listener.
type Server struct {
	config   Config
	handler  *handler
	http     *http.Server
	listener *boundedListener
	stopping chan struct{} // closed by Stop
	group    sync.WaitGroup
	stopOnce sync.Once
}

// New builds the server of the HTTP port, which does nothing before [Server.Start]. Connections, header sizes and times
// are bounded, so that slow or numerous clients cannot exhaust the node.
func New(config Config) *Server {
	invariant.Check(config.Listener != nil && config.Backend != nil && config.KV != nil && config.Logger != nil,
		"admin: config is incomplete")
	stopping := make(chan struct{})
	users := auth.New(config.Logger)
	users.Renames = config.Renames
	h := newHandler(&authorizer{
		backend: config.Backend, auth: users, protected: config.Protected,
		listenAddress: config.Listener.Addr().String(),
	})
	h.exposed, h.requests.refusals, h.keptData = config.Exposed, config.Refusals, config.KeptData
	h.pins = config.Pins
	server := newHTTPServer(config.Logger,
		reportingPanics(admitting(announcing(config.Announce, h.mux(config.KV, stopping)))))
	server.ConnContext = func(ctx context.Context, conn net.Conn) context.Context {
		return context.WithValue(ctx, connectionKey{}, conn)
	}
	server.ConnState = func(conn net.Conn, state http.ConnState) {
		if state == http.StateIdle {
			conn.(*boundedConn).endRequest()
		}
	}
	own := cmp.Or(config.OwnConnections, min(DefaultOwnConnections, disk.MaxOpenFiles()/openFilesShare))
	s := &Server{
		handler:  h,
		config:   config,
		stopping: stopping,
		listener: newBoundedListener(config.Listener, own, config.Shared, config.Refusals),
		http:     server,
	}
	if config.Peers != nil {
		h.authorizer.relay = s
		activity.Handle(config.Peers, activity.QueryAdmin, s.serveRelayed)
	}
	return s
}

func newHTTPServer(logger *slog.Logger, handler http.Handler) *http.Server {
	return &http.Server{
		Handler:           handler,
		ReadHeaderTimeout: readHeaderTimeout,
		ReadTimeout:       readTimeout,
		WriteTimeout:      writeTimeout,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    maxHeaderBytes,
		ErrorLog:          slog.NewLogLogger(logger.Handler(), slog.LevelDebug),
	}
}

// announcing returns middleware that adds the node's discovery header to responses to /healthz. The header lists the
// node's client ports, so that a CLI command can find the port that it needs. announce may be nil.
func announcing(announce func() string, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if announce != nil && r.URL.Path == "/healthz" {
			w.Header().Set(discovery.Header, announce())
		}
		next.ServeHTTP(w, r)
	})
}

// Start serves the HTTP port in the background until [Server.Stop]. If Config.Vitals is set, it also starts the
// observer, which tracks the cluster's problems and events, and the recorder of the metrics for /v1/history. Call it
// once.
func (s *Server) Start() {
	if h, vitals := s.handler, s.config.Vitals; vitals != nil {
		s.group.Go(func() { h.observer.run(s.stopping, s.config.Doze) })
		s.group.Go(func() { h.recorder.run(func() reading { return h.read(vitals()) }, s.stopping) })
	}
	s.group.Go(func() {
		if err := s.http.Serve(s.listener); !errors.Is(err, http.ErrServerClosed) {
			s.config.Logger.Error("http port", "error", err)
		}
	})
}

// Reclaim closes idle connections that the port has borrowed from Config.Shared, while that limit is exceeded. A Redis
// port calls it before it refuses a client. It waits for no client.
func (s *Server) Reclaim() { s.listener.reclaim() }

// Stop closes the listener, waits up to stopTimeout for running requests, and closes every connection. It may be called
// again, and without Start.
func (s *Server) Stop() {
	s.stopOnce.Do(func() {
		close(s.stopping)
		ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
		defer cancel()
		if err := s.http.Shutdown(ctx); err != nil {
			_ = s.http.Close()
		}
		_ = s.config.Listener.Close() // without Start, net/http does not know the listener
		s.group.Wait()
	})
}
