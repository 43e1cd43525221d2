package sharedsync

import (
	"context"
	"io"
	"testing"
	"time"

	"github.com/katakv/katakv"
)

const syncTime = 8 * time.Millisecond

// busyLog always has unsynced writes.
type busyLog struct {
	now time.Duration
	err error
}

func (*busyLog) MayDefer() bool { return true }
func (*busyLog) Synced() bool   { return false }

func (l *busyLog) Sync(context.Context) error {
	l.now += syncTime
	return l.err
}

func TestWhenSyncsAreDeferred(t *testing.T) {
	log := new(busyLog)
	g := New(log, func() time.Duration { return log.now })
	for _, step := range []struct {
		name   string
		do     func()
		defers bool
	}{
		{"two pipelines begin", func() { g.Begin(); g.Begin() }, true},
		{"one ends", func() { _ = g.End(t.Context()) }, true},
		{"another client waits", func() { _ = g.Await(t.Context()) }, false},
		{"the pause is almost over", func() { log.now += pauseFactor*syncTime - 1 }, false},
		{"the pause is over", func() { log.now++ }, true},
		{"the other ends", func() { _ = g.End(t.Context()) }, false},
	} {
		if step.do(); g.Defers() != step.defers {
			t.Errorf("%s: defers %v, want %v", step.name, !step.defers, step.defers)
		}
	}
}

func TestFailedSyncKeepsTheGateClosed(t *testing.T) {
	g := New(&busyLog{err: io.ErrShortWrite}, func() time.Duration { return 0 })
	g.Begin()
	for _, err := range []*katakv.Error{g.Await(t.Context()), g.End(t.Context())} {
		if err == nil || err.Code != katakv.CodeUnknown {
			t.Errorf("got %v, want an unknown outcome", err)
		}
	}
}
