package config

import (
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
// node's advertised peer address. formsAlone says that the node creates a cluster of one, which needs no peer list.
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
	if !slices.Contains(peers, self) {
		errs = append(errs, invalid("peers", "this node, %s, is not listed: add it on all nodes "+
			"(with Helm, raise the value replicas instead of using kubectl scale)", self))
	}
	return errs
}

// Listed reports whether a node that replaces one Redis server has a peer list, and so is or becomes one of several.
func (c *Config) Listed() bool { return c.Single && c.Formation.Peers != "" }
