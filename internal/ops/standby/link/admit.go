package link

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/remote"
	"github.com/katakv/katakv/internal/ops/standby"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
)

// identifyTimeout bounds the wait for the nodes that a new setting follow names. A primary that is down is accepted.
const identifyTimeout = 2 * time.Second

// Admit must succeed before an operator's change of the cluster map is proposed. It validates a new value of the
// setting follow. Before read-only is cleared, it completes a promotion or undoes a freeze, so that replication cannot
// overwrite clients' writes.
func (r *Replicator) Admit(ctx context.Context, c *placement.Change) error {
	switch {
	case c.SetFollow != nil:
		return r.checkFollow(ctx, c.SetFollow)
	case c.SetReadOnly != nil && !c.SetReadOnly.ReadOnly:
		return r.prepareWrites(ctx)
	}
	return nil
}

// checkFollow validates an operator's change of the setting follow, which names the primary to replicate. That setting
// makes the cluster read-only and overwrites its keys, so likely mistakes are refused first: a URL of this cluster
// itself, a cluster that has keys of its own or of another primary, and an HTTP port in place of a plain port. An
// unreachable primary is accepted.
func (r *Replicator) checkFollow(ctx context.Context, change *placement.SetFollow) error {
	other, err := placement.ParseFollowed(change.Follow)
	m := r.config.Node.Map()
	if err != nil {
		return nil // an empty URL is a promotion; Map.Apply refuses the other cases
	}
	if change.Follow == m.Settings.Follow && !change.Resync {
		return nil
	}
	wanted := standby.LinkOf(m)
	wanted.Follow = change.Follow
	status, err := r.ReadStatus(ctx, wanted)
	switch {
	case err != nil:
		return err
	case status.Promoted:
		return katakv.Errorf(katakv.CodeInvalid, "this standby is being promoted: "+
			"finish that with 'katakv set follow=none'")
	case change.Resync && !status.Stopped:
		return katakv.Errorf(katakv.CodeInvalid, "replication has not stopped for a change of the primary: "+
			"there is nothing to resync")
	case change.Resync:
		return nil
	case r.isOwn(ctx, m, other):
		return katakv.Errorf(katakv.CodeInvalid, "a cluster cannot follow itself: name the plain ports of the "+
			"primary cluster, and send the command to the standby")
	}
	if status.Started { // the keys came from the primary, so the cluster need not be empty
		err = r.checkSamePrimary(ctx, wanted, other)
	} else {
		err = r.checkEmpty(ctx, m)
	}
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, identifyTimeout)
	defer cancel()
	for _, addr := range other.Addrs {
		if speaksHTTP(ctx, addr, r.config.Access.options(other).TLS) {
			return invalid("%s is an HTTP port: name the plain ports of the primary (7300 by default)", addr)
		}
	}
	return nil
}

// checkSamePrimary validates a new URL for a standby that has begun to replicate. Addresses that do not answer are
// accepted, since each request names the cluster that it is meant for.
func (r *Replicator) checkSamePrimary(ctx context.Context, wanted standby.Link, other placement.Followed) error {
	s, err := standby.ReadState(r.Cluster(ctx))
	isNewURL := s.Continues(wanted) && s.Link.Follow != wanted.Follow
	if err != nil || !isNewURL || s.Primary == 0 {
		return err
	}
	if r.config.Node.Map().FeatureLevel < feature.NewPrimaryURL {
		return invalid("changing a standby's URL needs feature level %d: finish the upgrade of this cluster first",
			feature.NewPrimaryURL)
	}
	for i, id := range r.clusterIDs(ctx, other) {
		if id != "" && id != s.Primary.String() {
			return invalid("%s belongs to another cluster than this standby's primary: check the address. "+
				"To replace this standby's data with that cluster's, use 'katakv demote --force'", other.Addrs[i])
		}
	}
	return nil
}

// speaksHTTP reports whether a port answers a Redis PING with an HTTP status line. That detects an operator who has
// named the primary's HTTP port instead of its plain port. Any failure counts as false, since the primary may be down.
func speaksHTTP(ctx context.Context, addr string, secure *tls.Config) bool {
	dial := (&net.Dialer{}).DialContext
	if secure != nil {
		dial = (&tls.Dialer{Config: secure}).DialContext
	}
	conn, err := dial(ctx, "tcp", addr)
	if err != nil {
		return false
	}
	defer func() { _ = conn.Close() }()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	var start [len("HTTP/")]byte
	if _, err = io.WriteString(conn, "PING\r\n"); err == nil {
		_, err = io.ReadFull(conn, start[:])
	}
	return err == nil && string(start[:]) == "HTTP/"
}

// checkEmpty refuses a new standby that has keys, which the base copy would delete. Database 0 is sharded, so it
// queries every shard for that one. Each other database is in a single slot.
func (r *Replicator) checkEmpty(ctx context.Context, m *placement.Map) error {
	var queries []command.Operation
	for i := range m.Shards {
		if slots := m.Shards[i].Slots; slots != nil {
			queries = append(queries, internode.HoldsKeys(0, slots.First))
		}
	}
	for database := uint8(1); database <= slot.Single; database++ {
		queries = append(queries, internode.HoldsKeys(database, slot.In(database, nil)))
	}
	for _, reply := range r.Cluster(ctx).Ask(queries) {
		switch {
		case reply.Err != nil:
			return katakv.Errorf(katakv.CodeTryAgain, "check that this cluster is empty: %v", reply.Err)
		case reply.Int != 0 && m.Settings.Follow != "":
			return invalid("this standby has keys, and has not yet recorded which cluster they are from: " +
				"wait until it has replicated. To replace its data, use 'katakv demote --force'")
		case reply.Int != 0:
			return katakv.Errorf(katakv.CodeInvalid, "this cluster has keys, and a new standby must be empty: "+
				"check that the command went to the standby, and empty that with FLUSHALL. "+
				"For a former primary, use 'katakv demote'")
		}
	}
	return nil
}

// isOwn reports whether any address in the URL of a future primary leads to this cluster, which must not replicate
// itself.
func (r *Replicator) isOwn(ctx context.Context, m *placement.Map, other placement.Followed) bool {
	for i := range m.Nodes {
		a := m.Nodes[i].Addresses
		for _, addr := range []string{a.Plain, a.Cluster, a.HTTP, a.Peer} {
			if slices.Contains(other.Addrs, addr) {
				return true
			}
		}
	}
	// A node may also be reachable under a name that the cluster map lacks, so request the cluster id from each
	// address.
	return slices.Contains(r.clusterIDs(ctx, other), m.Cluster.String())
}

// clusterIDs returns the cluster of the node at each address of a URL, or "" for one that does not answer.
func (r *Replicator) clusterIDs(ctx context.Context, other placement.Followed) []string {
	ctx, cancel := context.WithTimeout(ctx, identifyTimeout)
	defer cancel()
	source, options := remote.FromCluster(other.Addrs), r.config.Access.options(other)
	source.User, source.Password, source.TLS = options.User, options.Password, options.TLS
	return source.ClusterIDs(ctx)
}
