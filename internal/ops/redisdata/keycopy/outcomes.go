package keycopy

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/dump"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/remote"
)

// suspect is a difference that a change in flight may still explain. [run.settled] decides.
type suspect struct {
	seen    uint64 // the number of the entry that compared the key
	problem string
}

// problems lists keys for the final report: first those that the target rejected, sorted, then those that differed. It
// has at most maxDescribed of each kind.
func (r *run) problems() []KeyProblem {
	r.mu.Lock()
	defer r.mu.Unlock()
	refused := r.refusedLocked()
	return append(refused[:min(len(refused), maxDescribed)], r.mu.differed...)
}

// refusedLocked returns all keys that the target has rejected, sorted.
func (r *run) refusedLocked() (refused []KeyProblem) {
	for key, problem := range r.mu.refused {
		refused = append(refused, KeyProblem{Database: key.Database, Key: key.Name, Problem: problem})
	}
	slices.SortFunc(refused, func(a, b KeyProblem) int {
		return cmp.Or(cmp.Compare(a.Database, b.Database), cmp.Compare(a.Key, b.Key))
	})
	return refused
}

// recordRefusal handles the error of writing a key. If the target will never accept the value, it records the key for
// the report and returns nil, so that the run continues. It returns any other error for a retry, and fails once
// maxRefused keys were rejected.
func (r *run) recordRefusal(key Key, err error) error {
	if !remote.IsRefusal(err) {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, known := r.mu.refused[key]; !known && len(r.mu.refused) >= maxRefused {
		return remote.Permanentf("the target rejected more than %d keys, most recently with: %w", maxRefused, err)
	}
	r.mu.refused[key] = err.Error()
	return nil
}

// clearRefusal records that the target has accepted the latest value of a key, which clears an earlier refusal.
func (r *run) clearRefusal(key Key) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.mu.refused) > 0 {
		delete(r.mu.refused, key)
	}
}

// warnLoss warns the user that streams are copied without a feature that the target lacks, which what names. It warns
// once for each feature, with the first key as an example.
func (r *run) warnLoss(key Key, what string) {
	r.mu.Lock()
	known := r.mu.losses[what]
	if r.mu.losses == nil {
		r.mu.losses = map[string]bool{}
	}
	r.mu.losses[what] = true
	r.mu.Unlock()
	if !known {
		r.config.OnNote(fmt.Sprintf("streams are copied without %s, which the target does not support: "+
			"%.60q in database %d, and possibly others", what, key.Name, key.Database))
	}
}

// count adds values that were read from the source to the bytes of the progress report.
func (r *run) count(values []read) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, v := range values {
		r.mu.progress.Bytes += int64(len(v.value.Payload))
	}
}

// compared records the result of a comparison. A difference is only a suspect, since a change in flight may explain it.
func (r *run) compared(e entry, problem string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.progress.Compared++
	if problem != "" {
		r.mu.suspects[e.key] = suspect{seen: e.number, problem: problem}
	}
}

// judged records the result of a comparison that no change in flight can have affected: a difference counts at once.
func (r *run) judged(key Key, problem string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.progress.Compared++
	if problem != "" {
		r.countDifferenceLocked(key, problem)
	}
}

// countDifferenceLocked counts a confirmed difference between source and target, and describes the first maxDescribed
// for the report. The caller holds r.mu, and sees to it that the key is repaired.
func (r *run) countDifferenceLocked(key Key, problem string) {
	r.mu.progress.Differed++
	if len(r.mu.differed) < maxDescribed {
		mended := "; it was copied again"
		if problem == dump.OnlyAtTarget {
			mended = "; it was deleted there"
		}
		r.mu.differed = append(r.mu.differed, KeyProblem{
			Database: key.Database, Key: key.Name, Problem: problem + mended,
		})
	}
}

// progress returns a snapshot of the run's counters, with the phase of the jobs and the replication lag.
func (r *run) progress() Progress {
	r.mu.Lock()
	defer r.mu.Unlock()
	p := r.mu.progress
	p.Phase = phaseOf(r.mu.jobs)
	p.Refused += int64(len(r.mu.refused))
	p.Lag = clock.Wall().Sub(r.mu.settledAt)
	return p
}
