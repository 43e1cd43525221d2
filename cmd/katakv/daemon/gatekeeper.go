package daemon

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"sync"

	"github.com/katakv/katakv/cmd/katakv/gate"
	"github.com/katakv/katakv/internal/api/server"
	"github.com/katakv/katakv/internal/node"
	"github.com/katakv/katakv/internal/ops/affinity"
)

// gatekeeper makes `katakv redis-server` with a peer list refuse clients while it cannot serve them, so that they try
// another node.
type gatekeeper struct {
	gate.Gate
	// sentinel is nil without a Sentinel port. It refuses connections only until its server starts, which then knows
	// when to send clients away.
	sentinel *gate.Socket
	// endStartup returns once the plain port's connections are left to its server.
	endStartup func()
}

// explainStartup answers the admin commands on the plain port, until the node's servers start.
func (k *gatekeeper) explainStartup(plain *mergedListener, peers string) {
	var explaining sync.WaitGroup
	l := plain.share()
	explaining.Go(func() {
		gate.Explain(l, fmt.Sprintf("this node does not serve yet: it is loading data, or waiting for its peers (%s). "+
			"Start all of them, and see this node's log", peers))
	})
	k.endStartup = func() {
		_ = l.Close() // never fails
		explaining.Wait()
	}
}

// plainClients returns the listener for the server of the plain port.
func (d *openPorts) plainClients() net.Listener {
	if d.keeper == nil {
		return d.plain
	}
	return d.keeper.Guard(d.plain)
}

// admitClients is called when the servers have started. It calls ready once the plain port lets clients in, which is at
// once unless the port has a gatekeeper. That runs until stop is called.
func (d *openPorts) admitClients(n *node.Node, plain *server.Server, logger *slog.Logger, ready func()) (stop func()) {
	if d.keeper == nil {
		ready()
		return func() {}
	}
	d.keeper.endStartup()
	if d.keeper.sentinel != nil {
		if err := d.keeper.sentinel.Listen(); err != nil {
			logger.Error("cannot open the Sentinel port: stop the process that uses it, and restart", "error", err)
		}
	}
	ctx, cancel := context.WithCancel(context.Background())
	go d.keeper.run(ctx, n, plain, logger, ready)
	return cancel
}

// portTaken is the state of a node that could serve, but has failed to listen.
const portTaken affinity.Refusal = "another process uses its port"

// run opens and closes the gate as [affinity.Serving] decides, until ctx ends.
func (k *gatekeeper) run(ctx context.Context, n *node.Node, plain *server.Server, logger *slog.Logger, ready func()) {
	var serving affinity.Serving
	before, served := affinity.NoCluster, false
	for running := true; running; running = n.Doze.Sleep(ctx.Done(), affinity.ServingInterval) {
		view := n.Steering.View()
		refusal := serving.Step(view)
		if refusal == before {
			continue
		}
		switch err := k.apply(before, refusal, plain); {
		case err != nil:
			if before != portTaken {
				logger.Error("cannot open the Redis port: stop the process that uses it", "error", err)
			}
			refusal = cmp.Or(refusal, portTaken)
		case refusal == "" && !served:
			served = true
			ready()
		case refusal == "":
			logger.Info("this node accepts clients again")
		case before == "" && refusal.Disconnects():
			logger.Warn("this node refuses clients and has disconnected them, because "+string(refusal),
				"unreachable", view.Unreachable())
		default:
			logger.Info("this node refuses clients, because " + string(refusal))
		}
		before = refusal
	}
}

// apply carries out a new decision. The port closes before the connections, so that no client returns to it.
func (k *gatekeeper) apply(before, now affinity.Refusal, plain *server.Server) error {
	if now == "" {
		return k.Open()
	}
	err := k.Refuse()
	if now.Disconnects() && !before.Disconnects() {
		k.DisconnectNewest()
		plain.Disconnect()
	}
	return err
}
