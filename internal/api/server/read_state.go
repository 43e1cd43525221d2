package server

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
)

// readState holds the consistency that the connection chose, and what it has read.
type readState struct {
	// consistency is what KATA CONSISTENCY chose. It counts only if explicit is set; otherwise the cluster's default
	// does.
	consistency katakv.Consistency
	explicit    bool
	// usesSessions is set once the client has called KATA SESSION.
	usesSessions bool
	// lastServed says, for each shard involved, how the last data command was answered; empty if it was refused.
	lastServed []katakv.Served
}

// recordServed records how a call was answered, for KATA LAST.
func (r *readState) recordServed(call *router.Call) {
	r.lastServed = append(r.lastServed[:0], call.ServedByShard...)
	if call.Served.Index != 0 {
		r.lastServed = append(r.lastServed, call.Served)
	}
}

// consistency returns the level for the connection's reads. READONLY allows replicas to answer, but with data as fresh
// as the leader's: a client must choose stale reads explicitly. While keys are watched or tracked with BCAST, reads are
// strong.
func (r *routing) consistency(topology *router.Topology) katakv.Consistency {
	read := katakv.Consistency{}
	switch {
	case r.transaction.watched != nil: // a transaction may depend on what the client reads now
	case r.push.Tracking().Broadcast(): // a stale value could arrive after its invalidation
	case r.reads.explicit:
		return r.reads.consistency
	case topology.Map != nil:
		read = topology.Map.Settings.Consistency
	}
	if r.readOnly {
		read = asReadOnly(read)
	}
	return read
}

// asReadOnly allows replicas to answer strong reads.
func asReadOnly(read katakv.Consistency) katakv.Consistency {
	read.Replica = read.Level == katakv.LevelStrong
	return read
}

// redirectedReads holds the shards whose reads were redirected on this connection, at one version of the topology.
type redirectedReads struct {
	version uint64 // of the topology
	shards  map[katakv.ShardID]bool
}

// readsFollower reports whether the client reads a shard from a follower on purpose. Redis clients treat each node as
// either master or replica, and send READONLY only to replicas. So a client that reads from replicas may ask a follower
// without READONLY, if it treats that node as a master. The first read of a shard is redirected, since the client may
// just have an old map; it then fetches a new one. If it reads here again although map and leaders are the same, it is
// answered as with READONLY: as fresh as by the leader.
func (r *redirectedReads) readsFollower(shard katakv.ShardID, topology *router.Topology) bool {
	return r.version == topology.Version && r.shards[shard]
}

// record remembers the shards whose reads were answered with MOVED at this version of the topology. If the client reads
// such a shard here again, readsFollower concludes that it wants a follower. Calls with KATA WITH are left out: they
// specify themselves which replicas may answer.
func (r *redirectedReads) record(calls []router.Call, envelopes []envelope, topology *router.Topology) {
	for i := range calls {
		reply := &calls[i].Reply
		if reply.Kind != command.ReplyError || reply.Err.Code != katakv.CodeMoved ||
			envelopes[i].options != nil || calls[i].Operation.Writes() {
			continue
		}
		if r.shards == nil || r.version != topology.Version {
			*r = redirectedReads{version: topology.Version, shards: make(map[katakv.ShardID]bool)}
		}
		shard, _ := topology.ShardAt(reply.Err.Slot)
		r.shards[shard.ID] = true
	}
}
