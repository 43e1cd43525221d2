package httpapi

import (
	"context"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/ops/consistentcut"
)

// minCutInterval is the least time between two cuts for a node's atomic feeds. Each cut briefly pauses writes.
const minCutInterval = 500 * time.Millisecond

// sharedCuts lets all atomic feeds of a node use the same cuts.
type sharedCuts struct {
	lock chan struct{} // holds a token while a feed uses the other fields
	// began and ended are the times of the latest attempt, and cut and err its result.
	began, ended time.Duration
	cut          consistentcut.Cut
	err          error
}

var errFeedCanceled = katakv.Errorf(katakv.CodeTryAgain, "the request was canceled")

// next returns a cut (a consistent point of all shards) that was taken after the call began, so that it includes all
// writes acknowledged until then. Each cut briefly pauses writes, so concurrent feeds share one, and cuts are at least
// minCutInterval apart.
func (s *sharedCuts) next(
	ctx context.Context, take func(context.Context) (consistentcut.Cut, error),
) (consistentcut.Cut, error) {
	if take == nil {
		return consistentcut.Cut{}, katakv.Errorf(katakv.CodeInvalid, "this node does not serve atomic feeds")
	}
	called := clock.Monotonic()
	select {
	case s.lock <- struct{}{}:
		defer func() { <-s.lock }()
	case <-ctx.Done():
		return consistentcut.Cut{}, errFeedCanceled
	}
	// Another feed has taken a recent enough cut while this one waited for the lock.
	if s.began > called {
		return s.cut, s.err
	}
	if !clock.SleepUnless(ctx.Done(), s.ended+minCutInterval-clock.Monotonic()) {
		return consistentcut.Cut{}, errFeedCanceled
	}
	s.began = clock.Monotonic()
	s.cut, s.err = take(context.WithoutCancel(ctx)) // other feeds wait for it too
	s.ended = clock.Monotonic()
	return s.cut, s.err
}

// nextCut takes a new cut, a consistent point of all shards, and lets an atomic feed read up to it.
func (f *feed) nextCut() (consistentcut.Cut, *Problem) {
	api := f.exchange.api
	cut, err := api.cuts.next(f.exchange.r.Context(), api.config.DrainedCut)
	if err != nil {
		return cut, problemOfFeed(err)
	}
	f.StopAt(cut)
	f.beforeCut = true
	return cut, nil
}
