package daemon

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"slices"
	"time"

	"github.com/katakv/katakv/cmd/katakv/redisconf"
	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/api/admin"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/tlsconfig"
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

// secure wraps the listeners in TLS as the settings require, and merges those of the plain port into one. Redis's
// tls-port has its own certificate. The other ports use the node's, except for a Unix socket, which has no TLS.
// A cluster secret replaces it on the peer port. Goroutines reload replaced certificates until ctx ends.
func (d *openPorts) secure(ctx context.Context, cfg *Config, logger *slog.Logger) (err error) {
	if secretIsPassword(cfg) {
		return errors.New("the cluster secret is also a client's password, which would give that client the rights " +
			"of a node: generate another secret with 'openssl rand -hex 32'")
	}
	var clients, redisClients *tlsconfig.Port
	if cfg.Secured() {
		if clients, err = d.secureNode(ctx, cfg, logger); err != nil {
			return err
		}
	}
	if cfg.Redis != nil && cfg.Redis.TLS.Port != 0 {
		if redisClients, err = d.openRedisTLS(ctx, &cfg.Redis.TLS, logger); err != nil {
			return err
		}
	}
	d.securePeers(cfg, clients)
	d.guard, err = newPeerGuard(cfg, logger)
	if err != nil {
		return err
	}
	var listeners []net.Listener
	for _, listener := range d.plainListeners {
		switch {
		case listener.RedisTLS:
			listeners = append(listeners, tlsconfig.Listen(listener, *redisClients))
		case clients != nil && !listener.Unix():
			listeners = append(listeners, tlsconfig.Listen(listener, *clients))
		default:
			listeners = append(listeners, listener)
		}
	}
	d.plain = merge(listeners...)
	return nil
}

// secureNode loads the node's certificate, wraps the cluster, Sentinel and HTTP listeners in TLS, and makes HTTP
// requests to other nodes use TLS. It returns the TLS options for the plain port, whose listeners the caller wraps
// one by one. Each port has a Refusal, which tells plaintext clients in their own protocol that TLS is required.
func (d *openPorts) secureNode(ctx context.Context, cfg *Config, logger *slog.Logger) (*tlsconfig.Port, error) {
	keeper, err := tlsconfig.Open(cfg.TLS, logger)
	if err != nil {
		return nil, err
	}
	d.keepReloading(ctx, keeper)
	clients := tlsconfig.Port{
		Keeper: keeper, Mode: cfg.TLSMode, ClientCerts: cfg.TLSAuthClients,
		Refusal: redisNeedsTLS, Log: logger,
	}
	d.cluster = tlsconfig.Listen(d.cluster, clients)
	if d.sentinel != nil {
		d.sentinel = tlsconfig.Listen(d.sentinel, clients)
	}
	httpClients := clients
	httpClients.Refusal = httpNeedsTLS
	d.http = tlsconfig.Listen(d.http, httpClients)
	if cfg.TLSMode == tlsconfig.Require {
		d.outgoing = keeper.ClientConfig
	}
	admin.DialPeers(func(ctx context.Context, _, address string) (net.Conn, error) {
		return keeper.Dial(ctx, cfg.TLSMode, address, transport.DialTCP)
	})
	return &clients, nil
}

// securePeers protects the peer port and the connections to other peer ports, with the cluster secret or else with the
// node's certificate. While a cluster adopts the secret, nodes without one connect as they did before. clients is the
// result of secureNode, or nil.
func (d *openPorts) securePeers(cfg *Config, clients *tlsconfig.Port) {
	port := tlsconfig.Port{Secret: cfg.Secret, Nodes: true, Refusal: transport.NeedsTLS}
	var withoutSecret tlsconfig.Dialer
	switch {
	case cfg.Secret != nil && cfg.SecretMode == tlsconfig.Require:
		port.Mode = tlsconfig.Require
	case clients != nil:
		port.Keeper, port.Mode = clients.Keeper, cfg.TLSMode
		withoutSecret = func(ctx context.Context, address string) (net.Conn, error) {
			return clients.Keeper.Dial(ctx, cfg.TLSMode, address, transport.DialTCP)
		}
	case cfg.Secret != nil:
		port.Mode, withoutSecret = tlsconfig.Prefer, transport.DialTCP
	default:
		return
	}
	d.peer, d.dial = tlsconfig.Listen(d.peer, port), transport.DialFunc(withoutSecret)
	if cfg.Secret != nil {
		d.dial = func(ctx context.Context, address string) (net.Conn, error) {
			return cfg.Secret.Dial(ctx, address, transport.DialTCP, withoutSecret)
		}
	}
}

// secretIsPassword reports whether the configuration gives a cluster secret to a user as a password.
func secretIsPassword(cfg *Config) bool {
	if cfg.Secret == nil {
		return false
	}
	hashes := []string{access.Hash([]byte(cfg.Password))}
	if cfg.NewCluster != nil && cfg.NewCluster.User != nil {
		hashes = append(hashes, cfg.NewCluster.User.Passwords...)
	}
	if cfg.Redis != nil {
		users, _ := cfg.Redis.Accounts.Users() // newRedisServer reports an error
		for _, user := range users {
			hashes = append(hashes, user.Record().Passwords...)
		}
	}
	return slices.ContainsFunc(hashes, cfg.Secret.Matches)
}

// openRedisTLS loads the certificate that Redis's tls-* directives name, keeps reloading it until ctx ends, and returns
// the TLS options for the listeners of tls-port. As in Redis, that port accepts no plaintext.
func (d *openPorts) openRedisTLS(ctx context.Context, t *redisconf.TLS, logger *slog.Logger) (*tlsconfig.Port, error) {
	files := tlsconfig.Files{Cert: t.CertFile, Key: t.KeyFile, CA: t.CAFile}
	keeper, err := tlsconfig.OpenServer(files, tlsconfig.ServerOptions{
		CADir: t.CADir, ClientAuth: t.ClientAuth,
		MinVersion: t.MinVersion, MaxVersion: t.MaxVersion, Ciphers: t.Ciphers,
	}, logger)
	if err != nil {
		return nil, err
	}
	d.keepReloading(ctx, keeper)
	return &tlsconfig.Port{Keeper: keeper, Mode: tlsconfig.Require, Refusal: redisNeedsTLS, Log: logger}, nil
}

// keepReloading starts a goroutine that reloads keeper's certificate files when they are replaced, until ctx ends. A
// node can have two certificates, its own and that of Redis's tls-port. It reports the expiry of the one passed here
// first.
func (d *openPorts) keepReloading(ctx context.Context, keeper *tlsconfig.Keeper) {
	if d.certificateExpiry == nil {
		d.certificateExpiry = keeper.Expiry
	}
	go func() {
		for clock.SleepUnless(ctx.Done(), refreshInterval) {
			keeper.Refresh()
		}
	}()
}
