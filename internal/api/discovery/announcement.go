package discovery

import (
	"net/url"
	"strconv"
)

// Header is the HTTP response header that holds an encoded [Announcement].
const Header = "Katakv-Ports"

// Port is a kind of client port.
type Port string

// The client ports of a node.
const (
	Cluster Port = "cluster"
	Plain   Port = "plain"
	HTTP    Port = "http"
)

// Announcement is what a client port says about its node.
type Announcement struct {
	// Port is the port that answered.
	Port Port
	// Process identifies the node's process, and ClusterTag its cluster. Both are opaque. ClusterTag is empty until the
	// node is part of a cluster.
	Process, ClusterTag string
	// Addresses are the addresses of each port: the advertised one, then ":PORT" if the node listens on another number.
	Addresses map[Port][]string
	// SeparateDatabase0 means that the plain port and the cluster port show different keys as database 0.
	SeparateDatabase0 bool
	// Tunnels means that this port has the command KATA HTTP.
	Tunnels bool
}

// Encode returns the value of [Header], in the syntax of a URL query.
func (a Announcement) Encode() string {
	values := url.Values{
		"port": {string(a.Port)}, "process": {a.Process}, "cluster-tag": {a.ClusterTag},
		"separate-database-0": {strconv.FormatBool(a.SeparateDatabase0)}, "tunnels": {strconv.FormatBool(a.Tunnels)},
	}
	for port, addresses := range a.Addresses {
		values[string(port)] = addresses
	}
	return values.Encode()
}

// decode parses the value of [Header], in which a node lists its client ports. It ignores unknown fields, so that later
// releases can add some. ok is false if the header is missing or malformed.
func decode(header string) (a Announcement, ok bool) {
	values, err := url.ParseQuery(header)
	if err != nil || values.Get("process") == "" {
		return Announcement{}, false
	}
	return Announcement{
		Port: Port(values.Get("port")), Process: values.Get("process"), ClusterTag: values.Get("cluster-tag"),
		SeparateDatabase0: values.Get("separate-database-0") == "true", Tunnels: values.Get("tunnels") == "true",
		Addresses: map[Port][]string{
			Cluster: values[string(Cluster)], Plain: values[string(Plain)], HTTP: values[string(HTTP)],
		},
	}, true
}
