package indexer

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/search/schema"
	"github.com/katakv/katakv/internal/store/search/segment"
)

// View has exactly the documents of one index in one engine snapshot of a replica, at the shard's time.
type View struct {
	Segments []segment.Live
	Slots    slot.Range
	// NextExpiry is a time before which no document or field expires; zero means that none ever does.
	NextExpiry int64

	update *update
}

// Pending reports whether merges, which also build vector graphs, are due or running. It does not affect results.
func (v *View) Pending() bool { return v.update.x.mergesPending(v.update.p) }

// Content returns the value of a document of the view. The caller owns it.
func (v *View) Content(key []byte) (schema.Content, error) { return v.update.contentOf(key) }

// BuildingError means that a replica is still indexing existing keys.
type BuildingError struct {
	Progress float64 // from 0 to below 1
}

// Error implements error.
func (e *BuildingError) Error() string {
	return fmt.Sprintf("the index is still being built (%d%% done): retry later", int(100*e.Progress))
}

// maxVerifiedByQuery is how many bytes of segments a query verifies itself after a restart. It leaves more to a job.
const maxVerifiedByQuery = 16 << 20

var (
	errVerifying   = katakv.Errorf(katakv.CodeTryAgain, "the index files are being verified after a restart: retry")
	errUnavailable = katakv.Errorf(katakv.CodeTryAgain, "this replica cannot serve the index yet: retry")
	errStopped     = katakv.Errorf(katakv.CodeTryAgain, "the search timed out while indexing recent writes: retry")
	errRebasing    = katakv.Errorf(katakv.CodeTryAgain, "expiry times are being adjusted after a clock step: retry")
	errNoMemory    = errors.New("the index is waiting to be written to disk")
)

// Read calls use with a view that includes all entries that the replica had applied before the call. The view and its
// segments are valid until use returns. use must poll the goOn that it is given. Its results are valid only if Read
// succeeds, because damage may be found afterwards.
//
// captured, unless nil, is called once the view's snapshot is taken, before any indexing. It gets the result of
// [Indexer.LastTransaction] at that moment, and must not block.
//
// Read may block on the disk. It returns a [*BuildingError] during a backfill, and an error with
// [katakv.CodeTryAgain] if the replica or the index is not available here now.
func (x *Indexer) Read(
	shard katakv.ShardID, ix *schema.Index, goOn func() bool, captured func(lastTransaction katakv.Index),
	use func(v *View, goOn func() bool) error,
) error {
	return x.read(shard, ix.ID, goOn, captured, func(u *update) error { return use(u.view(), u.goOn) })
}

// read brings one search index of a shard up to date with a new engine snapshot, and calls use with the completed
// update, for a query or an outgoing transfer. It turns damaged files and a full heap into errors that ask for a retry.
func (x *Indexer) read(
	shard katakv.ShardID, id uint64, goOn func() bool, captured func(katakv.Index), use func(*update) error,
) error {
	if err := x.listReplicas(); err != nil {
		return err
	}
	p := x.partitionOf(shard, id)
	if p == nil {
		return errUnavailable
	}
	u := x.newUpdate(p, x.polling(goOn))
	defer u.close()
	u.captured = captured
	err := x.guard(p, func() error {
		err := u.runForQuery()
		switch {
		case err != nil:
		case u.meta.Step.Pending: // the segments have the old expiry times of records that are not rewritten yet
			err = errRebasing
		default:
			err = use(u)
		}
		// Files are checked after use, because a modification during the read invalidates its results.
		return cmp.Or(x.verifyModified(u.opened, u.goOn), err)
	})
	if errors.Is(err, segment.ErrDamaged) {
		return errUnavailable
	}
	if errors.Is(err, errNoMemory) {
		return katakv.Errorf(katakv.CodeTryAgain, "%v: retry, and check the node's free disk space", err)
	}
	return err
}

// runForQuery indexes all pending changes on a query's own goroutine, so that the query sees every applied write. It
// also takes the first step of a backfill, which completes a small, new index. Longer backfills, and the verification
// of large files after a restart, are left to background jobs: then it returns an error that asks for a retry.
func (u *update) runForQuery() error {
	switch s := u.x.stateOf(u.p); {
	case s.building() && s.stepped:
		return s.buildingError(u.p.index)
	case sizeOf(s.segments).unverifiedBytes > maxVerifiedByQuery:
		return errVerifying
	case !u.lock():
		return errStopped
	}
	defer u.p.stateLock.Release()
	err := u.begin()
	// All steps use the same snapshot, so the loop ends however fast new writes arrive. Each step is published,
	// so a query that times out still leaves less work for its retry.
	for err == nil && !u.complete {
		if err = u.step(); err == nil && u.state.building() {
			return u.state.buildingError(u.p.index)
		}
		if err == nil && !u.complete && !u.goOn() {
			return errStopped
		}
	}
	return err
}

// view returns the segments of a complete update for a query to search, with the earliest expiry time among them.
func (u *update) view() *View {
	v := &View{Slots: u.state.slots, update: u}
	v.Segments = make([]segment.Live, len(u.state.segments))
	for i, c := range u.state.segments {
		v.Segments[i], v.NextExpiry = c.Live, earliest(v.NextExpiry, c.nextExpiry)
	}
	return v
}

// earliest returns the lower of two expiry times, where zero means never.
func earliest(a, b int64) int64 {
	if a == 0 || b == 0 {
		return a + b
	}
	return min(a, b)
}
