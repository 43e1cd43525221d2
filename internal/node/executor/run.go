package executor

import (
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/kv/workspace"
)

const (
	// A group takes no further member after maxGroupBytes of changes and replies, or after maxGroupTime. Both bound how
	// long its first member waits for the others, and how long keys are reserved.
	maxGroupBytes = 1 << 20
	maxGroupTime  = 100 * time.Millisecond
	// maxRuns limits how often one member runs to discover the remote data that it needs. Each run repeats the work
	// of the previous one.
	maxRuns = 4096
	// discardedTimeouts is how many times script-timeout those runs may take together.
	discardedTimeouts = 2
	// maxExplorations is how often an attempt runs all its remaining members only to fetch their data together.
	maxExplorations = 2
	// maxLocalConflicts is after how many conflicts a group stops reading local replicas, which may lag far behind.
	maxLocalConflicts = 2
)

var errManyRuns = katakv.Errorf(katakv.CodeTooLarge, "the script needs more than %d rounds of reads from other "+
	"nodes, and nothing was changed: name its keys in KEYS, or process fewer at a time", maxRuns)

// progress is how far an attempt has run its members.
type progress struct {
	began        time.Duration
	computed     time.Duration // the time of all runs
	finished     int           // members
	runs         int           // of the next member
	explorations int
	replyBytes   int
}

// slow reports whether the runs have taken so long that short reservations might not outlast another attempt.
func (l *Lane) slow() bool { return l.progress.computed > renewAfter }

// run executes the commands of the group's requests optimistically on the workspace, reading from local replicas where
// possible. If a command lacks data, run has it fetched from the leaders and is called again. Once all requests have
// run, it continues with the commit.
func (l *Lane) run() {
	switch {
	case len(l.members) == 0:
		l.release()
		return
	case l.members[0].swap != nil:
		l.swapDatabases(l.members[0])
		return
	}
	complete, began := false, l.host.Monotonic()
	l.host.Compute(func(snapshot engine.Reader) {
		local := l.localReplicas(snapshot)
		complete = l.expectReserved(local) && l.runMembers(local)
	})
	l.progress.computed += l.host.Monotonic() - began
	switch {
	case slices.ContainsFunc(l.members, (*member).stopped):
		l.dropStopped()
	case !l.hold(l.holding.cached):
		l.retry()
	case complete && !l.joinOlderLane():
		l.seal()
	case complete:
	case l.progress.runs > maxRuns:
		l.failed(errManyRuns)
	case l.progress.computed > discardedTimeouts*l.host.Topology().Map.Settings.ScriptTimeLimit() &&
		slices.ContainsFunc(l.members, (*member).hasScripts):
		l.failed(command.ErrScriptTimeout)
	case l.workspace.Staging() && !l.reservation.long:
		l.reserveForLong(l.fetch)
	default:
		l.fetch()
	}
}

// localReplicas returns a function that gives the workspace this node's engine snapshot for a slot, or nil if the slot
// must be read from its leader. Stale data is safe, because the commit validates every read. After several conflicts
// there is no such function, since the local replicas may lag far behind, unless their shards are reserved.
func (l *Lane) localReplicas(snapshot engine.Reader) workspace.Source {
	if snapshot == nil || l.conflicts > maxLocalConflicts && l.reservation.applied == nil || l.provisional() {
		return nil
	}
	topology, metas := l.host.Topology(), make(map[katakv.ShardID]*layout.Meta)
	return func(s katakv.Slot) engine.Reader {
		shard, _ := topology.ShardAt(s)
		replica, found := shard.ReplicaOn(topology.Self)
		if !found || !replica.Votes() || replica.Quarantined {
			return nil
		}
		meta := metas[shard.ID]
		if meta == nil {
			read, _ := layout.ReadMeta(snapshot, shard.ID) // empty if the replica does not exist yet
			meta, metas[shard.ID] = &read, &read
		}
		// The map may be ahead of the disk: the replica may not have been created or split yet.
		if meta.Replica != replica.ID || meta.Slots == nil || !meta.Slots.Contains(s) ||
			meta.Applied < l.reservation.applied[shard.ID] {
			return nil
		}
		return snapshot
	}
}

