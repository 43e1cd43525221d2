package router

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
)

// A strong read such as MGET sees a consistent snapshot of its shards, as of the time at which the router sends it. The
// router remembers the version that each shard has reached. Each shard's reply to a dated read says since which version
// the keys are unchanged. If that is later than the version that the router knew, the call is [Call.Torn]. The replies
// have brought the router up to date, so the next attempt only fails if a key changes again.

// NeedsSnapshot reports whether an operation is a read, such as MGET, that must see a consistent snapshot of several
// slots. In a cluster that accepts no writes, nothing needs that: either nothing changes, or it is a standby, which
// replicates shard by shard.
func (t *Topology) NeedsSnapshot(op *command.Operation, read katakv.Consistency) bool {
	return op.Spec.Join != command.JoinNone && t.hasViewsFor(op, read) // inlined, since all commands pass here
}

func (t *Topology) hasViewsFor(op *command.Operation, read katakv.Consistency) bool {
	return !op.Writes() && op.AtomicAcrossSlots() && read.Level == katakv.LevelStrong &&
		!t.Map.Settings.Closed()
}

// maxSkippedViews limits how many reads in a row lock their keys without trying to do without.
const maxSkippedViews = 32

// TornReads remembers whether a client's reads of several shards had to lock their keys. A client that polls keys which
// change all the time then saves the attempts that are bound to fail.
type TornReads struct {
	// skip is how many of the next reads lock at once. It doubles while the reads in between fail.
	skip, backoff uint8
}

// ShouldLock reports whether the next read should lock its keys at once.
func (t *TornReads) ShouldLock() bool {
	if t == nil || t.skip == 0 {
		return false
	}
	t.skip--
	return true
}

// Record records whether a read of several shards that began without locks had to fall back to locking. Each fallback
// makes exponentially more of the client's next reads lock at once, and each success halves that number.
func (t *TornReads) Record(locked bool) {
	switch {
	case t == nil:
	case locked:
		t.skip, t.backoff = t.backoff, min(2*t.backoff+1, maxSkippedViews)
	default:
		t.backoff /= 2
	}
}

// quietReads is after how many dated reads without a new version a shard counts as quiet. A read that wrongly assumes
// so costs a round trip, which this many reads make up for.
const quietReads = 256

// shardVersion is what the router knows of a shard's progress.
type shardVersion struct {
	// settled is the newest version that the shard has reported, and unchanged counts the reads that have confirmed it.
	settled   command.Version
	unchanged int
}

// shardVersions has what each shard has reported to dated reads.
type shardVersions map[katakv.ShardID]shardVersion

// addSnapshotRead adds a read that must be part of a consistent snapshot across shards. It remembers the version that
// the router knows of the shard, for comparison with the reply, and asks the shard to report since when the keys are
// unchanged (Dated). A single-key read of a shard that has long been unchanged skips that report: it is enough that the
// shard answers at the index that the router knows.
func (s *splitter) addSnapshotRead(call int, op command.Operation) {
	op.Dated = true
	shard := s.topology.shardOfKeys(&op)
	if shard == nil {
		s.addFragments(call, &op)
		return
	}
	known := s.versions[shard.ID]
	op.Dated = known.unchanged < quietReads || op.NumKeys() > 1 // a split may divide it
	s.add(shard.ID, fragment{call: call, settled: known.settled}, op)
}

// validate reports whether the keys of a read are unchanged since before the router sent it, so that reads of several
// shards form a consistent snapshot. p.settled is the shard's version as the router knew it then. A dated reply says
// since when its keys are unchanged: validate strips those versions from it, and updates the known version of the
// shard. A reply without dates is valid only if the shard's log index has not advanced.
func (v shardVersions) validate(g *group, p fragment, dated bool, reply *command.Reply) (unchanged bool) {
	if !dated && g.served.Index <= p.settled.Index {
		return true
	}
	known := v[g.request.Shard]
	var since, settled command.Version
	if dated {
		*reply, since, settled = reply.Dated()
	}
	if known.unchanged++; g.served.Index != known.settled.Index {
		known.unchanged = 0
	}
	known.settled = known.settled.Max(settled)
	v[g.request.Shard] = known
	if !dated {
		return false
	}
	return p.settled.Includes(since)
}
