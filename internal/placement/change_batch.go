package placement

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
)

// Batch changes several settings and users in one epoch, or none of them.
type Batch struct {
	Steps []Change `json:"steps"`
}

// Barrier returns a change that never has an effect. The reply to it confirms the current epoch.
func Barrier() Change { return Change{RaiseFeatureLevel: &RaiseFeatureLevel{}} }

// Combine returns one change that applies all steps atomically.
func Combine(steps ...Change) Change {
	switch len(steps) {
	case 0:
		return Barrier()
	case 1:
		return steps[0]
	}
	return Change{Batch: &Batch{Steps: steps}}
}

// Steps returns the steps of a batch, or else the change itself.
func (c Change) Steps() []Change {
	if c.Batch != nil {
		return c.Batch.Steps
	}
	return []Change{c}
}

// String says what the steps do.
func (b *Batch) String() string {
	parts := make([]string, len(b.Steps))
	for i := range b.Steps {
		parts[i] = b.Steps[i].String()
	}
	return cmp.Or(strings.Join(parts, "; "), "change nothing")
}

// apply applies the steps of a batch in order, all or none. It skips steps that change nothing, and returns
// [ErrNoChange] if that is true of all. Maps are immutable, so a failed step needs no rollback.
func (b *Batch) apply(m *Map) (*Map, error) {
	next := m
	for i := range b.Steps {
		s, err := b.Steps[i].step()
		switch {
		case err != nil:
			return nil, err
		case b.Steps[i].Epoch != 0:
			return nil, errors.New("a step of a batch has an epoch: set it on the batch instead")
		case !combinable(s):
			return nil, fmt.Errorf("%q cannot be combined with other changes: apply it separately", s)
		}
		if changed, err := s.apply(next); err == nil {
			next = changed
		} else if !errors.Is(err, ErrNoChange) {
			return nil, err
		}
	}
	if next == m {
		return nil, ErrNoChange
	}
	return next, nil
}

// combinable reports whether a step may be part of an atomic batch of cluster map changes. Most settings and users may.
// The other steps, such as moves, splits and read-only mode, start protocols of several phases.
func combinable(s step) bool {
	switch s := s.(type) {
	case settingStep:
		return !s.setting.alone
	case *ChangeUsers:
		return true
	}
	return false
}
