package pinning

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
)

const (
	// maxAttempts limits the attempts at one snapshot. Those with a hold fail only during elections, splits and stalls.
	maxAttempts = 12
	// firstHold is for how long the first attempt with a hold may delay writes. It ends after two round trips and a
	// commit, so the limit matters if this node or a shard fails meanwhile. It doubles with each further attempt.
	firstHold = 250 * time.Millisecond
	// maxRest bounds the pause after a snapshot that has delayed writes.
	maxRest = 2 * time.Second
	// busyMemory is for how long after such a snapshot the next one begins with a hold.
	busyMemory = 100 * time.Millisecond
	// maxReads limits how often [Service.Read] begins anew.
	maxReads = 8
)

var errUnsteady = katakv.Errorf(katakv.CodeTryAgain, "the shards did not pause long enough for a snapshot: retry")

// Config connects a Service to its node.
type Config struct {
	Topology func() *router.Topology
	// Ask executes operations of the node itself, and returns their calls.
	Ask func(context.Context, ...command.Operation) []router.Call
	// BetweenCuts calls read until a standby has applied no changes of its primary meanwhile.
	BetweenCuts func(ctx context.Context, read func()) *katakv.Error
	// Go starts a goroutine, and returns false if the node is stopping.
	Go func(func()) bool
	// Seed is random. The ids of pins count up from it.
	Seed uint64
}

// Scope says what a snapshot is for.
type Scope struct {
	// LedOnly restricts it to the shards that this node leads.
	LedOnly bool
	// Paged, unless nil, restricts it to the shards of some slots, which a listing reads in several requests. That
	// needs a snapshot even of one shard.
	Paged *slot.Range
	// Counted has a bit for each database whose keys will be counted.
	Counted uint32
	// searchHold, unless zero, asks for a hold of participants with this time limit, instead of pins.
	searchHold time.Duration
}

func (s Scope) slots() slot.Range {
	if s.Paged == nil {
		return slot.All
	}
	return *s.Paged
}

// sharesWith reports whether one snapshot can serve both scopes.
func (s Scope) sharesWith(other Scope) bool {
	sameShards := s.LedOnly == other.LedOnly && s.slots() == other.slots()
	return sameShards && (s.searchHold == 0) == (other.searchHold == 0)
}

// Service takes the snapshots of one node. A nil Service takes none.
type Service struct {
	ctx context.Context // ends when the node stops
	cfg Config

	mu sync.Mutex
	// wanted are the snapshots that have not begun, so that further callers may share them.
	wanted  []*Snapshot
	running bool
	// rested is when the next snapshot may begin. Only the running goroutine uses it, and lastID.
	rested time.Duration
	lastID uint64
}

// New returns a service that works until ctx ends.
func New(ctx context.Context, cfg Config) *Service {
	return &Service{ctx: ctx, cfg: cfg, lastID: cfg.Seed, rested: -busyMemory}
}

// Read calls read with a snapshot from [Service.Take], and returns its error. It begins anew if the snapshot is lost,
// so read must not keep the results of an earlier call.
func (s *Service) Read(ctx context.Context, scope Scope, read func(*Snapshot) *katakv.Error) (err *katakv.Error) {
	for range maxReads {
		var snapshot *Snapshot
		snapshot, err = s.Take(ctx, scope)
		if err != nil {
			return err
		}
		err = read(snapshot)
		snapshot.Release()
		// The only shard may have been split during the read.
		wasSplit := snapshot == nil && err == nil && s.isNeeded(scope)
		if wasSplit {
			err = internode.ErrPinLost
		}
		if !internode.IsPinLost(err) {
			return err
		}
	}
	return err
}

// Take returns a snapshot of a moment during the call. The caller must release it. The snapshot is nil if reads need
// none, or cannot have one: one request covers the scope, or the cluster is not upgraded yet.
func (s *Service) Take(ctx context.Context, scope Scope) (*Snapshot, *katakv.Error) {
	if !s.isNeeded(scope) {
		return nil, nil
	}
	return s.await(ctx, scope)
}

