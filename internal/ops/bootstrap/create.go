package bootstrap

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/wire"
)

// DefaultReplicas is the number of voters of each shard, if there are that many nodes. With three, one node may be
// lost.
const DefaultReplicas = 3

// Ask sends a request to the node at each peer address, and returns the answers and errors in the same order. It may
// ask them all at a time: preparing takes a node some syncs of its disk.
type Ask func(ctx context.Context, addresses []string, requests []wire.Message) (answers []wire.Message, errs []error)

// AutoShards as [Options.Shards] creates one shard, which is split on demand. It is the default for one node.
const AutoShards = -1

// Options describe the new cluster. If the creation continues an earlier one, the settings must be zero or the same as
// then.
type Options struct {
	// Peers are the peer addresses of all nodes. Their order gives the nodes their ids.
	Peers []string
	// Cluster is the new cluster's id, random and not zero. It is ignored if an earlier creation continues.
	Cluster katakv.ClusterID
	// Shards, Replicas and MaxValueBytes are settings of the cluster. Zero means the default, and Shards may be
	// [AutoShards].
	Shards, Replicas, MaxValueBytes int
	// Consistency applies to reads that do not choose one.
	Consistency katakv.Consistency
	// RequestRetention is how long requests with an id are remembered. Zero means the default.
	RequestRetention time.Duration
	// StrongReads is how leaders answer strong reads.
	StrongReads placement.StrongReads
	// User, if not nil, exists from the start, so that the cluster is never open to everybody. It needs TokenKey.
	User *placement.User
	// TokenKey is the cluster key, which must be random.
	TokenKey []byte

	// The other options are for a [Former].

	// Listed is set if the nodes replace one Redis server. They begin with a [Startup], and call [CheckPeers].
	Listed bool
	// FirstAlone lets the first peer create a cluster of one node, which the others join.
	FirstAlone bool
	// Snapshot is that of this node's [wire.NodeStatus].
	Snapshot katakv.ClusterID
}

// founders returns the peers that are in the first map of a [Former].
func (o *Options) founders() []string {
	if o.FirstAlone {
		return o.Peers[:1]
	}
	return o.Peers
}

// Result describes the cluster after [Create].
type Result struct {
	// Map is the cluster map: the first one, or a newer one if the cluster existed.
	Map *placement.Map
	// Existed says that these nodes already were this cluster. Nothing was changed.
	Existed bool
	// Resumed says that an earlier, interrupted creation was finished.
	Resumed bool
}

// Create makes a cluster of the nodes, or finishes an earlier attempt. After an error some nodes may have prepared or
// even been activated; calling it again is harmless and continues from there.
func Create(ctx context.Context, ask Ask, options Options) (*Result, error) {
	return create(ctx, ask, options, stepPrepare, stepActivate)
}

// step is one round of [wire.BootstrapRequest].
type step int

const (
	stepCheck step = iota // a dry run
	stepPrepare
	stepActivate
)

// create creates a cluster from the nodes in options.Peers, or resumes an interrupted creation. It collects their
// status, chooses the first cluster map, and runs each step as one round of requests: check is a dry run, prepare
// stores the map, and activate starts the node. A round begins only after all nodes have accepted the previous one, so
// no node is active before all have prepared.
func create(ctx context.Context, ask Ask, options Options, steps ...step) (*Result, error) {
	nodes, err := askAll(ctx, ask, options.Peers)
	if err != nil {
		return nil, err
	}
	result, err := decide(nodes, options)
	if err != nil || result.Existed {
		return result, err
	}
	encoded := result.Map.Encode()
	for _, step := range steps {
		var peers []string
		var requests []wire.Message
		for i := range nodes {
			// Skip what an earlier attempt has done: an active node needs nothing, and a prepared one only activation.
			if nodes[i].status.Active || step != stepActivate && !nodes[i].status.Empty {
				continue
			}
			request := &wire.BootstrapRequest{Map: encoded, Activate: step == stepActivate}
			// A request without a node id is a dry run.
			if step != stepCheck {
				request.Node = katakv.NodeID(i + 1)
			}
			peers, requests = append(peers, nodes[i].peer), append(requests, request)
		}
		answers, errs := ask(ctx, peers, requests)
		for i, peer := range peers {
			switch err := cmp.Or(errs[i], refusal(peer, answers[i])); {
			case err != nil && step == stepCheck:
				return nil, err
			case err != nil:
				return nil, fmt.Errorf("%w; repeat the command to continue", err)
			}
		}
	}
	return result, nil
}

// candidate is a node with the status that it reported.
type candidate struct {
	peer   string
	status *wire.NodeStatus
}

// askAll validates the peer addresses of a new cluster, and requests every node's status. It fails unless all answer: a
// silent node may already belong to a cluster.
func askAll(ctx context.Context, ask Ask, peers []string) ([]candidate, error) {
	if len(peers) == 0 {
		return nil, errors.New("name at least one node by its peer address")
	}
	if len(peers) > katakv.MaxNodes {
		return nil, fmt.Errorf("%d nodes are more than the %d a cluster can have", len(peers), katakv.MaxNodes)
	}
	for i, peer := range peers {
		if slices.Contains(peers[:i], peer) {
			return nil, fmt.Errorf("%s is named twice", peer)
		}
	}
	nodes := make([]candidate, len(peers))
	answers, errs := ask(ctx, peers, slices.Repeat([]wire.Message{&wire.NodeStatusRequest{}}, len(peers)))
	for i, peer := range peers {
		if errs[i] != nil {
			return nil, fmt.Errorf("%w; start the node with katakv serve, and give its peer address", errs[i])
		}
		status, ok := answers[i].(*wire.NodeStatus)
		if !ok {
			return nil, fmt.Errorf("node at %s answered %T instead of its status", peer, answers[i])
		}
		nodes[i] = candidate{peer, status}
	}
	return nodes, nil
}

// refusal returns an error unless a node's answer to a bootstrap request is a success.
func refusal(peer string, answer wire.Message) error {
	switch reply, ok := answer.(*wire.BootstrapReply); {
	case !ok:
		return fmt.Errorf("node at %s answered %T to a bootstrap request", peer, answer)
	case reply.Error != "":
		return fmt.Errorf("node at %s refused: %s", peer, reply.Error)
	}
	return nil
}
