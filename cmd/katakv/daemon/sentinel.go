package daemon

import (
	"github.com/katakv/katakv/internal/api/sentinel"
	"github.com/katakv/katakv/internal/api/server"
	"github.com/katakv/katakv/internal/node"
	"github.com/katakv/katakv/internal/node/clientaffinity"
	"github.com/katakv/katakv/internal/node/mapchange"
	"github.com/katakv/katakv/internal/node/membership"
)

// newSentinel builds the server that emulates Redis Sentinel. A node without a Sentinel port has one too, because it
// can be the Sentinel master, and must then disconnect the clients of its plain port when the master changes. The
// Sentinel port shares the plain port's connection limit.
func newSentinel(
	cfg *Config, ports *openPorts, n *node.Node, plain *server.Server, out *Output,
) *sentinel.Server {
	open, limit := plain.ConnectionLimit()
	backend := struct {
		*node.Node
		*mapchange.Changer
		*clientaffinity.Director
		*membership.Directory
	}{n, n.Changes, n.Steering, n.Directory}
	disconnect := plain.Disconnect
	if ports.keeper != nil { // it disconnects clients itself
		disconnect = nil
	}
	return sentinel.New(sentinel.Config{
		Listener: ports.sentinel, Backend: backend, Logger: out.Logger, MasterName: cfg.Sentinel.MasterName,
		RequireAuth: cfg.Sentinel.Auth, Protected: cfg.Protected(), RedisVersion: server.RedisVersion,
		Open: open, MaxConnections: limit, DisconnectClients: disconnect, DismissClients: plain.Dismiss,
		Watchdog: cfg.Sentinel.Watchdog, WatchdogDeadlines: out.deadlines, TooManyClients: plain.RecordTooManyClients,
		Reclaim: plain.Reclaim,
	})
}
