package sentinel

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/auth"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/ops/affinity"
	"github.com/katakv/katakv/internal/placement"
)

// acceptRetry is the pause after a failed accept, which mostly means that the process has too many open files.
const acceptRetry = 100 * time.Millisecond

// Backend is the node as a sentinel uses it. All methods may be called from any goroutine.
type Backend interface {
	// Topology returns the node's view of the cluster. It is never nil.
	Topology() *router.Topology
	// Members returns the cluster map and a report on each of its nodes, in order; nil without a cluster.
	Members() (*placement.Map, []affinity.Report)
	// MembersChanged has a token after the map or the liveness of a node has changed.
	MembersChanged() <-chan struct{}
	// Responds reports whether a node answers a request before ctx ends.
	Responds(ctx context.Context, node katakv.NodeID) bool
	// Change changes the cluster map, and returns once this node has the new one.
	Change(ctx context.Context, change placement.Change) error
	// MarkSentinelUsed records that a client has asked for the master.
	MarkSentinelUsed()
	// ServesSentinelClients reports whether this node is the master, and any sentinel was asked for it.
	ServesSentinelClients() bool
}

// Config configures a [Server].
type Config struct {
	// Listener is closed by Stop. If it is nil, the server only disconnects the clients of the plain port when they
	// must fail over.
	Listener net.Listener
	Backend  Backend
	Logger   *slog.Logger

	MasterName string
	// RedisVersion is the version that HELLO and INFO report.
	RedisVersion string
	// RequireAuth refuses clients that the Redis ports would refuse. Without it, only SENTINEL FAILOVER needs a user.
	RequireAuth bool
	// Protected denies users without a password to clients on other machines.
	Protected bool

	// Open counts the connections of all ports of the node, and MaxConnections bounds it.
	Open           *atomic.Int64
	MaxConnections *atomic.Int64
	// Reclaim, unless nil, closes idle connections of other ports, and reports whether Open is then within its bound.
	Reclaim func() bool
	// TooManyClients, unless nil, is called for each client beyond that.
	TooManyClients func(client net.Addr)

	// DisconnectClients closes the connections of the plain port. It is called while a present or former master is
	// partitioned from the majority: many clients ask a sentinel again only after they have lost their connection.
	// It may be nil.
	DisconnectClients func()
	// DismissClients closes the connections of the plain port between commands. It is called after the master has
	// moved from this node to another, or the cluster has become a standby.
	DismissClients func()
	// Watchdog is how long the master may hang before the kernel kills its process; zero: forever.
	Watchdog time.Duration
	// WatchdogDeadlines gets a line whenever the watchdog is reset: the Unix time in milliseconds at which it will
	// fire, or 0 if it is disarmed. It must not block.
	WatchdogDeadlines io.Writer
}

// Server is the sentinel of one node.
type Server struct {
	config  Config
	auth    *auth.Authenticator
	started time.Duration

	ctx    context.Context
	cancel context.CancelFunc
	group  sync.WaitGroup

	// electable is set once a client may use this node although it was never the master: see replicas.go.
	electable atomic.Bool

	mu struct {
		sync.Mutex
		conns map[*conn]struct{}
	}
}

// New builds a server; it does nothing before [Server.Start].
func New(config Config) *Server {
	s := &Server{config: config, auth: auth.New(config.Logger), started: clock.Monotonic()}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.mu.conns = map[*conn]struct{}{}
	return s
}

// Start serves clients in the background until [Server.Stop]. Call it once.
func (s *Server) Start() {
	first := s.view()
	s.group.Go(func() { s.monitor(first) })
	if l := s.config.Listener; l != nil {
		s.config.Logger.Info("sentinel port open", "address", l.Addr().String(), "master", s.config.MasterName)
		s.group.Go(s.accept)
	}
}

// Stop closes the listener and all connections, and waits for their goroutines. It may be called twice.
func (s *Server) Stop() {
	if l := s.config.Listener; l != nil {
		_ = l.Close() // fails only the second time
	}
	s.cancel()
	s.group.Wait()
}

// accept serves each connection to the Sentinel port on its own goroutine, until the server stops or the listener is
// closed. Other errors are retried after a pause.
func (s *Server) accept() {
	for id := int64(1); s.ctx.Err() == nil; id++ {
		nc, err := s.config.Listener.Accept()
		switch {
		case err == nil:
			s.group.Go(func() { s.serve(newConn(s, nc, id)) })
		case errors.Is(err, net.ErrClosed):
			return
		default:
			clock.SleepUnless(s.ctx.Done(), acceptRetry)
		}
	}
}

// serve serves a connection until it ends or the server stops, and registers it meanwhile for the delivery of events.
// It rejects the connection if the node's ports together have too many.
func (s *Server) serve(c *conn) {
	defer c.close()
	defer context.AfterFunc(s.ctx, c.close)()
	defer s.config.Open.Add(-1)
	exceeded := s.config.Open.Add(1) > s.config.MaxConnections.Load()
	if exceeded && s.config.Reclaim != nil {
		exceeded = !s.config.Reclaim()
	}
	if exceeded {
		if s.config.TooManyClients != nil {
			s.config.TooManyClients(c.net.RemoteAddr())
		}
		c.fail("max number of clients reached")
		c.flush()
		return
	}
	s.mu.Lock()
	s.mu.conns[c] = struct{}{}
	s.mu.Unlock()
	c.serve()
	s.mu.Lock()
	delete(s.mu.conns, c)
	s.mu.Unlock()
}

func (s *Server) connections() []*conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.mu.conns))
}
