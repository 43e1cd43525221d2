package server

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/api/auth"
	"github.com/katakv/katakv/internal/api/dispatch"
	"github.com/katakv/katakv/internal/api/server/clusterinfo"
	"github.com/katakv/katakv/internal/api/server/control"
	"github.com/katakv/katakv/internal/api/server/fanout"
	"github.com/katakv/katakv/internal/api/server/monitoring"
	"github.com/katakv/katakv/internal/api/server/parameters"
	"github.com/katakv/katakv/internal/api/server/pubsub"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/activity"
	"github.com/katakv/katakv/internal/node/router"
)

// Server serves one Redis listener.
type Server struct {
	config Config

	// ctx is cancelled when running batches must stop.
	ctx    context.Context
	cancel context.CancelFunc
	group  sync.WaitGroup

	// stopping is set once, before the connections are dismissed.
	stopping atomic.Bool
	stopOnce sync.Once
	// suspended is set by Suspend to a channel that is closed when commands may run again.
	suspended atomic.Pointer[chan struct{}]
	// lastAnswered is the id of the connection that has last answered commands on its own goroutine.
	lastAnswered atomic.Uint64

	mu struct {
		sync.Mutex
		conns map[uint64]*conn
	}

	// renames is nil unless commands are renamed.
	renames *access.Renames
	idle    idleTimeout

	// warned has the monotonic time of each message of warnRarely.
	warned sync.Map

	// pauses is shared by the ports of the node.
	pauses *dispatch.Pauses
	// blocked is how many clients wait for the end of a CLIENT PAUSE, or for elements.
	blocked atomic.Int64

	keyspace   *fanout.Port
	cluster    clusterinfo.Cluster
	auth       *auth.Authenticator
	recorder   *monitoring.Recorder
	info       *monitoring.Info
	keys       *activity.Keyspace
	parameters *parameters.Table
	pubsub     *pubsub.Port
}

// New builds a server; it does nothing before [Server.Start].
func New(config Config) *Server {
	config = config.withDefaults()
	s := &Server{config: config}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.pauses = config.Clients.pauses
	s.mu.conns = make(map[uint64]*conn)
	s.auth = auth.New(config.Logger)
	s.cluster.Backend = config.Backend
	s.keys = config.Activity.NewKeyspace(s.countedRanges, s.clustered())
	s.keyspace = &fanout.Port{
		Context: s.ctx, Now: config.Now, KillScripts: config.KillScripts,
		FlushPeerScripts: config.FlushPeerScripts, CountKeysSoon: s.keys.CountSoon,
		MaxListedBytes: config.MaxListedBytes, FindPeerScript: config.FindPeerScript, Pins: config.Pins,
	}
	if s.clustered() && config.SlotsLostFor != nil {
		s.keyspace.Coverage = fanout.NewCoverage(config.Activity, config.Monotonic, config.SlotsLostFor)
	}
	s.recorder = monitoring.NewRecorder(config.Now, config.ResidentBytes)
	_, port := control.HostPort(s.Addr().String())
	s.info = monitoring.NewInfo(monitoring.InfoConfig{
		Backend: config.Backend, Port: s, Recorder: s.recorder, Version: config.Version, RedisVersion: RedisVersion,
		Mode: s.modeName(), Clustered: s.clustered(), TCPPort: port, MaxConnections: config.MaxOpen,
		LimitedBytes: config.LimitedBytes, Savers: s.savers(),
	})
	s.idle.changed = make(chan struct{}, 1)
	table := parameters.Config{
		Context: s.ctx, Backend: config.Backend, Auth: s.auth, Recorder: s.recorder, LogLevel: config.LogLevel,
		Clustered: s.clustered(), TCPPort: port, Databases: s.databases(), MaxConnections: config.MaxOpen,
		MaxValueBytes: config.Limits.MaxValueBytes, IdleTimeout: &s.idle, MostConnections: MostConnections(),
		SyncMode: config.SyncMode, OutputBuffers: config.Pushes,
	}
	if !s.clustered() {
		table.Peers, table.Hub = s.clientPeers, config.Activity
	}
	s.useDirectives(&table)
	s.parameters = parameters.New(table)
	s.pubsub = &pubsub.Port{
		Context: s.ctx, Group: &s.group, Backend: config.Backend, Auth: s.auth, Refusals: config.Refusals,
		Activity: config.Activity, Scope: s.scope(), WriteTimeout: config.WriteTimeout,
		CountSent: s.recorder.CountSent, Find: config.Clients.find, Locate: s.locateClient,
		QueuedReplyBytes: queuedFlushes * smallReplyBytes(&config.Memory.Replies),
		Budget:           config.Pushes, CountOverLimit: s.recorder.CountOverOutputLimit, Clustered: s.clustered(),
	}
	config.Clients.addPort(s)
	return s
}

