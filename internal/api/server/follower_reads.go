package server

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
)

// redirectedReads holds the shards whose reads were redirected on this connection, at one version of the topology.
type redirectedReads struct {
	version uint64 // of the topology
	shards  map[katakv.ShardID]bool
}

// readsFollower reports whether the client reads a shard from a follower on purpose. Redis clients treat each node as
// either master or replica, and send READONLY only to replicas. So a client that reads from replicas may ask a follower
// without READONLY, if it takes that node for a master. The first read of a shard is redirected, since the client may
// just have an old map; it then fetches a new one. If it reads here again although map and leaders are the same, it is
// answered as with READONLY: as fresh as by the leader.
func (r *redirectedReads) readsFollower(shard katakv.ShardID, topology *router.Topology) bool {
	return r.version == topology.Version && r.shards[shard]
}

// note records the redirected reads for readsFollower. Calls with KATA WITH are left out: they say themselves
// which replicas may answer.
func (r *redirectedReads) note(calls []router.Call, callOptions []*withOptions, topology *router.Topology) {
	for i := range calls {
		reply := &calls[i].Reply
		if reply.Kind != command.ReplyError || reply.Err.Code != katakv.CodeMoved ||
			callOptions[i] != nil || calls[i].Operation.Writes() {
			continue
		}
		if r.shards == nil || r.version != topology.Version {
			*r = redirectedReads{version: topology.Version, shards: make(map[katakv.ShardID]bool)}
		}
		shard, _ := topology.ShardAt(reply.Err.Slot)
		r.shards[shard.ID] = true
	}
}
