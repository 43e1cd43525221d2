package archiving

import (
	"context"
	"sync"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/ops/archive"
)

// archiveTryTimeout is how long a store may take before it is refused as an archive.
const archiveTryTimeout = 8 * time.Second

// archiveBegins is the problem of an archive of which a node has just heard.
const archiveBegins = "archiving is starting"

// archiveLag is what the archive lacks of the shards that a node leads.
type archiveLag struct {
	url string
	// complete is until when the archive has everything.
	complete time.Time
	// behind is set if that is longer ago than is usual, or will be, since something fails. problem says what.
	behind  bool
	problem string
}

// updateLag records how far the archive at a URL is behind, and tells the other nodes if that has changed. began is
// when this node was told of it.
func (s *Service) updateLag(url string, began time.Time) {
	var lag *archiveLag
	if url != "" {
		lag = &archiveLag{url: url, complete: began, problem: archiveBegins}
		passes := false
		if w := s.writer.Load(); w != nil {
			p := w.Progress()
			lag.complete, lag.problem, passes = p.Complete, p.Problem, p.Passes
		} else if _, err := archive.OpenStore(url); err != nil {
			lag.problem = err.Error()
		}
		until, failure := s.moments.latest(s.cfg.Host.LeadsMeta())
		if until.Before(lag.complete) { // changes after the last restore point cannot be restored
			lag.complete = until
		}
		if lag.problem == "" && failure != nil {
			lag.problem = archive.Cause(failure)
		}
		location, _ := archive.ParseLocation(url) // without one, there is a problem
		lag.behind = lag.problem != "" && !passes || clock.Wall().Sub(lag.complete) > location.Lag()
	}
	before := s.lag.Swap(lag)
	was, wasProblem := before.gossip()
	if is, problem := lag.gossip(); is != was || problem != wasProblem {
		s.cfg.LagChanged()
	}
}

// gossip returns what other nodes learn: since when changes are missing, in seconds since 1970, and why. Zero: none
// are.
func (l *archiveLag) gossip() (since uint64, problem string) {
	switch {
	case l == nil || !l.behind:
		return 0, ""
	case l.problem == "":
		return uint64(l.complete.Unix()), "a shard is unavailable, or the store is too slow or does not answer"
	}
	return uint64(l.complete.Unix()), l.problem
}

// currentLag returns what the archive lacks; nil: there is none. The node may not have noticed yet that it has changed.
func (s *Service) currentLag() *archiveLag {
	url := s.url()
	if url == "" {
		return nil
	}
	if lag := s.lag.Load(); lag != nil && lag.url == url {
		return lag
	}
	return &archiveLag{url: url, complete: clock.Wall(), behind: true, problem: archiveBegins}
}

// Gossip returns since when, in Unix seconds, the archive lacks this node's changes, and why; zero: it has all.
func (s *Service) Gossip() (since uint64, problem string) { return s.currentLag().gossip() }

// LastVerified returns the last verification of the archive; nil if none is known.
func (s *Service) LastVerified() *archive.Verified { return s.verified.Load() }

// Age returns how long ago the archive last had all changes of the shards that this node leads; zero if there is
// no archive.
func (s *Service) Age() time.Duration {
	lag := s.currentLag()
	if lag == nil {
		return 0
	}
	return max(0, clock.Wall().Sub(lag.complete))
}

// Losses returns how often this node has found that objects have disappeared from the present archive.
func (s *Service) Losses() int64 {
	if w := s.writer.Load(); w != nil {
		return w.Progress().Losses
	}
	return 0
}

// storedMoments is until when moments are in the archive at which all shards can be restored together.
type storedMoments struct {
	mu sync.Mutex
	// until is the time of the last moment that is stored, or equals it in all but its time.
	until   time.Time
	problem error // of the last attempt to store one
}

func (s *storedMoments) stored(until time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.until, s.problem = until, nil
}

func (s *storedMoments) failed(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.problem = err
}

// latest returns until when there are moments, and what keeps later ones from being stored. While another node finds
// them, this one lacks none.
func (s *storedMoments) latest(finds bool) (until time.Time, problem error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !finds || s.until.IsZero() {
		s.until, s.problem = clock.Wall(), nil
	}
	return s.until, s.problem
}

// Check refuses a store that this node cannot use. The others tell in their status if they cannot.
func (s *Service) Check(ctx context.Context, url string) error {
	if url == "" || url == s.cfg.Host.Topology().Map.Settings.Archive {
		return nil
	}
	t := s.cfg.Host.Topology()
	store, err := archive.OpenStore(url)
	if err == nil {
		ctx, cancel := context.WithTimeout(ctx, archiveTryTimeout)
		defer cancel()
		err = archive.New(store, t.Map.Cluster, s.cfg.Keys).Try(ctx, t.Self)
	}
	if err != nil {
		return katakv.Errorf(katakv.CodeInvalid, "%v cannot use this archive: %s", t.Self, archive.Cause(err))
	}
	return nil
}

// watchVerified records when the archive was last verified, until the context ends.
func (s *Service) watchVerified(ctx context.Context, a *archive.Archive) {
	defer s.verified.Store(nil)
	for ctx.Err() == nil {
		if verified, err := a.LastVerified(ctx); err == nil { // a store that fails is reported by those who write
			s.verified.Store(verified)
		}
		clock.SleepUnless(ctx.Done(), verifiedInterval)
	}
}
