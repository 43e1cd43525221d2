package daemon

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"strings"
	"syscall"
	"time"

	"github.com/katakv/katakv/cmd/katakv/config"
	"github.com/katakv/katakv/cmd/katakv/gate"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/transport"
)

// openPorts has a node's listeners, and the addresses at which others reach them. A port that is not open has an empty
// address, and a listener that never accepts.
type openPorts struct {
	peer, cluster, http net.Listener
	// plain merges plainListeners. It is nil until secure has added TLS to those.
	plain          *mergedListener
	plainListeners []plainListener
	advertised     placement.Addresses
	// keeper is nil unless the client ports refuse connections while the node cannot serve.
	keeper *gatekeeper
	// sentinel is nil unless the settings open that port.
	sentinel           net.Listener
	advertisedSentinel string
	// dial connects to other nodes; nil: without TLS.
	dial transport.DialFunc
	// guard authenticates other nodes. Like dial, it is set by secure.
	guard *peerGuard
	// outgoing returns the TLS configuration for connections to servers outside the cluster; nil: they use no TLS.
	outgoing func() *tls.Config
	// certificateExpiry is nil without TLS.
	certificateExpiry func() time.Time
}

// plainListener is an open endpoint of the plain port.
type plainListener struct {
	net.Listener
	config.Endpoint
}

// listen opens the node's configured ports, still without TLS, and determines the address that each advertises. If one
// fails, it closes the others.
func listen(cfg *Config) (*openPorts, error) {
	// An empty merged listener stands for a port that stays closed. The peer port is opened first, because ports on all
	// interfaces advertise its host.
	d := &openPorts{peer: merge(), cluster: merge(), http: merge()}
	if cfg.Redis != nil && cfg.Listed() {
		d.keeper = new(gatekeeper)
	}
	for _, port := range []struct {
		name, listen, advertise string
		listener                *net.Listener
		advertised              *string
	}{
		{"peer", cfg.Listen.Peer, cfg.Advertise.Peer, &d.peer, &d.advertised.Peer},
		{"cluster", cfg.Listen.Cluster, cfg.Advertise.Cluster, &d.cluster, &d.advertised.Cluster},
		{"http", cfg.Listen.HTTP, cfg.Advertise.HTTP, &d.http, &d.advertised.HTTP},
		{"sentinel", cfg.Sentinel.Listen, cfg.Sentinel.Advertise, &d.sentinel, &d.advertisedSentinel},
	} {
		if port.listen == "" {
			continue
		}
		l, err := d.listenNamed(port.name, port.listen)
		if err != nil {
			d.close()
			return nil, listenError(cfg, port.name, err)
		}
		*port.listener = l
		*port.advertised = cmp.Or(port.advertise, advertisable(port.listen, l, d.advertised.Peer))
	}
	if err := d.listenPlain(cfg); err != nil {
		d.close()
		return nil, listenError(cfg, "plain", err)
	}
	return d, nil
}

// listenNamed opens a port other than the plain one.
func (d *openPorts) listenNamed(name, address string) (_ net.Listener, err error) {
	if name != "sentinel" || d.keeper == nil {
		return net.Listen("tcp", address)
	}
	d.keeper.sentinel, err = gate.Bind(net.ListenConfig{}, "tcp", address)
	return d.keeper.sentinel, err
}

// listenPlain opens the TCP and Unix listeners of the plain port. Unless an advertised address is configured, it
// advertises the first TCP listener. Addresses that are optional and missing on this machine are skipped, but at least
// one listener must open.
func (d *openPorts) listenPlain(cfg *Config) error {
	var keepAlive time.Duration
	if cfg.Redis != nil {
		keepAlive = cfg.Redis.KeepAlive
	}
	d.advertised.Plain = cfg.Advertise.Plain
	for _, endpoint := range cfg.PlainEndpoints() {
		l, err := d.listenOn(&endpoint, keepAlive)
		if err != nil {
			return err
		}
		if l == nil {
			continue
		}
		d.plainListeners = append(d.plainListeners, plainListener{l, endpoint})
		if d.advertised.Plain == "" && !endpoint.Unix() {
			d.advertised.Plain = advertisable(endpoint.Address, l, d.advertised.Peer)
		}
	}
	if len(d.plainListeners) == 0 {
		return fmt.Errorf("this machine has none of the addresses: %w", syscall.EADDRNOTAVAIL)
	}
	return nil
}

// listenError wraps the error for a port that cannot be opened, and names the setting that the operator should change.
// For `katakv serve` that is a flag. `katakv redis-server` has no such flags, so it is a variable or one of Redis's
// directives.
func listenError(cfg *Config, port string, err error) error {
	setting := "--" + port + "-listen"
	if cfg.Redis != nil {
		if setting = config.EnvName(port + "-listen"); port == "plain" && cfg.Listen.Plain == "" {
			setting = "port, bind or unixsocket"
		}
	}
	if errors.Is(err, syscall.EADDRINUSE) {
		return fmt.Errorf("open the %s port: %w: stop the process that uses it, or choose another %s",
			port, err, setting)
	}
	return fmt.Errorf("open the %s port: %w: check %s", port, err, setting)
}

// advertisable returns the address to advertise for a listener: the host from the settings, and the actual port, which
// the kernel chooses if the settings say 0. A listener on all interfaces gets the host of the peer address, or loopback
// if the peer port is closed.
func advertisable(address string, l net.Listener, peer string) string {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return l.Addr().String()
	}
	if host == "" || net.ParseIP(host).IsUnspecified() {
		host, _, _ = net.SplitHostPort(peer)
	}
	_, port, _ := net.SplitHostPort(l.Addr().String()) // always valid: the kernel's address
	return net.JoinHostPort(cmp.Or(host, "127.0.0.1"), port)
}

// describePlain lists the addresses at which the plain port listens.
func (d *openPorts) describePlain() string {
	var addresses []string
	for _, l := range d.plainListeners {
		switch {
		case l.Unix():
			addresses = append(addresses, "unix://"+l.Address)
		case l.RedisTLS:
			addresses = append(addresses, l.Address+" (TLS)")
		default:
			addresses = append(addresses, l.Address)
		}
	}
	return strings.Join(addresses, ", ")
}

// close closes all ports.
func (d *openPorts) close() {
	_ = d.peer.Close() // no connection was accepted yet
	d.closeClientPorts()
}

// closeClientPorts closes all listeners except the peer port, which node.Open closes if it fails. It also works after a
// partial start, when some listeners are nil or those of the plain port are not merged yet.
func (d *openPorts) closeClientPorts() {
	listeners := []net.Listener{d.cluster, d.http, d.sentinel}
	if d.plain != nil {
		listeners = append(listeners, d.plain)
	}
	for _, l := range d.plainListeners {
		listeners = append(listeners, l)
	}
	for _, l := range listeners {
		if l != nil {
			_ = l.Close() // no connection was served yet
		}
	}
}
