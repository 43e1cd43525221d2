package bootstrap

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/placement"
)

// decide chooses the cluster map for a cluster creation from the status of all nodes. If all are empty, it plans a new
// map. Otherwise an earlier creation has begun or finished, and decide returns its map, provided that the nodes and
// options match it. It returns an error if these nodes must not become one cluster.
func decide(nodes []candidate, options Options) (*Result, error) {
	empty, active := 0, 0
	var member *candidate // any node that belongs to a cluster
	for i := range nodes {
		switch s := nodes[i].status; {
		case s.Empty:
			empty++
			continue
		case s.Active:
			active++
		}
		member = &nodes[i]
	}
	if member == nil {
		return plan(nodes, options)
	}
	if err := checkMembers(nodes, member); err != nil {
		return nil, err
	}
	m, err := agreedMap(nodes)
	if err != nil {
		return nil, err
	}
	if len(m.Nodes) != len(nodes) {
		return nil, fmt.Errorf("cluster %v has %d nodes, but %d were named: name the same nodes as when it was "+
			"created, in the same order, or give a new cluster nodes with empty data directories",
			m.Cluster, len(m.Nodes), len(nodes))
	}
	// No node is activated before all have prepared, so the empty one has lost its disk. Under its old id, it could
	// vote twice in one term.
	if active > 0 && empty > 0 {
		return nil, wipedError(nodes, member)
	}
	if err := cmp.Or(CheckSettings(m, options), checkUser(m, options.User)); err != nil {
		return nil, err
	}
	return &Result{Map: m, Existed: active == len(nodes), Resumed: active < len(nodes)}, nil
}

// Plan returns the first map of a new cluster with these nodes, or what is wrong with the options. The nodes get their
// ids in this order. Options.Peers is ignored.
func Plan(nodes []placement.Node, options Options) (*placement.Map, error) {
	if options.Cluster == 0 {
		return nil, errors.New("a new cluster needs an id that is not zero")
	}
	settings := placement.Settings{
		Replicas: options.Replicas, MaxValueBytes: options.MaxValueBytes, Consistency: options.Consistency,
		StrongReads: options.StrongReads, RequestRetention: options.RequestRetention,
		AutoSplit: options.Shards <= 0, // a number of shards that was asked for stays as it is
	}
	if settings.Replicas == 0 {
		settings.Replicas = min(DefaultReplicas, len(nodes))
	}
	// A cluster with shards on demand begins with one shard, and is split as it grows. That is the default for a single
	// node, which also gets DefaultReplicas once enough nodes have joined, unless a number was asked for.
	alone := len(nodes) == 1
	onDemand := options.Shards == AutoShards || options.Shards == 0 && alone
	shards := cmp.Or(options.Shards, placement.DefaultShards(len(nodes)))
	if onDemand {
		shards = 1
	}
	m, err := placement.Bootstrap(options.Cluster, nodes, shards, settings)
	if err != nil {
		return nil, err
	}
	m.Growth.Shards = onDemand
	if alone && options.Replicas == 0 {
		m.Growth.Replicas = DefaultReplicas
	}
	if m.FeatureLevel >= feature.PeerLogins {
		m.TokenKey = options.TokenKey
	}
	if options.User == nil {
		return m, nil
	}
	user := *options.User
	user.Since, user.Changed = m.Epoch, m.Epoch
	m.Users, m.TokenKey = []placement.User{user}, options.TokenKey
	return m, m.Validate()
}

// checkUser returns an error if the creation of a cluster asks for an initial user, and the existing cluster map lacks
// that user or its password.
func checkUser(m *placement.Map, wanted *placement.User) error {
	if wanted == nil {
		return nil
	}
	// During a change of the password, the user has the previous one too.
	user := m.User(wanted.Name)
	lacks := func(hash string) bool { return !slices.Contains(user.Passwords, hash) }
	if user != nil && !slices.ContainsFunc(wanted.Passwords, lacks) {
		return nil
	}
	return fmt.Errorf("cluster %v already exists, and user %s has a different password: change it with ACL SETUSER",
		m.Cluster, wanted.Name)
}

// plan returns the first cluster map for nodes that are all empty, from the zones, addresses and feature levels that
// they reported. It fails if a node runs a release that is too old.
func plan(nodes []candidate, options Options) (*Result, error) {
	members := make([]placement.Node, len(nodes))
	for i := range nodes {
		s := nodes[i].status
		if s.FeatureLevel < katakv.MinFeatureLevel {
			return nil, fmt.Errorf("%s supports feature level %d, and a cluster needs %d: start a newer katakv there",
				nodes[i].peer, s.FeatureLevel, katakv.MinFeatureLevel)
		}
		members[i] = placement.Node{Zone: s.Zone, Addresses: s.Addresses, FeatureLevel: s.FeatureLevel}
	}
	m, err := Plan(members, options)
	if err != nil {
		return nil, err
	}
	return &Result{Map: m}, nil
}

// checkMembers checks, before a cluster creation is resumed, that all nodes that are not empty belong to the same
// cluster as member. They must also be listed in the order of their ids, because a node's position in the list
// determines its id.
func checkMembers(nodes []candidate, member *candidate) error {
	for i := range nodes {
		s := nodes[i].status
		if s.Empty {
			continue
		}
		if s.Cluster != member.status.Cluster {
			return fmt.Errorf("node at %s belongs to cluster %v and node at %s to cluster %v: a new cluster needs "+
				"nodes with empty data directories",
				member.peer, member.status.Cluster, nodes[i].peer, s.Cluster)
		}
		if s.Node != katakv.NodeID(i+1) {
			return fmt.Errorf("node at %s is %v of cluster %v, but was named at position %d: name the nodes in their "+
				"original order, or give a new cluster nodes with empty data directories",
				nodes[i].peer, s.Node, s.Cluster, i+1)
		}
	}
	return nil
}

