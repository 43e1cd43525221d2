package executor

import (
	"cmp"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/rollback"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/scripting"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/workspace"
)

// maxTimeError is by how many milliseconds the time of a group may differ from that of a shard when it commits. Nodes
// count clocks that far apart as equal.
const maxTimeError = 2000

// seal finishes a group of client requests (members) that have all run optimistically on the workspace. It commits
// their writes in one cross-shard transaction, or only validates their reads if they have written nothing.
//
// Invariant: no member gets a result before the leaders have confirmed the revision of every key that the group has
// read. The members ran without locks, on replicas that may be stale, so even an error or an empty reply may come from
// a state that never existed.
func (l *Lane) seal() {
	o, err := l.workspace.Seal()
	if err != nil {
		l.failed(err)
		return
	}
	if !l.sealListings(&o) {
		l.conflicted(nil)
		return
	}
	// A group that has run at a future time must be validated at that time, or else run again.
	if !l.applySchedule(&o) {
		l.retry()
		return
	}
	l.protectCommit(&o, func() { l.finish(&o) })
}

// finish commits or validates a sealed group.
func (l *Lane) finish(o *workspace.Outcome) {
	// If write commands have changed nothing, a no-op write lets a read-only or full cluster still refuse them.
	probes := l.admissionProbes(o)
	for _, m := range l.members {
		// The reply is stored by the same transaction as the writes. Stored separately, it could be missing after a
		// commit, and a retry would execute the member again. A rollback is stored so that no delayed attempt commits.
		isFinal := m.result.Err == nil || rollback.Is(m.result.Err)
		if m.id != nil && isFinal {
			o.Writes = append(o.Writes, m.id.remember(&m.result))
		}
	}
	// These make the commit fail if the time that the commands have used is too far from the shards' time.
	l.limitTime(o)
	l.requireOneClock(o)
	l.require(probes, func([]router.Call) {
		switch {
		case len(o.Writes) > 0:
			l.commit(o.Watched, o.Writes)
		case len(o.Watched) > 0 && l.schedule.lead > 0:
			// Reads cannot validate here: only a prepare waits for a scheduled time. So the group commits a
			// transaction that writes nothing.
			first := &o.Watched[0]
			l.commit(o.Watched, []command.Operation{inDatabase(first.DB, command.New("exists", first.Key))})
		default:
			l.validate(o.Watched, false)
		}
	})
}

// admissionProbes returns a no-op write to send before a group is answered, if its write commands have changed nothing
// and the cluster is read-only or may be full. No leader would otherwise see a write that it can refuse: LMOVE from an
// empty list would succeed in a read-only cluster, and BLMOVE would wait.
func (l *Lane) admissionProbes(o *workspace.Outcome) []command.Operation {
	if len(o.Writes) > 0 || !o.Demands.Writes {
		return nil
	}
	key, settings := kv.UsedKey{DB: l.members[0].Commands[0].DB}, &l.host.Topology().Map.Settings
	if keys := l.members[0].keys; len(keys) > 0 {
		key = keys[0]
	}
	if !settings.Closed() && (!o.Demands.DenyOOM || settings.Limits.Of(key.DB).MaxBytes == 0) {
		return nil
	}
	return []command.Operation{inDatabase(key.DB, scripting.EmptyWrite([]byte(key.Key), o.Demands.DenyOOM))}
}

// limitTime makes the commit fail if the group's time, from which the commands have computed expiry times and stream
// ids, was more than maxTimeError from a shard's time. As in Redis, the time stands still while a script runs. It
// attaches that range to one watched key. After a mismatch, the next attempt takes its time from the shards.
func (l *Lane) limitTime(o *workspace.Outcome) {
	if o.UsedTime && l.reservation.time == 0 && len(o.Writes) > 0 && len(o.Watched) > 0 {
		w, elapsed := &o.Watched[0], l.host.Monotonic()-l.progress.began
		until := o.Time + elapsed.Milliseconds() + commitTime(o) + maxTimeError
		w.From, w.Until = max(w.From, o.Time-maxTimeError), min(cmp.Or(w.Until, until), until)
	}
}

