package server

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/session"
	"github.com/katakv/katakv/internal/node/router"
)

// readState holds the consistency that the connection chose, and what it has read.
type readState struct {
	// consistency is what KATA CONSISTENCY chose. It counts only if explicit is set; otherwise the cluster's default
	// does.
	consistency katakv.Consistency
	explicit    bool
	session     session.Session
	// usesSessions is set once the client has called KATA SESSION.
	usesSessions bool
	// lastServed says, for each shard involved, how the last data command was answered; empty if it was refused.
	lastServed []katakv.Served
}

// noteServed records how a call was answered, for KATA LAST.
func (r *readState) noteServed(call *router.Call) {
	r.lastServed = append(r.lastServed[:0], call.Parts...)
	if call.Served.Index != 0 {
		r.lastServed = append(r.lastServed, call.Served)
	}
}

// consistency returns the level for the connection's reads. READONLY allows replicas to answer, but as fresh as the
// leader would: stale answers have to be asked for. While keys are watched or tracked with BCAST, reads are strong.
func (c *conn) consistency(topology *router.Topology) katakv.Consistency {
	read := katakv.Consistency{}
	switch {
	case c.transaction.watched != nil: // a transaction may depend on what the client reads now
	case c.push.Tracking().Broadcast(): // a stale value could arrive after its invalidation
	case c.reads.explicit:
		return c.reads.consistency
	case topology.Map != nil:
		read = topology.Map.Settings.Consistency
	}
	if c.readOnly {
		read = asReadOnly(read)
	}
	return read
}

// asReadOnly allows replicas to answer strong reads.
func asReadOnly(read katakv.Consistency) katakv.Consistency {
	read.Replica = read.Level == katakv.LevelStrong
	return read
}
