package archiving

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/ops/archive"
)

// archiveTryTimeout is how long a store may take before it is refused as an archive.
const archiveTryTimeout = 8 * time.Second

// archiveBegins is the reported problem between the configuration of an archive and the start of its archiver.
const archiveBegins = "archiving is starting"

// archiveLag is what the archive lacks of the shards that a node leads.
type archiveLag struct {
	url string
	// complete is until when the archive has everything.
	complete time.Time
	// behind is set if complete is older than the usual lag, or if a failure will make it so. problem describes the
	// failure.
	behind  bool
	problem string
}

// updateLag recomputes the archive lag of the shards that this node leads, and triggers gossip if the reported status
// has changed. url is the archive's location, or "" if there is none. began is when this node learned of the archive,
// and the lag counts from then until the archiver runs.
func (s *Service) updateLag(url string, began time.Time) {
	var lag *archiveLag
	if url != "" {
		lag = &archiveLag{url: url, complete: began, problem: archiveBegins}
		passes := false
		if w := s.writer.Load(); w != nil {
			p := w.Progress()
			lag.complete, lag.problem, passes = p.Complete, p.Problem, p.Transient
		} else if _, err := archive.OpenStore(url); err != nil {
			lag.problem = err.Error()
		}
		until, failure := s.points.latest(s.cfg.Host.LeadsMeta())
		if until.Before(lag.complete) { // changes after the last restore point cannot be restored
			lag.complete = until
		}
		if lag.problem == "" && failure != nil {
			lag.problem = archive.Cause(failure)
		}
		if s.unsorted.Load() { // nothing in the archive can be restored
			lag.complete, lag.problem, passes = began, archive.ErrUnsorted.Error(), false
		}
		// The archive is behind if it has a problem that does not end by itself, or if the lag is above the usual one.
		location, _ := archive.ParseLocation(url) // an invalid URL has already set lag.problem
		lag.behind = lag.problem != "" && !passes || clock.Wall().Sub(lag.complete) > location.Lag()
	}
	before := s.lag.Swap(lag)
	was, wasProblem := before.gossip()
	if is, problem := lag.gossip(); is != was || problem != wasProblem {
		s.cfg.LagChanged()
	}
}

// gossip returns the archive's status for this node's gossip: the Unix time in seconds since which changes are missing,
// and the reason. Both are zero while the lag is normal, so that a healthy archive causes no gossip.
func (l *archiveLag) gossip() (since uint64, problem string) {
	switch {
	case l == nil || !l.behind:
		return 0, ""
	case l.problem == "":
		return uint64(l.complete.Unix()), "a shard is unavailable, or the store is too slow or does not answer"
	}
	return uint64(l.complete.Unix()), l.problem
}

// currentLag returns the archive lag of the shards that this node leads, or nil if the cluster has no archive. The lag
// is computed periodically, so it may still belong to a previous archive URL. The new archive is then reported as
// starting, rather than with the old one's status.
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

// storedPoints tracks up to which time the archive has restore points.
type storedPoints struct {
	mu sync.Mutex
	// until is the time of the last stored restore point, or of a later one with the same log positions.
	until   time.Time
	problem error // of the last attempt to store one
}

func (s *storedPoints) stored(until time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.until, s.problem = until, nil
}

func (s *storedPoints) failed(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.problem = err
}

// latest returns the time of the newest stored restore point, and the error that keeps later ones from being stored.
// finds says that this node leads the meta shard, and so is the one that stores them. On any other node, and on the
// first call, the time is reset to now, so that restore points add nothing to the node's archive lag.
func (s *storedPoints) latest(finds bool) (until time.Time, problem error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !finds || s.until.IsZero() {
		s.until, s.problem = clock.Wall(), nil
	}
	return s.until, s.problem
}

// Check validates a new archive URL before it becomes a cluster setting: it writes, lists, reads and deletes test
// objects. An empty or unchanged URL is accepted without a test. Only this node's access is tested. Other nodes report
// in their status if they cannot use the store.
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

// watchOrder tests the order of the store's listings, for an archive that [Service.Check] has not seen or whose server
// was replaced. It repeats the test until one succeeds or ctx ends.
func (s *Service) watchOrder(ctx context.Context, a *archive.Archive) {
	defer s.unsorted.Store(false)
	for ctx.Err() == nil {
		err := a.TryOrder(ctx, s.cfg.Host.Topology().Self)
		if err == nil {
			return
		}
		if errors.Is(err, archive.ErrUnsorted) { // the archiver reports other failures of the store
			s.unsorted.Store(true)
		}
		clock.SleepUnless(ctx.Done(), verifiedInterval)
	}
}

// watchVerified polls the archive for the result of its last verification, and caches it for [Service.LastVerified],
// until ctx ends. It then clears the result, which does not apply to the next archive.
func (s *Service) watchVerified(ctx context.Context, a *archive.Archive) {
	defer s.verified.Store(nil)
	for ctx.Err() == nil {
		if verified, err := a.LastVerified(ctx); err == nil { // the archiver reports a failing store
			s.verified.Store(verified)
		}
		clock.SleepUnless(ctx.Done(), verifiedInterval)
	}
}