// runMembers executes the group's requests on the workspace in order, from the first unfinished one. It returns false
// if a request lacks data, which must be fetched before that request runs again. If the group becomes too large or
// slow, the remaining requests return to the queue for the next group.
func (l *Lane) runMembers(local workspace.Source) (complete bool) {
	p, now := &l.progress, l.time()
	if p.finished+p.runs == 0 {
		p.began = l.host.Monotonic()
	}
	for ; p.finished < len(l.members); p.finished, p.runs = p.finished+1, 0 {
		m := l.members[p.finished]
		if p.finished > 0 && p.runs == 0 &&
			(l.workspace.Bytes()+p.replyBytes > maxGroupBytes || l.host.Monotonic()-p.began > maxGroupTime) {
			break
		}
		if m.recreated {
			m.result = workspace.Result{Changed: true}
			continue
		}
		if m.result = l.workspace.Execute(m.Member, now, local); len(m.result.Keys) > 0 {
			m.keys = m.result.Keys
		}
		if m.stopped() {
			return false
		}
		if m.result.Incomplete {
			p.runs++
			l.explore(now, local)
			return false
		}
		// The earlier members have used up the capacity, so this one may fit into the next group.
		if err := m.result.Err; err != nil && err.Code == katakv.CodeNoRoom && p.finished > 0 {
			break
		}
		for i := range m.result.Replies {
			p.replyBytes += m.result.Replies[i].Bytes()
		}
	}
	l.putBack(p.finished)
	return true
}

// explore prefetches for a group whose current request lacks data: it runs the remaining requests speculatively, only
// to record what they lack too. Workers that each pop a job and read it then share one round trip. It is skipped if few
// requests remain, or after maxExplorations.
func (l *Lane) explore(now int64, local workspace.Source) {
	rest := l.members[l.progress.finished:]
	if len(rest) <= 2 || l.progress.explorations == maxExplorations || l.large() {
		return
	}
	l.progress.explorations++
	var commands []command.Operation
	for _, m := range rest {
		if commands = append(commands, m.Commands...); len(commands) > maxMembers {
			break
		}
	}
	l.workspace.Explore(commands, now, local)
}

// fetch reads from the shards' leaders the data that the workspace has found missing, and then runs the group's
// requests again. It repeats until the workspace wants nothing more, since large values take several rounds, and it
// renews the key reservations in between.
func (l *Lane) fetch() {
	l.renew(func() {
		requests := l.workspace.Requests()
		if len(requests) == 0 {
			l.step = l.run
			return
		}
		l.watchShards(requests, func() { l.send(l.readingSnapshot(requests), nil, l.fetched) })
	})
}

// fetched passes the replies to a fetch to the workspace, and continues with the next.
func (l *Lane) fetched(calls []router.Call) {
	watched := l.recordListings(calls)
	switch err := l.workspace.Answer(repliesOf(calls)); {
	case err == workspace.ErrStale, !watched, slices.ContainsFunc(calls, lostSnapshot):
		l.conflicted(nil)
	case err != nil:
		l.failed(err)
	case l.needsSync():
		l.failed(ErrNeedsSync)
	case !l.hold(l.workspace.CachedBytes()):
		l.retry()
	case l.progress.finished < len(l.members) && l.abandoned(l.members[l.progress.finished]):
		l.retry()
	default:
		l.fetch()
	}
}

// joinOlderLane is called before a commit, when the keys that the scripts really use are known. If an older lane is
// busy with one of them, the two lanes would conflict, so it discards the attempt, requeues the requests and returns
// true. A request causes such a move only once. Otherwise it registers the keys for this lane.
func (l *Lane) joinOlderLane() (joined bool) {
	x := l.executor
	x.locked(func() {
		mayMove := !l.queue.detached && l.reservation.applied == nil
		joined = mayMove && slices.ContainsFunc(l.members, func(m *member) bool {
			other := x.oldestLaneLocked(m.keys)
			return !m.moved && other != nil && other.number < l.number && !other.queue.idle
		})
		for i := 0; i < len(l.members) && !joined; i++ {
			x.registerLocked(l, l.members[i].keys)
		}
	})
	if !joined {
		return false
	}
	l.remove(func(m *member) bool {
		m.moved = true
		x.enqueue(m)
		return true
	})
	l.retry()
	return true
}
