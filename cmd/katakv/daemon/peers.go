package daemon

import (
	"context"
	"log/slog"
	"net"
	"slices"

	"github.com/katakv/katakv/internal/node/membership"
	"github.com/katakv/katakv/internal/raft/transport"
)

// meetPeers waits until a single node with a peer list may open its data, and completes its advertised addresses. The
// peer port answers for it until cfg.startup is closed.
func meetPeers(
	ctx context.Context, cfg *Config, ports *openPorts, volume membership.Volume, logger *slog.Logger,
) error {
	if !cfg.Listed() {
		return nil
	}
	cfg.startup = membership.Startup{
		Dir: cfg.Data, Peers: cfg.JoinPeers(), Dial: ports.dial, Guard: ports.guard, Logger: logger,
	}
	if ports.dial == nil {
		cfg.startup.Dial = transport.DialTCP
	}
	if !cfg.FindsItself() {
		cfg.startup.Self = ports.advertised.Peer
	}
	peer := merge(ports.peer)
	ports.peer, cfg.NewCluster.Snapshot = peer, volume.Snapshot
	err := cfg.startup.Run(ctx, peer.share(), volume)
	if err == nil && cfg.FindsItself() {
		logger.Info("found this node in the peer list", "address", cfg.startup.Self)
		ports.advertiseAs(cfg.startup.Self, cfg)
	}
	return err
}

// advertiseAs sets the peer address, and gives its host to the ports that listen on all interfaces.
func (d *openPorts) advertiseAs(peer string, cfg *Config) {
	d.advertised.Peer = peer
	update := func(advertised *string, configured, listen string, l net.Listener) {
		if configured == "" && listen != "" {
			*advertised = advertisable(listen, l, peer)
		}
	}
	update(&d.advertised.Cluster, cfg.Advertise.Cluster, cfg.Listen.Cluster, d.cluster)
	update(&d.advertised.HTTP, cfg.Advertise.HTTP, cfg.Listen.HTTP, d.http)
	update(&d.advertisedSentinel, cfg.Sentinel.Advertise, cfg.Sentinel.Listen, d.sentinel)
	if at := slices.IndexFunc(d.plainListeners, func(l plainListener) bool { return !l.Unix() }); at >= 0 {
		update(&d.advertised.Plain, cfg.Advertise.Plain, d.plainListeners[at].Address, d.plainListeners[at])
	}
}
