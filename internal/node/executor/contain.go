package executor

import (
	"github.com/katakv/katakv/internal/base/panics"
	"github.com/katakv/katakv/internal/store/kv"
)

// guard runs a step. A panic in a command fails only its member, within the workspace. Any other panic fails the group,
// and the lane continues with a new workspace. The error leaves the outcome open: the group may have committed.
func (l *Lane) guard(step func()) {
	defer panics.Recover("cross-shard executor", func() {
		for _, m := range l.members {
			m.fail(kv.ErrPanicked)
		}
		if l.members, l.step, l.out = nil, nil, nil; l.workspace != nil {
			l.retry()
		}
		l.workspace = nil
	})
	step()
}
