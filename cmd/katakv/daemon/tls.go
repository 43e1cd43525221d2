package daemon

import (
	"context"
	"log/slog"
	"net"
	"time"

	"github.com/katakv/katakv/internal/api/admin"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/secure"
	"github.com/katakv/katakv/internal/raft/transport"
)

// refreshInterval is how often a node checks whether its certificate files were replaced.
const refreshInterval = 2 * time.Second

// Replies to clients that connect without TLS to a port that requires it.
const (
	redisNeedsTLS = "-ERR this port speaks TLS only: connect with rediss:// or redis-cli --tls\r\n"
	httpNeedsTLS  = "HTTP/1.0 400 Bad Request\r\nContent-Type: application/json\r\nConnection: close\r\n\r\n" +
		`{"code":"needs-tls","message":"this port speaks TLS only: use https://, or --tls-ca with katakv",` +
		`"outcome":"not-applied"}` + "\n"
)

// secure adds TLS to all ports, and returns the function that connects to other nodes. Without TLS in the settings it
// changes nothing and returns nil. A goroutine reloads replaced certificates until ctx ends.
func (d *openPorts) secure(ctx context.Context, cfg *Config, logger *slog.Logger) (transport.DialFunc, error) {
	if !cfg.Secured() {
		return nil, nil
	}
	keeper, err := secure.Open(cfg.TLS, logger)
	if err != nil {
		return nil, err
	}
	d.certificateExpiry = keeper.Expiry
	go func() {
		for clock.SleepUnless(ctx.Done(), refreshInterval) {
			keeper.Refresh()
		}
	}()
	d.peer = secure.Listen(d.peer, secure.Port{
		Keeper: keeper, Mode: cfg.TLSMode,
		Nodes: true, Refusal: transport.NeedsTLS,
	})
	clients := secure.Port{
		Keeper: keeper, Mode: cfg.TLSMode, ClientCerts: cfg.TLSAuthClients,
		Refusal: redisNeedsTLS, Log: logger,
	}
	d.cluster, d.plain = secure.Listen(d.cluster, clients), secure.Listen(d.plain, clients)
	if d.sentinel != nil {
		d.sentinel = secure.Listen(d.sentinel, clients)
	}
	clients.Refusal = httpNeedsTLS
	d.http = secure.Listen(d.http, clients)
	if cfg.TLSMode == secure.Require {
		d.outgoing = keeper.ClientConfig
	}
	dial := func(ctx context.Context, address string) (net.Conn, error) {
		return keeper.Dial(ctx, cfg.TLSMode, address, transport.DialTCP)
	}
	admin.DialPeers(func(ctx context.Context, _, address string) (net.Conn, error) { return dial(ctx, address) })
	return dial, nil
}
