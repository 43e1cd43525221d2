package daemon

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/katakv/katakv/internal/placement"
)

// openPorts has a node's listeners, and the addresses at which others reach them.
type openPorts struct {
	peer, cluster, plain, http net.Listener
	advertised                 placement.Addresses
	// sentinel is nil unless the settings open that port.
	sentinel           net.Listener
	advertisedSentinel string
	// outgoing is how the node speaks TLS to servers that are none of its nodes; nil: it speaks none.
	outgoing func() *tls.Config
	// certificateExpiry is nil without TLS.
	certificateExpiry func() time.Time
}

// listen opens all ports. If one fails, it closes the others.
func listen(cfg *Config) (*openPorts, error) {
	d := &openPorts{}
	var opened []net.Listener
	for _, port := range []struct {
		name, listen, advertise string
		listener                *net.Listener
		advertised              *string
	}{
		{"peer", cfg.Listen.Peer, cfg.Advertise.Peer, &d.peer, &d.advertised.Peer},
		{"cluster", cfg.Listen.Cluster, cfg.Advertise.Cluster, &d.cluster, &d.advertised.Cluster},
		{"plain", cfg.Listen.Plain, cfg.Advertise.Plain, &d.plain, &d.advertised.Plain},
		{"http", cfg.Listen.HTTP, cfg.Advertise.HTTP, &d.http, &d.advertised.HTTP},
		{"sentinel", cfg.Sentinel.Listen, cfg.Sentinel.Advertise, &d.sentinel, &d.advertisedSentinel},
	} {
		if port.listen == "" {
			continue
		}
		l, err := net.Listen("tcp", port.listen)
		if err != nil {
			for _, o := range opened {
				err = errors.Join(err, o.Close())
			}
			return nil, fmt.Errorf("open the %s port: %w: stop the process that uses it, or choose another --%s-listen",
				port.name, err, port.name)
		}
		opened = append(opened, l)
		*port.listener, *port.advertised = l, port.advertise
		if port.advertise == "" {
			*port.advertised = advertisable(port.listen, l, d.advertised.Peer)
		}
	}
	return d, nil
}

// advertisable returns the address to advertise for a listener: the host from the settings, and the actual port, which
// the kernel chooses if the settings say 0. A listener on all interfaces gets the host of the peer address.
func advertisable(address string, l net.Listener, peer string) string {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return l.Addr().String()
	}
	if host == "" || net.ParseIP(host).IsUnspecified() {
		host, _, _ = net.SplitHostPort(peer)
	}
	_, port, _ := net.SplitHostPort(l.Addr().String()) // always valid: the kernel's address
	return net.JoinHostPort(host, port)
}

// close closes all ports.
func (d *openPorts) close() {
	_ = d.peer.Close() // no connection was accepted yet
	d.closeClientPorts()
}

// closeClientPorts closes all ports except the peer port, which node.Open closes if it fails.
func (d *openPorts) closeClientPorts() {
	for _, l := range []net.Listener{d.cluster, d.plain, d.http, d.sentinel} {
		if l != nil {
			_ = l.Close() // no connection was accepted yet
		}
	}
}