// WipedError says that some nodes of a running cluster have lost their data.
type WipedError struct {
	// Nodes are the ids of the empty nodes.
	Nodes   []katakv.NodeID
	cluster katakv.ClusterID
	peer    string // peer address of the first empty node
	member  string // peer address of a node that has its data
}

// Error explains why an empty node must not return under its id, and what to do.
func (e *WipedError) Error() string {
	return fmt.Sprintf("node at %s is empty, but cluster %v is already running. The node has lost its data and votes "+
		"as %v, and must not reuse that id: restart it with 'katakv serve --data DIR --join %s' and its other flags, "+
		"and run 'katakv dead %v'. It joins as a new node, and its replicas are rebuilt from the others",
		e.peer, e.cluster, e.Nodes[0], e.member, e.Nodes[0])
}

// wipedError returns a [WipedError] that names the empty nodes, or nil if there are none. It is for a cluster that is
// already running, where an empty node has lost its data. member is a node that still has its data.
func wipedError(nodes []candidate, member *candidate) error {
	e := &WipedError{cluster: member.status.Cluster, member: member.peer}
	for i := range nodes {
		if nodes[i].status.Empty {
			e.Nodes = append(e.Nodes, katakv.NodeID(i+1))
			e.peer = cmp.Or(e.peer, nodes[i].peer)
		}
	}
	if len(e.Nodes) == 0 {
		return nil
	}
	return e
}

// agreedMap returns the cluster map with which to resume a cluster creation. Nodes that have prepared but are not
// active hold the first map, which must be the same on all of them. That map is returned, since they must be activated
// with it. If there is no such node, the result is the newest map of the active nodes.
func agreedMap(nodes []candidate) (*placement.Map, error) {
	var first, newest *placement.Map
	var firstBytes []byte
	var firstPeer string
	for i := range nodes {
		s := nodes[i].status
		if s.Empty {
			continue
		}
		if len(s.Map) == 0 {
			return nil, fmt.Errorf("node at %s belongs to cluster %v, which requires a password: set KATAKV_PASSWORD, "+
				"or give a new cluster nodes with empty data directories", nodes[i].peer, s.Cluster)
		}
		m, err := placement.Decode(s.Map)
		if err != nil {
			return nil, fmt.Errorf("node at %s: %w", nodes[i].peer, err)
		}
		if m.Cluster != s.Cluster {
			return nil, fmt.Errorf("node at %s belongs to cluster %v but holds the map of %v", nodes[i].peer, s.Cluster,
				m.Cluster)
		}
		if newest == nil || m.Epoch > newest.Epoch {
			newest = m
		}
		if s.Active {
			continue
		}
		if first != nil && !bytes.Equal(firstBytes, s.Map) {
			return nil, fmt.Errorf("nodes at %s and %s were prepared with different maps: clear the data directories "+
				"of both, which hold nothing yet",
				firstPeer, nodes[i].peer)
		}
		first, firstBytes, firstPeer = m, s.Map, nodes[i].peer
	}
	if first == nil {
		return newest, nil
	}
	return first, nil
}

// CheckSettings returns an error if a repeated cluster creation asks for other settings than the existing cluster has.
// Options that are zero match anything. The number of shards is that at creation: shards from later splits do not
// count.
func CheckSettings(m *placement.Map, options Options) error {
	current, shards := &m.Settings, 0
	for i := range m.Shards {
		if s := &m.Shards[i]; s.ID != katakv.MetaShard && s.Parent == 0 {
			shards++
		}
	}
	return cmp.Or(
		// AutoShards fits any number, so that a deployment may adopt it while its existing cluster keeps running.
		checkSetting(m, "shards", max(options.Shards, 0), shards),
		checkSetting(m, "replicas", options.Replicas, current.Replicas),
		checkValueLimit(m, options.MaxValueBytes),
		checkSetting(m, "consistency", options.Consistency, current.Consistency),
		checkSetting(m, "strong-reads", options.StrongReads, current.StrongReads.OrDefault()),
		checkSetting(m, "request-retention", options.RequestRetention,
			cmp.Or(current.RequestRetention, katakv.DefaultRequestRetention)),
	)
}

// checkValueLimit returns an error if a higher value limit than the current one is wanted. A lower one is accepted: the
// limit may have been raised since the cluster was created with these options.
func checkValueLimit(m *placement.Map, wanted int) error {
	if current := m.Settings.MaxValueBytes; wanted > current {
		return fmt.Errorf("cluster %v already exists, with %d as its max-value-bytes, not %d: leave the flag out, "+
			"then run 'katakv set max-value-bytes=%[3]d'", m.Cluster, current, wanted)
	}
	return nil
}

// checkSetting returns an error if a value other than the current one is wanted. Zero means that none is.
func checkSetting[T comparable](m *placement.Map, name string, wanted, current T) error {
	var none T
	if wanted == none || wanted == current {
		return nil
	}
	return fmt.Errorf("cluster %v already exists, with %v as its %s, not %v: "+
		"omit the setting, or use nodes with empty data directories",
		m.Cluster, current, name, wanted)
}
