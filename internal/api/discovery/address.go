package discovery

import "github.com/katakv/katakv/internal/placement"

// In returns the address of this port among a node's addresses.
func (p Port) In(node placement.Addresses) string {
	switch p {
	case Cluster:
		return node.Cluster
	case Plain:
		return node.Plain
	default:
		return node.HTTP
	}
}
