package standby

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
)

const (
	// DefaultMaxStagedBytes bounds the changes that wait for the end of their cut, on the disks of one shard. That is
	// the default history of 16 shards. A larger backlog is applied without a cut, like a base copy.
	DefaultMaxStagedBytes = 4 << 30
	// copyBatches is how many batch numbers a base copy of one shard may use: enough for a petabyte.
	copyBatches = 1 << 30
)

// Primary is the primary cluster, as the standby reaches it. Both methods call take for each message of the answer, and
// return its first error. They return nil only after the last message. See [ReadAnswer].
type Primary interface {
	Changes(request *Request, take func(*Message) error) error
	Copy(request *Request, take func(*Message) error) error
}

var (
	// ErrStopped is wrapped by the error of an applier whose primary has another identity. It lasts until a resync.
	ErrStopped = errors.New("the source's identity has changed")
	// ErrPromoted is the error of an applier whose cluster was promoted.
	ErrPromoted = errors.New("the standby was promoted")

	// errAgain aborts reading the primary's response, because the next step must send a different request.
	errAgain = errors.New("the request is outdated")
)

// Applier replicates a primary into the standby. Several may run at a time without harm, but they delay each other.
type Applier struct {
	// MaxStagedBytes may be changed between steps.
	MaxStagedBytes int64

	cluster Cluster
	link    Link
	origin  Origin
	shards  shards

	state State
	// loaded is false while state may differ from the stored one.
	loaded bool
	// latest is the batch that was staged last, which then need not be read back.
	latest struct {
		number, next uint64
		steps        []byte
	}
}

// NewApplier returns an applier for a link. origin counts only if the standby has no state for that link yet.
func NewApplier(cluster Cluster, link Link, origin Origin) *Applier {
	return &Applier{
		MaxStagedBytes: DefaultMaxStagedBytes, cluster: cluster, link: link, origin: origin,
		shards: shards{cluster: cluster},
	}
}

// State returns the state as the applier last knew it.
func (a *Applier) State() State { return a.state }

// Step performs one round of replication on the standby: it applies the primary's changes up to a new cut (a consistent
// position across all shards), or makes a base copy of one shard. now is the standby's time. more is set if the next
// step should follow at once. After an error, which is also stored as the state's Problem, a later step continues from
// the stored state.
func (a *Applier) Step(primary Primary, now time.Time) (more bool, err error) {
	if more, err = a.step(primary, now); err == nil {
		return more, nil
	}
	a.loaded = false
	// The failed step may have changed the state in memory only, so reload it. If another applier has written the state
	// meanwhile, the error does not apply to that state and must not be recorded in it.
	if version := a.state.Version; errors.Is(err, ErrSuperseded) || a.Load() != nil || a.state.Version != version {
		return false, err
	}
	return a.recordError(err)
}

// Load reads the replication state that is stored in the standby. If the state was written under other replication
// settings than the applier's link, as before a resync or for another primary, Load converts it and stores the result.
// Step calls it at first and after each error.
func (a *Applier) Load() (err error) {
	if a.state, err = ReadState(a.cluster); err != nil {
		return err
	}
	a.latest.steps = nil // the cached copy of the last staged batch may not belong to this state
	was, continues := a.state.Link, a.state.Continues(a.link)
	if err = a.state.adopt(a.link, &a.origin); err == nil && (a.state.Link != was || !continues) {
		err = a.state.storeAndPrune(a.cluster)
	}
	a.loaded = err == nil
	return err
}

// RememberNodes stores the plain ports of a cluster's nodes, if that is still the primary. Call it between steps.
func (a *Applier) RememberNodes(cluster katakv.ClusterID, nodes []string) error {
	if !a.loaded {
		if err := a.Load(); err != nil {
			return err
		}
	}
	s := &a.state
	if s.Promoted || s.Primary != cluster || slices.Equal(s.Nodes, nodes) {
		return nil
	}
	s.Nodes = nodes
	err := s.store(a.cluster)
	a.loaded = err == nil
	return err
}

