package daemon

import (
	"cmp"
	"context"
	"crypto/tls"
	"net"
	"os"
	"path/filepath"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/cmd/katakv/config"
	"github.com/katakv/katakv/cmd/katakv/contact"
	"github.com/katakv/katakv/internal/api/access"
)

// Instance distinguishes the servers in one container, for package contact.
func Instance() string { return os.Getenv(config.EnvName("data")) }

// offerContact lets the commands in the image that replaces Redis's connect without flags, until ctx ends. Call it
// before privileges are dropped, which may change the working directory.
func (r *redisServer) offerContact(ctx context.Context, ports *openPorts) {
	if !r.cfg.InRedisImage {
		return
	}
	details := contact.Details{Password: r.defaultPassword()}
	l := slices.MinFunc(ports.plainListeners, func(a, b plainListener) int { return a.distance() - b.distance() })
	if l.Unix() {
		details.Address = absolute(l.Address)
	} else {
		details.Address, details.TLS = l.localAddress().String(), l.RedisTLS || r.cfg.Secured()
	}
	if t := &r.cfg.Redis.TLS; l.RedisTLS {
		details.CertFile, details.KeyFile = absolute(t.CertFile), absolute(t.KeyFile)
		details.NeedsClientCert = t.ClientAuth == tls.RequireAndVerifyClientCert
	}
	if err := contact.Offer(ctx, Instance(), details); err != nil {
		r.logger.Info("commands such as 'katakv status' need --addr for this server", "error", err)
	}
}

// defaultPassword returns the configured password, or nil if a user line gives the default user another.
func (r *redisServer) defaultPassword() []byte {
	accounts := &r.cfg.Redis.Accounts
	password := []byte(cmp.Or(accounts.OverridePassword, accounts.Password))
	for _, user := range r.users {
		if user.Name() == katakv.DefaultUser && user.AcceptsHash(access.Hash(password)) {
			return password
		}
	}
	return nil
}

// distance ranks listeners for a local command, the best first. Protected mode, and a member that cannot serve, refuse
// addresses other than loopback.
func (l plainListener) distance() int {
	switch {
	case l.Unix():
		return 1
	case !l.localAddress().IP.IsLoopback():
		return 3
	case l.RedisTLS:
		return 2
	}
	return 0
}

// localAddress returns where this machine reaches a TCP listener.
func (l plainListener) localAddress() *net.TCPAddr {
	address := *l.Addr().(*net.TCPAddr)
	if address.IP.IsUnspecified() {
		if address.IP = net.IPv4(127, 0, 0, 1); l.Network == "tcp6" {
			address.IP = net.IPv6loopback
		}
	}
	return &address
}

func absolute(path string) string {
	full, _ := filepath.Abs(path) // empty if the working directory is gone
	return cmp.Or(full, path)
}
