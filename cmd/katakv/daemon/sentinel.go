package daemon

import (
	"time"

	"github.com/katakv/katakv/internal/api/sentinel"
	"github.com/katakv/katakv/internal/api/server"
	"github.com/katakv/katakv/internal/node"
	"github.com/katakv/katakv/internal/node/mapchange"
	"github.com/katakv/katakv/internal/node/membership"
	"github.com/katakv/katakv/internal/node/steering"
)

// switchTime is how long clients get to react to +switch-master before the old master executes commands again.
const switchTime = 200 * time.Millisecond

// newSentinel builds the node's sentinel. A node without a Sentinel port has one too, because it can be the master.
func newSentinel(
	cfg *Config, ports *openPorts, n *node.Node, plain *server.Server, out *Output,
) *sentinel.Server {
	open, limit := plain.ConnectionLimit()
	backend := struct {
		*node.Node
		*mapchange.Changer
		*steering.Director
		*membership.Directory
	}{n, n.Changes, n.Steering, n.Directory}
	return sentinel.New(sentinel.Config{
		Listener: ports.sentinel, Backend: backend, Logger: out.Logger, MasterName: cfg.Sentinel.MasterName,
		RequireAuth: cfg.Sentinel.Auth, Protected: cfg.Protected(), RedisVersion: server.RedisVersion,
		Open: open, MaxConnections: limit, DisconnectClients: plain.Disconnect, DismissClients: plain.Dismiss,
		Watchdog: cfg.Sentinel.Watchdog, WatchdogDeadlines: out.deadlines,
	})
}

// leave is the first step of a graceful shutdown. It sends load balancers and Sentinel clients elsewhere, and returns
// after the shutdown delay and the wait for a quorum, or when the node fails.
func leave(n *node.Node, plain *server.Server, cfg *Config) error {
	if n.Steering.ServesSentinelClients() {
		// Some clients react to +switch-master by closing their connections and repeating what had no reply. No write
		// may be running then.
		resume := plain.Suspend()
		n.Steering.Leave()
		time.Sleep(switchTime)
		resume()
	} else {
		n.Steering.Leave()
	}
	select {
	case <-time.After(cfg.ShutdownDelay):
	case err := <-n.Failed():
		return giveUp(n, err)
	}
	if cfg.ShutdownQuorumWait > 0 {
		if err := n.Steering.AwaitDispensable(cfg.ShutdownQuorumWait, n.Failed()); err != nil {
			return giveUp(n, err)
		}
	}
	return nil
}
