package config

import (
	"errors"
	"io/fs"
	"net"
	"strconv"
	"strings"
)

// unixScheme begins the address of a Unix socket in plain-listen.
const unixScheme = "unix://"

// Endpoint is one listener of the plain port.
type Endpoint struct {
	// Network and Address are the arguments of [net.Listen].
	Network, Address string
	// Optional endpoints are skipped if the machine does not have their address.
	Optional bool
	// RedisTLS selects the certificate and options of Redis's tls-port.
	RedisTLS bool
	// Mode and Group are the permissions of a Unix socket. Zero values keep the defaults.
	Mode  fs.FileMode
	Group string
}

// Unix reports whether the endpoint is a Unix socket.
func (e *Endpoint) Unix() bool { return e.Network == "unix" }

// splitPlain parses a value of plain-listen, which is HOST:PORT, unix://PATH, or HOST:PORT,unix://PATH. It returns the
// TCP address and the socket path. Either may be empty.
func splitPlain(value string) (address, path string, _ error) {
	address, path, hasSocket := strings.Cut(value, unixScheme)
	address, separated := strings.CutSuffix(address, ",")
	if hasSocket && (path == "" || address != "" && !separated) || !hasSocket && separated {
		return "", "", errors.New("write HOST:PORT, unix://PATH, or both in this order with a comma between them")
	}
	return address, path, nil
}

// PlainEndpoints returns the TCP addresses and the Unix socket on which the plain port must listen. They come from the
// setting plain-listen. Under `katakv redis-server`, the directives port and unixsocket fill in what that setting
// omits, and tls-port adds TLS endpoints.
func (c *Config) PlainEndpoints() (endpoints []Endpoint) {
	address, path, _ := splitPlain(c.Listen.Plain) // validateAddresses reports errors
	if address != "" {
		endpoints = append(endpoints, Endpoint{Network: "tcp", Address: address})
	}
	socket := Endpoint{Network: "unix", Address: path}
	if redis := c.Redis; redis != nil {
		if c.Listen.Plain == "" {
			endpoints = c.boundEndpoints(redis.Port, false)
		}
		endpoints = append(endpoints, c.boundEndpoints(redis.TLS.Port, true)...)
		if socket.Mode, socket.Group = redis.UnixSocketMode, redis.UnixSocketGroup; path == "" {
			socket.Address = redis.UnixSocket
		}
	}
	if socket.Address != "" {
		endpoints = append(endpoints, socket)
	}
	return endpoints
}

// boundEndpoints returns one endpoint for port on each address of Redis's bind directive. As in Redis, port 0 means
// disabled. tls marks the endpoints as those of tls-port.
func (c *Config) boundEndpoints(port int, tls bool) (endpoints []Endpoint) {
	if port == 0 {
		return nil
	}
	for _, bind := range c.Redis.Bind {
		network := "tcp4" // with "tcp", 0.0.0.0 would also accept IPv6 clients
		if strings.Contains(bind.Host, ":") {
			network = "tcp6"
		}
		endpoints = append(endpoints, Endpoint{
			Network: network, Address: net.JoinHostPort(bind.Host, strconv.Itoa(port)),
			Optional: bind.Optional, RedisTLS: tls,
		})
	}
	return endpoints
}
