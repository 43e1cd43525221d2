package executor

import (
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/pipeline"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
)

// maxConflicts is after how many conflicts a member fails, once the request timeout is over too. With reservations it
// takes that many only if leaders keep losing them, or if each run uses other keys that change at once.
const maxConflicts = 64

var errContended = katakv.Errorf(katakv.CodeTryAgain,
	"the command kept conflicting with other writes; nothing was changed: try again")

// retry discards the attempt, and queues its remaining members for another one.
func (l *Lane) retry() {
	l.workspace.Reset()
	for _, m := range l.members {
		m.result.Replies = nil // they may be large, and the member may wait for long
	}
	l.putBack(0)
	l.release()
}

// dropStopped answers a member that must not run again, and retries the others: the workspace has its reads.
func (l *Lane) dropStopped() {
	l.remove(func(m *member) bool {
		stopped := m.stopped()
		if command.EndedBySupervisor(m.result.Err) { // other limits may not apply to fewer commands
			// A packed transaction has one call for all its commands.
			m.batch.Atomic.Stopped = &m.batch.Calls[min(m.result.RefusedAt, len(m.batch.Calls)-1)]
		}
		if stopped {
			m.reply(nil, l.host.Topology().Map.Epoch)
		}
		return stopped
	})
	l.retry()
}

// conflicted retries a group of requests that has read outdated data. watched is what it has read, if that is known. A
// request fails instead if its timeout is over and more retries are unlikely to help: it has had too many conflicts, or
// an earlier commit has an unknown outcome.
func (l *Lane) conflicted(watched []txn.WatchedIn) {
	if !l.large() && len(l.watches) == 0 {
		l.contention.conflicted(watched, len(l.reservation.keys) > 0)
	}
	// If keys keep expiring during the attempts, the next one runs at a future time.
	l.reschedule()
	l.remove(func(m *member) bool {
		m.conflicts++
		// A request that has outlasted its reservations takes long ones next time.
		m.slow = m.slow || l.slow() || l.reservation.lapsed(l.host.Monotonic())
		hopeless := l.age(m) > l.executor.cfg.Timeout && (m.conflicts > maxConflicts || m.doubt != nil)
		if hopeless {
			m.fail(errContended)
		}
		return hopeless
	})
	l.retry()
}

func (l *Lane) age(m *member) time.Duration { return l.host.Monotonic() - m.arrived }

// failed handles an error that has hit the attempt of a whole group of requests. One request must not get the error of
// another, so each is retried on its own where that is safe. A request fails only by an error that it gets alone, or if
// it may have taken effect.
func (l *Lane) failed(err *katakv.Error) {
	shared, unavailable := len(l.members) > 1, pipeline.Interrupts(err)
	if unavailable {
		l.contention = contention{} // its keys may be those of the unavailable shard
	}
	l.remove(func(m *member) bool {
		switch {
		case !l.mayRetry(m, err, shared):
			m.fail(err)
		case unavailable: // in one lane, each member would wait for the timeouts of those before it
			m.isolated = true
			l.executor.enqueue(m)
		default:
			m.alone = true
			return false
		}
		return true
	})
	l.retry()
}

// mayRetry reports whether a request gets another attempt after its group has failed with err, and records on the
// request what the error implies. shared says that the group had other members, one of which may have caused the error.
func (l *Lane) mayRetry(m *member, err *katakv.Error, shared bool) bool {
	timeout := l.executor.cfg.Timeout
	switch {
	case err.Code.Outcome() == katakv.OutcomeUnknown:
		if !m.writes() {
			return shared || l.schedule.lead > 0 && l.age(m) < timeout
		}
		// The commit may still take effect. Only a request id makes another attempt safe, because the shard then
		// refuses the second commit. From now on no error may tell the client that nothing was changed.
		m.doubt = err
		return m.id != nil && l.age(m) < min(timeout, m.id.Retention*2/5) // as for the router's own retries
	case pipeline.Interrupts(err):
		gaveUp := l.abandoned(m) || err == router.ErrGone && m.gone()
		return !m.isolated && (shared || l.age(m) < router.ProposeTimeout(timeout)/2) && !gaveUp
	case shared:
		return true
	case err.Code == katakv.CodeReused: // another attempt of the same request has committed
		return m.id != nil && l.age(m) < timeout
	case err.Code == katakv.CodeTooLarge: // another run would be as expensive, and almost certainly as large
		return false
	case err == ErrNeedsSync:
		return false
	case err.Code == katakv.CodeFull:
		// A script that may handle the OOM error runs once more, and then gets that error from the command that it
		// calls.
		m.full = m.handlesFull()
		return m.full
	}
	m.conflicts++ // the refusal may be due to outdated data, so it counts only after a run on current data
	return m.conflicts == 1 && m.swap == nil
}
