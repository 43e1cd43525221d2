package config

import (
	"cmp"
	"slices"
	"strings"

	"github.com/katakv/katakv"
)

// Formation has the settings with which nodes form a cluster by themselves.
type Formation struct {
	// Peers has the advertised peer addresses of all nodes, separated by commas; empty: no self-formation.
	Peers string
	// PasswordFile has the default user's password in the new cluster; empty: none.
	PasswordFile string
	// Settings has flags of `katakv cluster create` as NAME=VALUE, separated by commas.
	Settings string
}

// findings validates the settings with which nodes form a cluster from a peer list, and returns all errors. self is the
// node's advertised peer address. It is empty if the node finds itself. formsAlone says that the node creates a
// cluster of one, which needs no peer list.
func (f *Formation) findings(self string, formsAlone bool) (errs []error) {
	if f.Peers == "" {
		if f.PasswordFile != "" {
			errs = append(errs, invalid("initial-password-file", "it requires --peers"))
		}
		if f.Settings != "" && !formsAlone {
			errs = append(errs, invalid("initial-settings", "it requires --peers, or --single without --join"))
		}
		return errs
	}
	peers := strings.Split(f.Peers, ",")
	if len(peers) > katakv.MaxNodes {
		return []error{invalid("peers", "%d nodes exceed the limit of %d", len(peers), katakv.MaxNodes)}
	}
	for i, peer := range peers {
		if err := CheckDialable(peer); err != nil {
			errs = append(errs, invalid("peers", "%w", err))
		} else if slices.Contains(peers[:i], peer) {
			errs = append(errs, invalid("peers", "%s is listed twice", peer))
		}
	}
	// If the listed nodes lost their disks, they would form a second cluster without asking an unlisted member.
	if self != "" && !slices.Contains(peers, self) {
		errs = append(errs, invalid("peers", "this node, %s, is not listed: add it on all nodes "+
			"(with Helm, raise the value replicas instead of using kubectl scale)", self))
	}
	return errs
}

// Listed reports whether a node that replaces one Redis server has a peer list, and so is or becomes one of several.
func (c *Config) Listed() bool { return c.Single && c.Formation.Peers != "" }

// FindsItself reports whether the node learns its peer address by asking the listed nodes, so that all of them can have
// the same configuration.
func (c *Config) FindsItself() bool {
	host, _, _ := splitAddress(c.Listen.Peer) // validateAddresses reports errors
	return c.Listed() && c.Advertise.Peer == "" && isUnspecified(host)
}

// peerAddress returns the advertised peer address, or "" if the node finds itself.
func (c *Config) peerAddress() string {
	if c.FindsItself() {
		return ""
	}
	return cmp.Or(c.Advertise.Peer, c.Listen.Peer)
}

// applyPeerList gives the entries of a single node's peer list the default port, and opens the peer port for them.
func (c *Config) applyPeerList(given func(name string) bool) error {
	if !c.Listed() {
		return nil
	}
	peers := strings.Split(c.Formation.Peers, ",")
	for i := range peers {
		peers[i] = withPeerPort(peers[i])
	}
	c.Formation.Peers, c.Advertise.Peer = strings.Join(peers, ","), withPeerPort(c.Advertise.Peer)
	switch local := Default().Listen.Peer; {
	case given("peer-listen"):
	case isLoopbackAddress(c.Advertise.Peer), c.Advertise.Peer == "" && slices.Contains(peers, local):
		c.Listen.Peer = local
	default:
		c.Listen.Peer = allInterfaces.Peer
		// insecure-listen may be set only for the sake of clients. Without it, checkExposure reports the port.
		if c.FindsItself() && c.InsecureListen && !c.PeersAuthenticate() {
			return invalid("peers", "it opens the peer port, so give all nodes the same KATAKV_CLUSTER_SECRET, "+
				"such as the output of 'openssl rand -hex 32'")
		}
	}
	return nil
}

// withPeerPort adds the default peer port to a host without one.
func withPeerPort(address string) string {
	if address == "" || strings.Contains(address, ":") && !strings.HasSuffix(address, "]") {
		return address
	}
	_, port, _ := strings.Cut(allInterfaces.Peer, ":")
	return address + ":" + port
}