// commit sends the writes of a group of requests as one cross-shard transaction, which takes effect only if the watched
// keys are unchanged. The transaction also releases the group's key reservations on its shards. On success the members
// get their replies; after a conflict they run again.
func (l *Lane) commit(watched []txn.WatchedIn, writes []command.Operation) {
	// A client that has given up may have sent its request to another node. The members' writes cannot be separated, so
	// the others run again without it.
	if slices.ContainsFunc(l.members, l.abandoned) {
		l.retry()
		return
	}
	releases, others := l.releasesIn(watched, writes)
	// A shard delays a prepare until its scheduled time only if all its watched keys have that time.
	atomic := &router.Atomic{Watched: watched, Reserved: len(releases) > 0, Alone: l.schedule.lead > 0}
	atomic.Alone = atomic.Alone || l.reservation.renewal != nil // others must keep their deadlines
	atomic.Alone = atomic.Alone || len(l.watches) > 0           // the locks of others would count as writes
	// If this group has closely followed the previous one, the next probably will too. Reservations mean that other
	// writers are waiting for the keys.
	atomic.Followed = l.committedAt != 0 && l.host.Monotonic()-l.committedAt < router.MaxDecisionDelay &&
		len(l.reservation.keys) == 0
	writes = append(writes, releases...)
	if err := l.divideLarge(writes, atomic); err != nil {
		l.failed(err)
		return
	}
	l.awaitSchedule(watched, func() { l.sendCommit(writes, atomic, others) })
}

// sendCommit sends a group's transaction. others are the reserved keys that it does not release.
func (l *Lane) sendCommit(writes []command.Operation, atomic *router.Atomic, others []kv.UsedKey) {
	l.stopRenewing(false)
	l.send(writes, atomic, func(calls []router.Call) {
		switch {
		case atomic.Err != nil:
			l.failed(atomic.Err)
		case atomic.Changed:
			l.conflicted(atomic.Watched)
		default:
			// The replies carry the new revisions, so the next group runs on this workspace without fetching the keys
			// again. If another client writes one meanwhile, that group fails validation.
			l.workspace.Committed(repliesOf(calls))
			l.committedAt, l.reservation.keys = l.host.Monotonic(), others
			l.succeeded(calls[0].ServedByShard)
		}
	})
}

// stateOf returns the read of a key's state; see [txn.Watch].
func stateOf(w txn.WatchedIn) command.Operation {
	return inDatabase(w.DB, txn.Watch([]txn.Watched{w.Watched}))
}

// checkReads reads the states of watched keys from the leaders, and calls then with them if none has changed.
func (l *Lane) checkReads(watched []txn.WatchedIn, then func([]router.Call)) {
	reads := make([]command.Operation, len(watched))
	for i := range watched {
		reads[i] = stateOf(watched[i])
	}
	l.require(reads, func(calls []router.Call) {
		for i := range watched {
			w, state := &watched[i], &calls[i].Reply.Array[0]
			if state.Kind == command.ReplyNil || txn.WatchedAs(w.Key, state.Int).Revision != w.Revision {
				l.conflicted(watched)
				return
			}
		}
		then(calls)
	})
}

// validate checks at the leaders that the keys read by a read-only group of requests still have the same revisions, and
// then answers the requests. It writes no log entry. second is set for the second round of checks.
//
// A key that still has the revision that was read has had it all the time, so all such keys were as read when the
// validation began. That does not follow for a key or hash field that is absent: it may have been created and deleted
// in between. A second round then confirms that nothing has changed since the first. A single key needs no second
// round, because one read is atomic.
func (l *Lane) validate(watched []txn.WatchedIn, second bool) {
	l.checkReads(watched, func(calls []router.Call) {
		var served []katakv.Served
		absent := false
		for i := range watched {
			w := &watched[i]
			now := txn.WatchedAs(w.Key, calls[i].Reply.Array[0].Int)
			w.AbsentSince, absent = now.AbsentSince, absent || w.Revision == 0 || w.From != 0
			if !slices.Contains(served, calls[i].Served) {
				served = append(served, calls[i].Served)
			}
		}
		if absent && !second && len(watched) > 1 {
			l.validate(watched, true)
			return
		}
		l.succeeded(served)
	})
}

// succeeded answers the requests (members) of a group that has taken effect. served has the shards' log indexes, for
// the clients' sessions. It then ends the attempt, and releases its remaining key reservations and staging keys.
func (l *Lane) succeeded(served []katakv.Served) {
	epoch := l.host.Topology().Map.Epoch
	l.remove(func(m *member) bool {
		m.reply(served, epoch)
		return true
	})
	l.release()
}