// await returns the next snapshot of a scope.
func (s *Service) await(ctx context.Context, scope Scope) (*Snapshot, *katakv.Error) {
	snapshot := s.join(scope)
	err := router.ErrCanceled
	select {
	case <-snapshot.taken:
		err = snapshot.err
	case <-ctx.Done():
	case <-s.ctx.Done():
	}
	if err != nil {
		snapshot.Release()
		return nil, err
	}
	return snapshot, nil
}

func (s *Service) isNeeded(scope Scope) bool {
	if s == nil {
		return false
	}
	t := s.cfg.Topology()
	canPin := t.Map != nil && t.Map.FeatureLevel >= feature.SnapshotReads
	if !canPin {
		return false
	}
	shards := len(shardsOf(t, scope))
	return shards > 1 || shards == 1 && scope.Paged != nil
}

// join adds a user to the next snapshot of a scope.
func (s *Service) join(scope Scope) *Snapshot {
	s.mu.Lock()
	defer s.mu.Unlock()
	at := slices.IndexFunc(s.wanted, func(w *Snapshot) bool { return w.scope.sharesWith(scope) })
	if at < 0 {
		at = len(s.wanted)
		s.wanted = append(s.wanted, &Snapshot{
			service: s, scope: scope, taken: make(chan struct{}), unused: make(chan struct{}), users: 1,
		})
	}
	snapshot := s.wanted[at]
	snapshot.users++
	snapshot.scope.Counted |= scope.Counted
	snapshot.scope.searchHold = max(snapshot.scope.searchHold, scope.searchHold)
	if !s.running {
		s.running = s.cfg.Go(s.run)
	}
	return snapshot
}

// run takes the wanted snapshots, one after the other.
func (s *Service) run() {
	for s.hasWork() {
		rest := s.rested - clock.Monotonic()
		if rest > 0 {
			clock.SleepUnless(s.ctx.Done(), rest)
		}
		snapshot, callers := s.next()
		switch {
		case callers == 0: // all have given up
		case snapshot.scope.searchHold != 0:
			s.holdForSearches(snapshot, callers)
		default:
			snapshot.err = s.take(snapshot)
			close(snapshot.taken)
		}
		snapshot.Release()
	}
}

// hasWork reports whether a snapshot is wanted. If not, the goroutine must end.
func (s *Service) hasWork() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.running = len(s.wanted) > 0
	return s.running
}

// next closes the oldest wanted snapshot to further users, and returns it with the number of its callers.
func (s *Service) next() (*Snapshot, int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	snapshot := s.wanted[0]
	s.wanted = slices.Delete(s.wanted, 0, 1)
	return snapshot, snapshot.users - 1 // the service is a user too
}

// take makes attempts until one succeeds. Every other one has no hold. It costs writers nothing, and it waits for any
// shard that is unavailable or has a stuck transaction, during which a hold would delay the other shards in vain.
func (s *Service) take(snapshot *Snapshot) *katakv.Error {
	first := 0
	if clock.Monotonic() < s.rested+busyMemory {
		first = 1
	}
	for number := first; number < maxAttempts; number++ {
		a := s.newAttempt()
		if number%2 == 1 {
			a.hold = holdAfter(number / 2)
		}
		began := clock.Monotonic()
		verdict, err := a.run(snapshot.scope)
		mayHaveDelayed := a.hold != 0 && verdict != internode.PinCurrent
		if mayHaveDelayed {
			s.restAfter(began, len(a.topology.Map.Nodes))
		}
		if verdict != internode.PinOutdated {
			snapshot.attempt = a
			s.cfg.Go(func() { a.keep(snapshot.unused) })
			return nil
		}
		s.cfg.Go(a.release)
		if err != nil {
			return err
		}
	}
	return errUnsteady
}

func (s *Service) newAttempt() *attempt {
	s.lastID = max(s.lastID+1, 1) // to a search, zero means no hold
	return &attempt{service: s, id: s.lastID, topology: s.cfg.Topology()}
}

// restAfter delays the next snapshot after one that has held writes. The rest grows with the number of nodes, so that
// writers keep most of the time even if the clients of all nodes list keys without a pause.
func (s *Service) restAfter(began time.Duration, nodes int) {
	now := clock.Monotonic()
	s.rested = now + min((now-began)*time.Duration(2*nodes), maxRest)
}
