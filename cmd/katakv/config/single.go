package config

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/katakv/katakv/internal/store/datadir"
)

// ImageVariable is no setting, and [EnvName] returns its full name. The container image sets it. Its listen addresses
// depend on whether the node is single, so the image cannot set them itself.
const ImageVariable = "in-image"

const (
	singleData        = "katakv-single" // katakv-data belongs to 'katakv up'
	singlePlainListen = "0.0.0.0:6379"
)

// allInterfaces has the default ports on all interfaces.
var allInterfaces = Addresses{"0.0.0.0:7100", "0.0.0.0:7200", "0.0.0.0:7300", "0.0.0.0:7400"}

// clusterSettings are the settings that indicate a cluster member. If one is given, the container image does not
// default to a single node.
var clusterSettings = []string{
	"join", "peer-listen",
	"advertise-peer", "advertise-cluster", "advertise-plain", "advertise-http", "advertise-sentinel",
}

// origin is where a setting got its value, in rising precedence.
type origin int

const (
	originDefault origin = iota
	originFile
	originEnvironment
	originFlag
)

// applyMode decides whether the node runs as a single node, in place of one Redis server, or as a cluster member. It
// then sets the defaults that depend on that: listen addresses, data directory and password. In the container image, a
// new node is single unless it has cluster settings. origins has the source of each setting's value.
func (c *Config) applyMode(origins map[string]origin, lookup func(string) (string, bool)) error {
	given := func(name string) bool { return origins[name] != originDefault }
	if password, set := lookup(EnvName(PasswordVariable)); set {
		c.Password = password
	}
	if c.Redis != nil {
		return c.applyRedis(given, lookup)
	}
	value, set := lookup(EnvName(ImageVariable))
	image := set && value == "true"
	if image && !given("single") {
		// A single node stays one when it gets cluster settings, because its clients still use port 6379.
		id, _, err := datadir.Peek(c.Data)
		// A peer list without any address of the node is that of single nodes, which find themselves in it.
		undecided := err != nil || id.Empty() || given("peers")
		c.Single = id.Single || undecided && !slices.ContainsFunc(clusterSettings, given)
	}
	if !c.Single {
		if image {
			c.setListen(allInterfaces, origins, originFile) // like variables, they override the file
		}
		if user, set := lookup(EnvName(UserVariable)); set {
			c.User = user
		}
		return nil
	}
	c.Data = cmp.Or(c.Data, singleData)
	if err := c.applyPeerList(given); err != nil {
		return err
	}
	listen := Default().Listen
	listen.Peer = c.Listen.Peer
	if c.Advertise.Peer != "" && !isLoopbackAddress(c.Advertise.Peer) {
		listen.Peer = allInterfaces.Peer
	}
	if image || c.peerPortOpen() { // nodes also use each other's HTTP ports
		listen.Cluster, listen.HTTP = allInterfaces.Cluster, allInterfaces.HTTP
	}
	listen.Plain = singlePlainListen
	c.setListen(listen, origins, originDefault)
	return c.checkSingleData()
}

// setListen sets the listen addresses to those in to, except for addresses that the operator has set in a source of
// higher precedence than limit. With originDefault, it thus replaces only defaults.
func (c *Config) setListen(to Addresses, origins map[string]origin, limit origin) {
	set := func(name string, field *string, address string) {
		if origins[name] <= limit {
			*field = address
		}
	}
	set("peer-listen", &c.Listen.Peer, to.Peer)
	set("cluster-listen", &c.Listen.Cluster, to.Cluster)
	set("plain-listen", &c.Listen.Plain, to.Plain)
	set("http-listen", &c.Listen.HTTP, to.HTTP)
}

// checkSingleData prevents two harmful starts of a single node whose cluster may have grown to several nodes. If the
// node has lost its data, it would create a second, empty cluster instead of rejoining. If it has lost its peer
// settings, it would listen where the other members cannot reach it.
func (c *Config) checkSingleData() error {
	id, m, err := datadir.Peek(c.Data)
	switch {
	case err != nil: // reported when the node opens the directory
	case id.Empty() && c.FormsAlone() && c.peerPortOpen():
		return fmt.Errorf("data directory %s is empty and the peer port is open, so this node may have lost its data: "+
			"add --join with a member's peer address, or, for a new cluster, start once without --peer-listen and "+
			"--advertise-peer", c.Data)
	case m != nil && len(m.Nodes) > 1 && !c.peerPortOpen():
		if self := m.Node(id.Node); self != nil && !isLoopbackAddress(self.Addresses.Peer) {
			return fmt.Errorf("data directory %s belongs to a cluster of %d nodes, which reach this node at %s: "+
				"set --peer-listen or --advertise-peer, or --peers", c.Data, len(m.Nodes), self.Addresses.Peer)
		}
	}
	return nil
}

// FormsAlone reports whether an empty node creates a cluster of one node.
func (c *Config) FormsAlone() bool { return c.Single && c.JoinPeers() == nil }

// StandsAlone reports whether the settings leave no way to other nodes.
func (c *Config) StandsAlone() bool { return c.FormsAlone() && !c.peerPortOpen() }

// peerPortOpen reports whether nodes on other machines can connect.
func (c *Config) peerPortOpen() bool {
	return c.Listen.Peer != "" && !isLoopbackAddress(cmp.Or(c.Advertise.Peer, c.Listen.Peer))
}

// Exposed reports whether a client port that [Config.Protected] governs listens beyond loopback. Health checks then
// warn if remote clients are refused for lack of a password.
func (c *Config) Exposed() bool {
	plain, _, _ := splitPlain(c.Listen.Plain) // validateAddresses reports errors
	if c.Redis != nil {
		plain = "" // protected-mode decides for that port, not Protected
	}
	return slices.ContainsFunc([]string{plain, c.Listen.Cluster, c.Listen.HTTP}, func(address string) bool {
		host, _, err := splitAddress(address)
		return err == nil && !isLoopback(host)
	})
}

func isLoopbackAddress(address string) bool {
	host, _, _ := splitAddress(address) // validateAddresses reports errors
	return isLoopback(host)
}
