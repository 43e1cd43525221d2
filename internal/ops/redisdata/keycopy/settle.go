package keycopy

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
)

// settlePause is the polling interval of waits for the workers. It is short compared with the second that a cutover may
// take.
const settlePause = 2 * time.Millisecond

// saveInterval is the least time between two states that are saved, each of which is synced to disk.
const saveInterval = time.Second

// State is what an import must remember to continue after it was interrupted.
type State struct {
	// Positions are from where to follow the changes of each master, by its address.
	Positions map[string]Position `json:"positions"`
	// Jobs are the passes over all keys that are left. Their cursors belong to the Processes, which are the run_id of
	// each master.
	Jobs      []job             `json:"jobs"`
	Processes map[string]string `json:"processes"`
	// Until is a time. The target has all that the source had written before. Zero: keys are still to be copied.
	Until time.Time `json:"until,omitzero"`
	// Replicas are the addresses of servers that may take over from a master that is not part of a cluster.
	Replicas []string `json:"replicas,omitempty"`
	// Targets are the run_id of the target's processes, by address. A target that restarts may have lost keys.
	Targets map[string]string `json:"targets,omitempty"`
	// Stopped is the reason for [ErrSourceChanged]. An import does not continue from such a state.
	Stopped string `json:"stopped,omitempty"`
}

// begun reports whether the state is that of an import that has begun.
func (s *State) begun() bool { return len(s.Processes) > 0 }

// state returns the state from which an interrupted run could resume: replication positions and remaining jobs. These
// count keys as handled once they are queued, so the state may be saved only after the workers have finished all that
// is in the queue now.
func (r *run) state() State {
	s := State{Positions: map[string]Position{}, Targets: r.targets}
	for _, m := range r.masters.all {
		s.Positions[m.Addr] = m.changes.position()
	}
	_, s.Replicas = r.replicas.snapshot()
	r.mu.Lock()
	defer r.mu.Unlock()
	s.Jobs, s.Processes = slices.Clone(r.mu.jobs), maps.Clone(r.mu.processes)
	if !slices.ContainsFunc(s.Jobs, job.copies) {
		s.Until = r.mu.settledAt
	}
	return s
}

// settle is a barrier: it returns once the target has all changes that the source had made before the call. It retries
// while either side is unavailable. It also decides which differences from before the call are real.
func (r *run) settle(ctx context.Context) error {
	return r.retry(ctx, func() error { return r.trySettle(ctx) })
}

// trySettle is one attempt of the barrier [run.settle]: it waits until the source's changes so far are queued, and then
// until the workers have written them. Next it confirms or dismisses suspected differences, and lets the change sources
// acknowledge their positions. It also saves the state for resuming, at most once in saveInterval.
func (r *run) trySettle(ctx context.Context) error {
	r.settling.Lock()
	defer r.settling.Unlock()
	began := clock.Wall()
	// Only differences found by now can be judged: any change that explains one is queued by catchUp below.
	r.mu.Lock()
	suspects := maps.Clone(r.mu.suspects)
	r.mu.Unlock()
	for _, m := range r.masters.all {
		if err := m.changes.catchUp(ctx); err != nil {
			return err
		}
	}
	// Take the state before draining the queue, so that it claims nothing that the target lacks.
	state := r.state()
	if err := r.finishQueued(ctx); err != nil {
		return err
	}
	if err := r.checkTarget(ctx); err != nil {
		return err
	}
	if differ := r.settled(began, suspects); len(differ) > 0 {
		for _, key := range differ {
			if err := r.queue.add(ctx, key, taskChanged); err != nil {
				return err
			}
		}
		if err := r.finishQueued(ctx); err != nil {
			return err
		}
	}
	if !state.Until.IsZero() {
		state.Until = began
	}
	for _, m := range r.masters.all {
		m.changes.finished(state.Positions[m.Addr])
	}
	if clock.Wall().Sub(r.savedAt) < saveInterval {
		return nil
	}
	r.savedAt = clock.Wall()
	return r.config.Save(state)
}

// finishQueued waits until all that is in the queue now is done.
func (r *run) finishQueued(ctx context.Context) error {
	for last := r.queue.last(); r.queue.finished() < last; {
		if err := clock.Sleep(ctx, settlePause); err != nil {
			return err
		}
	}
	return nil
}

// settled records that the target has what the source had at a time, unless a copy is unfinished. It then judges the
// suspected differences: one is real if its key has not changed since the comparison and its database is not being
// copied. It returns the keys that the caller must still repair. There are such keys only with the CDC feed, where
// comparisons do not write; see awaitsChange.
func (r *run) settled(at time.Time, suspects map[Key]suspect) (differ []Key) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !slices.ContainsFunc(r.mu.jobs, func(j job) bool { return j.copies() }) {
		r.mu.settledAt = at
	}
	for key, s := range suspects {
		if r.mu.suspects[key] != s { // compared again meanwhile: a later call judges it
			continue
		}
		delete(r.mu.suspects, key)
		copying := slices.ContainsFunc(r.mu.jobs, func(j job) bool { return j.copies() && j.Database == key.Database })
		if !copying && !r.queue.changedSince(key, s.seen) {
			r.countDifferenceLocked(key, s.problem)
			if r.queue.byScope {
				differ = append(differ, key)
			}
		}
	}
	return differ
}

// reportLag runs the barrier [run.settle] every lagInterval until the run ends. That keeps the reported lag current,
// judges differences, and saves the state for resuming.
func (r *run) reportLag(ctx context.Context) error {
	for {
		if err := r.settle(ctx); err != nil {
			return err
		}
		if err := clock.Sleep(ctx, lagInterval); err != nil {
			return err
		}
	}
}

// reportProgress calls OnProgress with the current progress every lagInterval until the run ends. A one-time copy
// (MethodNone) does not report PhaseFollowing, because it ends when it has no jobs left.
func (r *run) reportProgress(ctx context.Context, current func() Progress) error {
	for {
		if p := current(); r.config.Method != MethodNone || p.Phase != PhaseFollowing {
			r.config.OnProgress(p)
		}
		if err := clock.Sleep(ctx, lagInterval); err != nil {
			return err
		}
	}
}
