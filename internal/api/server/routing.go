package server

import (
	"strings"

	"github.com/katakv/katakv/internal/api/dispatch"
	"github.com/katakv/katakv/internal/api/server/clusterinfo"
	"github.com/katakv/katakv/internal/api/server/pubsub"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
)

// routing decides how the commands of a connection reach the shards: by forwarding or by a redirect, in which order,
// and at which consistency level.
type routing struct {
	clustered   bool // set on the cluster port
	identity    *identity
	transaction *transaction
	push        *pubsub.Client

	// readOnly is set by READONLY, noTouch by CLIENT NO-TOUCH, and crossSlotOn by KATA CROSSSLOT.
	readOnly, noTouch, crossSlotOn bool
	perShardOrder                  bool // set by KATA ORDER
	reads                          readState
	redirected                     redirectedReads
}

// options returns how the connection's settings and the command's prefixes apply to calls.
func (r *routing) options(
	mode router.Mode, order router.Order, e envelope, topology *router.Topology,
) dispatch.Options {
	o := dispatch.Options{
		Mode: mode, Read: r.consistency(topology), Order: order, Journey: e.trace, User: r.identity.user,
		NoTouch: r.noTouch,
	}
	switch {
	case e.options != nil:
		o.Session = &e.options.session
		if !e.options.Default {
			o.Read = e.options.Read
		}
	// The mode may choose this node's replica for a client that reads from followers without READONLY. Let that
	// replica answer strong reads, as READONLY would.
	case mode == router.Forward && r.clustered && !r.reads.explicit && !r.crossSlotOn:
		o.Read = asReadOnly(o.Read)
	}
	return o
}

// order returns the ordering guarantee for the connection's pipelined commands. Order across shards needs cross-shard
// transactions, and applies only on the plain port, unless the connection or the setting pipeline-order waives it.
func (r *routing) order(topology *router.Topology) router.Order {
	switch {
	case !r.acceptsSeveralSlots():
		return router.Unordered
	case r.clustered, r.perShardOrder, topology.Map.Settings.PipelineOrder == placement.PipelinePerShard:
		return router.OrderPerShard
	}
	return router.OrderStrict
}

// kataOrder answers KATA ORDER PER-SHARD | DEFAULT.
func (r *request) kataOrder() {
	word := strings.ToLower(string(r.Args[2]))
	if word != "per-shard" && word != "default" {
		r.Fail("syntax error")
		return
	}
	r.routing.perShardOrder = word == "per-shard"
	r.OK()
}

// mode returns whether an operation is forwarded to the leader or answered with a redirect. The plain port forwards
// everything. The cluster port redirects, except for reads of slots of which this node has a replica: it answers them
// itself if the connection is READONLY, if readsFollower recognizes a client that reads from followers, or if KATA WITH
// allows any replica. After KATA CROSSSLOT ON it forwards transactions, and commands on several slots.
// It also forwards what [clusterinfo.IsAnchored] reports.
func (r *routing) mode(op *command.Operation, options *withOptions, topology *router.Topology) router.Mode {
	if !r.clustered {
		return router.Forward
	}
	return r.modeAtClusterPort(op, options, topology)
}

func (r *routing) modeAtClusterPort(
	op *command.Operation, options *withOptions, topology *router.Topology,
) router.Mode {
	if op.NumKeys() == 0 && op.Spec.Flags.Has(command.SpecScript) {
		return router.Forward // a script without keys may run on any node
	}
	if r.crossSlotOn && (r.transaction.open || r.transaction.watched != nil || !op.OneSlot()) {
		return router.Forward
	}
	if clusterinfo.IsAnchored(topology, op) {
		return router.Forward
	}
	anywhere := r.readOnly || options != nil && !options.Default && options.Read.Anywhere()
	// The usual case needs no lookup of the shard.
	if !anywhere && r.redirected.shards == nil || op.Writes() {
		return router.Redirect
	}
	shard, _ := topology.ShardAt(op.Slot())
	if !anywhere && (options != nil || !r.redirected.readsFollower(shard.ID, topology)) {
		return router.Redirect
	}
	for _, replica := range shard.Replicas {
		if replica.Node == topology.Self && replica.Votes() {
			return router.Forward
		}
	}
	return router.Redirect
}