// Start accepts connections in the background until [Server.Stop]. Call it once.
func (s *Server) Start() {
	s.config.Logger.Info("redis port open", "address", s.Addr().String(), "mode", s.modeName(),
		"maxclients", s.config.MaxOpen.Load())
	s.group.Go(s.acceptLoop)
	s.group.Go(s.closeIdleLoop)
}

// Addr returns the listener's address.
func (s *Server) Addr() net.Addr { return s.config.Listener.Addr() }

// Connections returns the number of open connections.
func (s *Server) Connections() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.mu.conns)
}

// Metrics returns the port's counters.
func (s *Server) Metrics() monitoring.Metrics { return s.recorder.Metrics(s.Connections()) }

// ConnectionLimit returns the count of open connections and its bound, for other ports that share them.
func (s *Server) ConnectionLimit() (open, limit *atomic.Int64) {
	return s.config.Open, s.config.MaxOpen
}

// Reclaim has other ports close idle connections, and reports whether the count of [Server.ConnectionLimit] is then
// within its bound.
func (s *Server) Reclaim() bool {
	if s.config.Reclaim == nil {
		return false
	}
	s.config.Reclaim()
	return s.config.Open.Load() <= s.config.MaxOpen.Load()
}

// Stop closes the listener, dismisses every connection, and waits up to StopGrace for them to close. If a connection
// hangs in a state engine that has failed, Stop returns without it. Stop may be called again, and without Start.
func (s *Server) Stop() {
	s.stopOnce.Do(func() {
		s.MoveShardSubscribers()
		s.stopping.Store(true)
		s.idle.wake()
		if err := s.config.Listener.Close(); err != nil && !errors.Is(err, net.ErrClosed) {
			s.config.Logger.Warn("close listener", "error", err)
		}
		s.dismissAll()
		grace, endGrace := context.WithTimeout(context.Background(), s.config.StopGrace)
		// Once the grace period is over, cancel the running batches and close the remaining sockets by force.
		settled := context.AfterFunc(grace, func() {
			s.cancel()
			for _, c := range s.connections() {
				go c.link.kill() // in a goroutine of its own: it waits for a read that hangs in the engine
			}
		})
		s.await()
		settled()
		endGrace()
		s.cancel()
		s.config.Logger.Debug("redis port closed", "address", s.Addr().String())
	})
}

// await waits for all goroutines, but not longer than stuckAfter beyond StopGrace.
func (s *Server) await() {
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		s.group.Wait()
	}()
	if clock.SleepUnless(ended, s.config.StopGrace+stuckAfter) {
		s.config.Logger.Error("some connections did not close in time: stopping without them",
			"address", s.Addr().String())
	}
}