// step is [Applier.Step] without the handling of errors. It fetches and applies the changes of all slots that have a
// cursor, and then makes a base copy of the first shard of the primary that has none.
func (a *Applier) step(primary Primary, now time.Time) (more bool, err error) {
	if !a.loaded {
		if err := a.Load(); err != nil {
			return false, err
		}
	}
	s := &a.state
	if s.Promoted {
		return false, ErrPromoted
	}
	// An earlier applier may have left a committed cut half applied. Completing it needs no primary, and must come
	// first: the fence is closed until then, and batches staged now would be applied as if they belonged to that cut.
	if err := a.finish(); err != nil {
		return false, err
	}
	if s.Stopped != "" {
		return false, fmt.Errorf("%w: %s", ErrStopped, s.Stopped)
	}
	// Expiry must be off before the first change arrives. Otherwise a shard could delete a key whose TTL the primary
	// has extended in a change that is still to come.
	if !s.ExpiryOff {
		if err := a.disableExpiry(); err != nil {
			return false, err
		}
	}
	if err := a.trackStreams(); err != nil {
		return false, err
	}
	if len(s.Cursors.live()) > 0 { // also during a base copy, so that these cursors stay within the history
		err := primary.Changes(a.request(), func(m *Message) error { return a.stage(m, now) })
		if again := errors.Is(err, errAgain); err != nil && !again {
			return false, err
		} else if err := a.finish(); err != nil || again {
			return again, err
		}
	}
	if first, partial := s.Cursors.uncovered(); partial {
		return true, a.copy(primary, first)
	}
	return false, nil
}

// recordError records the error of a replication step in the stored state, and returns the results of [Applier.Step].
// Data that has diverged needs a base copy of all shards, and a trimmed change log one of the affected shards. A
// primary with another identity stops replication until an operator decides. Any other error is only stored for status
// reports, unless it is stored already.
func (a *Applier) recordError(cause error) (more bool, err error) {
	s := &a.state
	failure, _ := errors.AsType[*Failure](cause)
	switch {
	case s.Promoted:
		return false, ErrPromoted
	case errors.Is(cause, errDiverged):
		s.diverge()
	case failure != nil && failure.Reason == ReasonIdentity:
		s.Stopped, cause = failure.Text, fmt.Errorf("%w: %s", ErrStopped, failure.Text)
	case failure != nil && failure.Reason == ReasonTrimmed:
		s.Cursors = s.Cursors.markLost(func(c Cursor) bool { return slices.Contains(failure.Shards, c.Shard) })
		more = true
	case s.Problem == cause.Error():
		return false, cause
	}
	s.Problem = cause.Error()
	a.loaded = s.storeAndPrune(a.cluster) == nil // otherwise the next step meets the cause again
	return more, cause
}

func (a *Applier) request() *Request {
	s := &a.state
	return &Request{
		Cluster: s.Primary, FeatureLevel: a.cluster.Map().FeatureLevel, Cursors: s.Cursors,
		CatalogEpoch: s.Catalog.Epoch, Nodes: s.Nodes,
	}
}

// disableExpiry disables the deletion of expired keys on every shard of the standby, and records that in the state.
func (a *Applier) disableExpiry() error {
	if err := a.markShards(false); err != nil {
		return err
	}
	a.state.ExpiryOff = true
	return a.state.store(a.cluster)
}

// markShards sends every shard an empty batch with a new, highest number, so that the shard ignores earlier batches
// that are still in flight. The batch enables the deletion of expired keys if promote is set, and disables it
// otherwise. markShards also stores the state, and drops the staged batches.
func (a *Applier) markShards(promote bool) error {
	number, err := a.state.reserve(a.cluster, &a.shards, 1)
	if err != nil {
		return err
	}
	return a.shards.mark(number, promote)
}

// stage durably stores one message of the primary's changes in the standby, without applying it to the keys yet. The
// last message of a cut (a consistent position across all shards) commits all staged batches, which finish then
// applies. asked is the standby's time of the request.
func (a *Applier) stage(m *Message, asked time.Time) error {
	s := &a.state
	if s.CodeMissing && !m.Denied.Code { // the permission was granted: copy the shard with scripts and functions again
		s.CodeMissing = false
		s.Cursors = s.Cursors.markLost(func(c Cursor) bool { return c.Slots.Contains(slot.In(slot.Functions, nil)) })
		return errors.Join(s.store(a.cluster), errAgain)
	}
	if m.Catalog != nil {
		if err := a.applyCatalog(m.Catalog, m.Denied); err != nil {
			return err
		}
	}
	// Only the last message of a cut has an Instant. Batches normally wait for it, so that a promotion can drop an
	// incomplete cut and keep the previous one. They are committed without a cut if the backlog is too large to stage,
	// or if the data is inconsistent anyway.
	overflows := m.Instant.IsZero() && s.Staging.Bytes+int64(len(m.Steps)) > a.MaxStagedBytes
	// The cursors are stored in the same write as the batch's last chunk. Stored earlier, a crash would lose the batch.
	// Stored later, the changes would be fetched again and applied twice, under another batch number.
	advance := func() {
		s.Cursors, s.CodeMissing, s.Problem = m.Cursors, m.Denied.Code, ""
		switch {
		case !m.Instant.IsZero():
			s.Cursors = s.Cursors.live()
			s.commit(Point{Instant: m.Instant, Until: asked})
		case overflows, m.Last && s.Instant.IsZero():
			s.commit(Point{})
		}
	}
	var err error
	if len(m.Steps) == 0 {
		advance()
		err = s.store(a.cluster)
	} else {
		// The batch is cached, so that finish need not read it back.
		a.latest.number, a.latest.steps = s.Staging.Next, m.Steps
		err = s.stage(a.cluster, m.Steps, advance)
		a.latest.next = s.Staging.Next
	}
	if err == nil && overflows {
		return errAgain
	}
	return err
}

