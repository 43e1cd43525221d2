package adminapi

import (
	"fmt"
	"net"
	"strings"
)

// Label returns the node's id for a text, with the name by which an operator knows the node: "n2 (redis-2)". That is
// the host name of its peer address without the domain, such as a Compose service or a pod. An IP address or localhost
// adds nothing.
func (n *NodeRow) Label() string {
	host, _, _ := net.SplitHostPort(n.Addresses.Peer) // host is empty after an error
	isIP := strings.Contains(host, ":") || net.ParseIP(host) != nil
	name, _, _ := strings.Cut(host, ".")
	if isIP || name == "" || name == "localhost" {
		return n.ID.String()
	}
	return fmt.Sprintf("%v (%s)", n.ID, name)
}