// acceptLoop accepts connections until the listener is closed. Other errors, mostly from too many open files, are
// retried after a pause.
func (s *Server) acceptLoop() {
	logged := "" // the last failure: the same one is logged once
	for {
		nc, err := s.config.Listener.Accept()
		switch {
		case err == nil:
			logged = ""
			s.accept(nc)
		case s.stopping.Load() || errors.Is(err, net.ErrClosed):
			return
		default:
			if text := err.Error(); text != logged {
				logged = text
				s.config.Logger.Warn("accept connection", "error", err)
			}
			clock.SleepUnless(s.ctx.Done(), acceptRetry)
		}
	}
}

// tooManyText is the error for a refused connection, in Redis's words.
const tooManyText = "-ERR max number of clients reached\r\n"

// accept starts serving a connection, or refuses it.
func (s *Server) accept(nc net.Conn) {
	if s.deniesRemote(nc) {
		s.recorder.CountRefused()
		s.group.Go(func() { Refuse(nc, DeniedText) })
		return
	}
	c, d := newConn(s, nc, nil)
	if s.add(c) {
		if s.stopping.Load() {
			c.link.dismiss() // Stop may have missed it
		}
		s.recorder.CountAccepted()
		s.group.Go(func() { s.serve(c, d) })
		return
	}
	s.recorder.CountRefused()
	s.RecordTooManyClients(nc.RemoteAddr())
	// A new socket takes one line without waiting. If it does not, the client gets no reason.
	_ = nc.SetWriteDeadline(deadline(lingerTimeout))
	_, _ = nc.Write([]byte(tooManyText))
	_ = nc.Close()
}

// Serve serves a connection that has a transport of its own, on the caller's goroutine and until it ends. nc provides
// only its addresses, its read deadline and Close.
func (s *Server) Serve(nc net.Conn, transport Transport) {
	c, d := newConn(s, nc, transport)
	if s.add(c) {
		s.serve(c, d)
	}
}

// serve runs a registered connection until it ends.
func (s *Server) serve(c *conn, d *driver) {
	defer c.memory.Release()
	defer s.remove(c)
	d.serve(c.status.id)
}

// add registers a new connection and gives it an id. It returns false if the ports of the node, which share the
// counter and the memory, have too many connections.
func (s *Server) add(c *conn) bool {
	c.status.id = s.config.Clients.newID(s.config.Backend.Topology())
	exceeded := s.config.Open.Add(1) > s.config.MaxOpen.Load()
	c.memory = s.config.Memory.Connections.Reserve()
	if exceeded && !s.Reclaim() || !c.memory.TryResize(reservedBytes) {
		s.config.Open.Add(-1)
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.conns[c.status.id] = c
	return true
}

// remove unregisters a closed connection.
func (s *Server) remove(c *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.mu.conns, c.status.id)
	s.config.Open.Add(-1)
}

// connections returns the open connections, sorted by id.
func (s *Server) connections() []*conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := slices.AppendSeq(make([]*conn, 0, len(s.mu.conns)), maps.Values(s.mu.conns))
	slices.SortFunc(all, func(a, b *conn) int { return cmp.Compare(a.status.id, b.status.id) })
	return all
}

// connection returns the open connection with an id, or nil.
func (s *Server) connection(id uint64) *conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.conns[id]
}

// clustered reports whether this is the cluster port.
func (s *Server) clustered() bool { return s.config.Mode == router.Redirect }

// modeName is the server's mode in Redis's words.
func (s *Server) modeName() string {
	if s.clustered() {
		return "cluster"
	}
	return "standalone"
}

// ClientCounts implements [monitoring.Port].
func (s *Server) ClientCounts() monitoring.ClientCounts {
	return monitoring.ClientCounts{
		Connected: s.Connections(), Blocked: int(s.blocked.Load()), BlockingKeys: s.blockingKeys(),
		InputBytes: s.config.Memory.Input.Used(), ReplyBytes: s.config.Memory.Replies.Used(),
	}
}

// ClientBytes returns about how much memory the connections take.
func (s *Server) ClientBytes() (bytes int64) {
	for _, c := range s.connections() {
		bytes += c.status.memory()
	}
	return bytes
}
