package keycopy

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/ops/keycopy/dump"
	"github.com/katakv/katakv/internal/ops/keycopy/remote"
)

// suspect is a difference that may only be a change on its way.
type suspect struct {
	seen    uint64 // the number of the entry that compared the key
	problem string
}

// problems names keys that were refused or differed.
func (r *run) problems() []KeyProblem {
	r.mu.Lock()
	defer r.mu.Unlock()
	var refused []KeyProblem
	for key, problem := range r.mu.refused {
		refused = append(refused, KeyProblem{Database: key.Database, Key: key.Name, Problem: problem})
	}
	slices.SortFunc(refused, func(a, b KeyProblem) int {
		return cmp.Or(cmp.Compare(a.Database, b.Database), cmp.Compare(a.Key, b.Key))
	})
	return append(refused[:min(len(refused), maxDescribed)], r.mu.differed...)
}

// refused counts a key that the cluster does not take. It returns the error if the cluster may take it later.
func (r *run) refused(key Key, err error) error {
	if !remote.IsRefusal(err) {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.mu.refused) >= maxRefused {
		return fmt.Errorf("the target rejected more than %d keys, most recently with: %w", maxRefused, err)
	}
	r.mu.refused[key] = err.Error()
	return nil
}

// taken records that the target has accepted the latest value of a key, which clears an earlier refusal.
func (r *run) taken(key Key) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.mu.refused) > 0 {
		delete(r.mu.refused, key)
	}
}

// loses tells what streams lose by the import, once for each kind.
func (r *run) loses(key Key, what string) {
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

func (r *run) count(values []read) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.progress.Keys += int64(len(values))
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
		r.differs(key, problem)
	}
}

// differs needs the lock.
func (r *run) differs(key Key, problem string) {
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

func (r *run) progress() Progress {
	r.mu.Lock()
	defer r.mu.Unlock()
	p := r.mu.progress
	p.Phase = phaseOf(r.mu.jobs)
	p.Refused = int64(len(r.mu.refused))
	p.Lag = clock.Wall().Sub(r.mu.settledAt)
	return p
}