// commit marks the staged batches of changes as due to be applied. at is the primary's cut at which they end, or zero
// if they end at no consistent position. The caller stores the state.
func (s *State) commit(at Point) {
	if !s.Staging.empty() {
		s.Commit = &at
	}
	// Point normally advances in finish, once the batches are applied. With nothing staged, the data is at the cut
	// already. Without a cut, Point must be cleared before the first batch is applied, or reads and promotion would
	// trust data that matches no instant of the primary.
	if s.Staging.empty() || at.Instant.IsZero() {
		s.Point = at
	}
}

// finish applies the staged batches of a committed cut to the standby's shards, in order, and then deletes the batches.
// It does nothing if no cut is committed. It needs no primary, so any node can complete a cut after a crash or for a
// promotion.
func (a *Applier) finish() error {
	s := &a.state
	if s.Commit == nil {
		return nil
	}
	// Invariant: no shard gets a batch before all shards have applied the previous one. A shard ignores everything
	// below its position, so a batch that overtook another would make it lose that one's steps. For the same reason it
	// is safe to start again at First after a crash, or while another applier does the same.
	for number := s.Staging.First; number < s.Staging.Next; {
		steps, next := a.latest.steps, a.latest.next
		var err error
		if steps == nil || number != a.latest.number {
			steps, next, err = readBatch(a.cluster, number)
		}
		if err == nil {
			err = a.shards.apply(number, steps)
		}
		if err != nil {
			return err
		}
		number = next
	}
	// Clearing Commit opens the fence, so it must wait until every shard has applied the whole cut.
	s.Point, s.Commit, a.latest.steps = *s.Commit, nil, nil
	s.Staging.drop()
	return s.storeAndPrune(a.cluster)
}

// copy applies a base copy of the primary's shard that starts at a slot. Its batches are not staged: an interrupted
// copy starts again, and overwrites what it had written.
func (a *Applier) copy(primary Primary, first katakv.Slot) error {
	s, request, number := &a.state, a.request(), uint64(0)
	request.Slot = first
	return primary.Copy(request, func(m *Message) (err error) {
		if number == 0 { // the data stays consistent until the primary has begun to send
			if number, err = a.beginCopy(m); err != nil {
				return err
			}
		}
		if err := a.shards.apply(number, m.Steps); err != nil {
			return err
		}
		if number++; !m.Last {
			return nil
		}
		// The slots get their cursor only with the last message. Until then they count as uncovered, so the next step
		// repeats an interrupted copy.
		s.Cursors = m.Cursors
		return s.store(a.cluster)
	})
}

// beginCopy prepares the standby for the base copy of a shard, given the copy's first message. It applies the staged
// batches of other shards, reserves a range of batch numbers for the copy, and returns the first of them.
func (a *Applier) beginCopy(m *Message) (number uint64, err error) {
	s := &a.state
	s.Primary, s.Problem, s.CodeMissing = m.Cluster, "", s.CodeMissing || m.Denied.Code
	// The cursors are past the staged batches, which reserve would drop. So they must be applied, although they end at
	// no cut. The zero Point also marks the data as inconsistent before the copy overwrites any key.
	s.commit(Point{})
	if err := s.store(a.cluster); err != nil {
		return 0, err
	}
	if err := a.finish(); err != nil {
		return 0, err
	}
	return s.reserve(a.cluster, &a.shards, copyBatches)
}
