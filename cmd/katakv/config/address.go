package config

import (
	"errors"
	"fmt"
	"net/netip"
	"strconv"
	"strings"

	"github.com/katakv/katakv/internal/base/tlsconfig"
	"github.com/katakv/katakv/internal/placement"
)

// validateAddresses returns all errors in the node's listen, advertised and join addresses. It checks their syntax,
// that no port is exposed to the network without protection, and that no two ports share an address.
func (c *Config) validateAddresses() []error {
	var errs []error
	taken := map[string]string{}
	plain, socket, err := splitPlain(c.Listen.Plain)
	switch {
	case err != nil:
		return []error{invalid("plain-listen", "%w", err)}
	case plain == "" && socket != "" && c.Sentinel.Listen != "":
		errs = append(errs, invalid("plain-listen", "Sentinel clients need a TCP address: add HOST:PORT"))
	}
	for _, endpoint := range []struct{ name, listen, advertise string }{
		{"peer", c.Listen.Peer, c.Advertise.Peer},
		{"cluster", c.Listen.Cluster, c.Advertise.Cluster},
		{"plain", plain, c.Advertise.Plain},
		{"http", c.Listen.HTTP, c.Advertise.HTTP},
		{"sentinel", c.Sentinel.Listen, c.Sentinel.Advertise},
	} {
		// A port may stay closed if it is the Sentinel port, if a Unix socket replaces it, or under `katakv
		// redis-server`.
		optional := endpoint.name == "sentinel" || endpoint.name == "plain" && socket != "" || c.Redis != nil
		if optional && endpoint.listen == "" {
			continue
		}
		host, port, err := splitAddress(endpoint.listen)
		if err != nil {
			errs = append(errs, invalid(endpoint.name+"-listen", "%w", err))
			continue
		}
		if err := c.checkExposure(endpoint.name, host, endpoint.listen); err != nil {
			errs = append(errs, err)
		}
		// Port 0 may repeat, because the kernel chooses a free port for each listener.
		if other, ok := taken[endpoint.listen]; ok && port != 0 {
			errs = append(errs, fmt.Errorf("%s-listen and %s-listen are both %s: give each a port of its own",
				other, endpoint.name, endpoint.listen))
		}
		taken[endpoint.listen] = endpoint.name
		if c.Single && (endpoint.name != "peer" || c.FindsItself()) && endpoint.advertise == "" {
			continue // a port on all interfaces is advertised with the host of the peer address
		}
		if err := checkAdvertised(host, endpoint.listen, endpoint.advertise); err != nil {
			errs = append(errs, invalid("advertise-"+endpoint.name, "%w", err))
		}
	}
	for _, address := range c.JoinPeers() {
		if err := CheckDialable(address); err != nil && c.Join != "" {
			errs = append(errs, invalid("join", "%w", err))
		}
	}
	return errs
}

// checkExposure returns an error if the named port would accept plaintext connections from other machines, unless
// InsecureListen allows that. With TLS required, nodes authenticate by certificate, and clients need a password or a
// certificate: see [Config.Protected]. A node that replaces one Redis server has exceptions for its client ports.
func (c *Config) checkExposure(name, host, address string) error {
	if c.InsecureListen || isLoopback(host) || c.Secured() && c.TLSMode == tlsconfig.Require {
		return nil
	}
	if name == "peer" && c.PeersAuthenticate() {
		return nil
	}
	if c.Redis != nil && name == "plain" {
		return nil // protected-mode decides
	}
	if c.Redis != nil && c.Listed() && name == "sentinel" {
		return nil // it has no data, and a password is no more exposed there than on the Redis port
	}
	if c.Single && c.Protected() && name != "peer" && name != "sentinel" {
		return nil // as in Redis, a password is enough
	}
	why, remedy := "this node has no TLS", "give it a certificate (--tls-cert, --tls-key, --tls-ca)"
	if c.Secured() {
		why, remedy = "with --tls-mode prefer it also accepts plaintext", "use --tls-mode require"
	}
	danger := "passwords and data could be read in transit"
	if name == "peer" {
		danger = "anyone who connects could read and change everything"
		if c.hasSecret() {
			why = "with --cluster-secret-mode prefer it also accepts plaintext"
			remedy = "use --cluster-secret-mode require"
		} else {
			remedy = "set " + EnvName(SecretVariable) + " (generate it with 'openssl rand -hex 32'), " + remedy
		}
	}
	return invalid(name+"-listen",
		"%s can be reached from other machines, and %s, so %s: %s, listen on 127.0.0.1, or, in a network "+
			"that you trust, add --insecure-listen", address, why, danger, remedy)
}

// checkAdvertised checks that clients and other nodes can dial the address that a port will advertise. Without an
// explicit one, the listen address is advertised, which therefore must not be a wildcard such as 0.0.0.0.
func checkAdvertised(listenHost, listen, advertised string) error {
	if advertised == "" {
		if isUnspecified(listenHost) {
			return fmt.Errorf("others cannot dial %s: set the HOST:PORT at which they reach this node", listen)
		}
		return nil
	}
	return CheckDialable(advertised)
}

// CheckDialable returns an error unless address can be the target of a connection. A wildcard host and port 0 are valid
// only for listening.
func CheckDialable(address string) error {
	host, port, err := splitAddress(address)
	switch {
	case err != nil:
		return err
	case isUnspecified(host) || port == 0:
		return fmt.Errorf("cannot dial %s: give a host and a port", address)
	}
	return nil
}

// splitAddress parses a "host:port" from the settings, with errors that tell the operator how to correct it. An IPv6
// host must be in brackets, and is returned without them. The length is limited because the cluster map stores
// addresses.
func splitAddress(address string) (host string, port uint16, err error) {
	if len(address) > placement.MaxAddressBytes {
		return "", 0, fmt.Errorf("the address is too long (%d bytes)", len(address))
	}
	i := strings.LastIndexByte(address, ':')
	if i < 0 {
		return "", 0, fmt.Errorf("%q has no port: write it like 127.0.0.1:7100", address)
	}
	host = address[:i]
	if strings.HasPrefix(host, "[") && strings.HasSuffix(host, "]") {
		host = host[1 : len(host)-1]
	} else if strings.ContainsRune(host, ':') {
		return "", 0, fmt.Errorf("%q: put the IPv6 address in brackets, like [::1]:7100", address)
	}
	if strings.ContainsAny(host, " \t\r\n/@") {
		return "", 0, errors.New("a host name cannot contain spaces, slashes or @: write HOST:PORT")
	}
	n, err := strconv.ParseUint(address[i+1:], 10, 16)
	if err != nil {
		return "", 0, fmt.Errorf("%q has no port between 0 and 65535", address)
	}
	return host, uint16(n), nil
}

// isLoopback reports whether host can only be reached from this machine. Any name other than localhost may resolve to
// another address.
func isLoopback(host string) bool {
	if strings.EqualFold(host, "localhost") {
		return true
	}
	ip, err := netip.ParseAddr(host)
	return err == nil && ip.Unmap().IsLoopback()
}

func isUnspecified(host string) bool {
	if host == "" {
		return true
	}
	ip, err := netip.ParseAddr(host)
	return err == nil && ip.Unmap().IsUnspecified()
}
