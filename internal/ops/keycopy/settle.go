package keycopy

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
)

// settlePause is short beside the second that a switch may take.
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

// Recopy returns the state for a target that may have lost keys: everything is copied again, from the same source.
func (s *State) Recopy() State {
	next := State{Positions: s.Positions, Processes: map[string]string{}, Stopped: s.Stopped}
	for addr := range s.Processes {
		next.Processes[addr] = "" // no process has this run_id, so no job is continued
	}
	return next
}

// Resync returns the state for copying everything again from whichever source answers now.
func (s *State) Resync() State { return State{Processes: s.Processes} }

// begun reports whether the state is that of an import that has begun.
func (s *State) begun() bool { return len(s.Processes) > 0 }

// state returns the state that is reached once all that is in the queue now is done.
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

// settle returns once the cluster has all changes that the source had made when it was called. Meanwhile both sides may
// go away for a time. It judges differences that were found before.
func (r *run) settle(ctx context.Context) error {
	return r.insist(ctx, func() error { return r.trySettle(ctx) })
}

// trySettle is one attempt of settle. It also saves how far the import is, at most once in saveInterval.
func (r *run) trySettle(ctx context.Context) error {
	r.settling.Lock()
	defer r.settling.Unlock()
	began := clock.Wall()
	r.mu.Lock()
	suspects := maps.Clone(r.mu.suspects)
	r.mu.Unlock()
	for _, m := range r.masters.all {
		if err := m.changes.catchUp(ctx); err != nil {
			return err
		}
	}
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

// settled records that the cluster has what the source had at a time, and counts differences that no change explains.
// It returns the keys that are still to be copied for that.
func (r *run) settled(at time.Time, suspects map[Key]suspect) (differ []Key) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !slices.ContainsFunc(r.mu.jobs, func(j job) bool { return j.copies() }) {
		r.mu.settledAt = at
	}
	for key, s := range suspects {
		if r.mu.suspects[key] != s {
			continue
		}
		delete(r.mu.suspects, key)
		copying := slices.ContainsFunc(r.mu.jobs, func(j job) bool { return j.copies() && j.Database == key.Database })
		if !copying && !r.queue.changedSince(key, s.seen) {
			r.differs(key, s.problem)
			if r.queue.together {
				differ = append(differ, key)
			}
		}
	}
	return differ
}

// reportLag looks again and again how far the cluster is behind.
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

// reportProgress calls OnProgress regularly.
func (r *run) reportProgress(ctx context.Context) error {
	for {
		if p := r.progress(); r.config.Method != MethodNone || p.Phase != PhaseFollowing {
			r.config.OnProgress(p)
		}
		if err := clock.Sleep(ctx, lagInterval); err != nil {
			return err
		}
	}
}
