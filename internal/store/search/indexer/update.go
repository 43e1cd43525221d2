package indexer

import (
	"bytes"
	"errors"
	"slices"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/dirtykeys"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/search/schema"
	"github.com/katakv/katakv/internal/store/search/segment"
)

const (
	// Indexing work is counted in bytes of content, plus keyWork for each key that is read, and skipWork for each
	// that is passed over.
	keyWork, skipWork = 1 << 10, 64
	// Content that is read but not analyzed counts 1/readShare of its size.
	readShare = 8
	// pollWork is the work between two calls of goOn.
	pollWork = 16 << 10
	// A partition remembers when it read documents of largeWork or more. Few of them fill a step, so otherwise a key
	// that is in the dirty-key log many times would be analyzed again in each step. maxRemembered is more than
	// backpressure lets accumulate.
	largeWork, maxRemembered = 4 << 10, 16 << 10
	// A builder of directShare times the limit for segments on the heap is written to a file at once. Its segment has
	// about a third of its size.
	directShare = 2
)

// update advances a partition to one engine snapshot, in steps of bounded work. Its caller holds its stateLock.
type update struct {
	source
	x      *Indexer
	p      *partition
	goOn   func() bool
	state  state
	span   engine.Span // of the records that the partition may hold
	pinned []segmentRef
	opened []segmentRef // the pinned segments, after all of them were opened
	// backlog is what remains of the work that was reported before the snapshot.
	backlog int
	// addedWork is that of the partition before the snapshot. captured, unless nil, is called after the snapshot.
	addedWork int
	captured  func(lastTransaction katakv.Index)
	// complete means that the state matches the snapshot.
	complete bool

	batch
	analyzer *schema.Analyzer
	value    value
	pairs    [][]byte
	// reserved is the memory of the current step, and release returns it.
	reserved int
	release  func()
}

// batch collects the changes of one step.
type batch struct {
	builder      *segment.Builder
	recheck      bool
	seen         map[string]bool
	large        []string          // the seen keys of large documents
	kept         []string          // the seen keys whose entries stay
	keys         int               // dirty or backfilled, with repetitions
	replaced     []*roaring.Bitmap // entries to delete, by position in state.segments
	work, polled int
	skipped      int // the part of work that was spent on keys of no interest
	full         bool
	// flushBlock is the last block of dirty keys that had a flush. While that is being read, mustFit lifts the limit on
	// work. The flush may precede the position, and then so may the dirty keys that restore the entries. A state
	// without those entries must not be saved, because a replay of the log can put their keys into an earlier block.
	flushBlock katakv.Index
	mustFit    bool
	err        error
}

func (x *Indexer) newUpdate(p *partition, goOn func() bool) *update {
	return &update{source: source{index: p.index}, x: x, p: p, goOn: goOn}
}

// close releases the update's engine snapshot, its pooled analyzer and its pins on segment files.
func (u *update) close() {
	if u.snapshot != nil {
		_ = u.snapshot.Close() // reads have reported their own errors
	}
	if u.analyzer != nil {
		u.index.analyzers.Put(u.analyzer)
	}
	u.x.unpin(u.pinned)
}

// lock takes the update's engine snapshot, and waits for the state lock. It returns false if the update was stopped.
// The snapshot comes first, so that transactions which are held back for a query need not wait for any indexing.
// Updates get the lock in the order of their snapshots, so none finds a state that is ahead of its own.
func (u *update) lock() bool { return u.p.stateLock.Acquire(u.takeSnapshot, u.goOn) }

// takeSnapshot takes the engine snapshot from which the update reads both dirty keys and documents.
func (u *update) takeSnapshot() {
	u.x.mu.Lock()
	u.addedWork = u.p.addedWork
	u.x.mu.Unlock()
	u.snapshot = u.x.cfg.Engine.NewSnapshot()
	if u.captured != nil {
		u.captured(u.x.lastTransactionOn(u.p))
	}
}

// begin prepares an update of one search index in one replica, after [update.lock]. It pins the current state, and
// opens the segments that are unverified since the restart. It starts a backfill if the index is new, and drops the
// documents that a split has moved away.
func (u *update) begin() error {
	x, p := u.x, u.p
	err := u.readMeta()
	if err != nil {
		return err
	}
	// If a new epoch is due, blocks of mapped files must pass their checksums again before they are used.
	x.cfg.Files.RenewEpoch()
	x.mu.Lock()
	u.state = p.currentUpToLocked(u.meta.Applied)
	u.backlog = max(p.backlog-(p.addedWork-u.addedWork), 0)
	u.pinned = pin(u.state.segments)
	x.mu.Unlock()
	// Behind the horizon, the segments may hold values that this snapshot does not have yet, and no dirty key would
	// correct them. That happens during log replay after a crash, and after a transfer from a replica that is ahead.
	if u.meta.Applied < u.state.horizon {
		return errUnavailable
	}
	if !u.state.started() {
		u.restart(u.state.rebuild)
	}
	u.state.segments = slices.Clone(u.state.segments)
	for i := range u.state.segments {
		if c := &u.state.segments[i]; c.Segment == nil {
			if c.bytes > maxVerifiedByQuery && !u.goOn() {
				return segment.ErrStopped
			}
			if err := c.open(u.index, u.x.cfg.Files); err != nil {
				return err
			}
		}
	}
	// The caller later checks whether the files of the opened segments were modified while they were read.
	if u.opened = u.state.segments; u.state.slots != *u.meta.Slots {
		err = u.dropLostSlots()
	}
	return errors.Join(err, u.index.invalid)
}

// readMeta reads the replica's metadata from the snapshot. It returns errUnavailable if the replica is gone or was
// replaced.
func (u *update) readMeta() (err error) {
	p := u.p
	if u.meta, err = layout.ReadMeta(u.snapshot, p.replica.shard); err != nil && !errors.Is(err, engine.ErrNotFound) {
		return err
	}
	if u.meta.Empty() || u.meta.Replica != p.replica.id {
		return errUnavailable
	}
	u.span = u.index.span(*u.meta.Slots)
	return nil
}

// restart discards the index state of the update, and begins a backfill: a scan that indexes all existing keys. rebuild
// means that other replicas probably have the index, so a copy is tried first.
func (u *update) restart(rebuild bool) {
	u.batch, u.p.readAt = batch{}, nil
	// The scan will read every key, so dirty keys from before the snapshot are not needed (invariant 2).
	u.state = state{
		slots: *u.meta.Slots, position: dirtykeys.Position{Index: u.meta.Applied}, horizon: u.meta.Applied,
		cursor: u.span.Start, rebuild: rebuild,
	}
}

// dropLostSlots adapts an index's state after a shard split: it deletes the documents of the slots that now belong to
// the other shard, and adjusts the cursor of a running backfill. Poll keeps the resident pages of mapped files bounded.
func (u *update) dropLostSlots() error {
	// A child can inherit only a state that still covers its slots. If the narrowed state were published first, the
	// child would have to rebuild the index.
	u.x.ReplicasChanged()
	if err := u.x.listReplicas(); err != nil {
		return err
	}
	s := &u.state
	if s.slots = *u.meta.Slots; u.span.Start == nil {
		s.segments = nil
	}
	// A database other than 0 lies in one slot, so a split leaves it whole or takes it away whole.
	if u.index.Database == 0 {
		for i := range s.segments {
			s.segments[i].delete(s.segments[i].OutsideSlots(s.slots))
			u.x.cfg.Files.Poll()
		}
	}
	// A backfill is complete if its cursor has passed the remaining slots, and skips ahead if it has not reached them.
	if bytes.Compare(s.cursor, u.span.End) >= 0 {
		s.cursor = nil
	} else if s.building() && !u.span.Contains(s.cursor) {
		s.cursor = u.span.Start
	}
	return nil
}

// step indexes one bounded batch from the update's engine snapshot: first changed (dirty) keys, then expired ones, then
// existing keys if a backfill is running. It publishes the result as a new state, with at most one new segment. If the
// batch fills up, u.complete stays false, and another step must follow.
func (u *update) step() error {
	s := &u.state
	if s.awaitsTransfer() { // since this update began to wait for the state lock
		return nil
	}
	defer u.releaseMemory()
	// The horizon moves to the snapshot even if the batch fills before the position gets there: a dirty key is indexed
	// with its value in the snapshot, not with the value that it had when it was logged.
	u.batch, s.segments, s.horizon = batch{}, slices.Clone(s.segments), u.meta.Applied
	position, err := dirtykeys.Read(u.snapshot, u.p.replica.shard, &u.meta, u.index.ID, s.position, u.applyDirtyKey)
	u.mustFit = false
	// After a gap in the dirty-key log, any key may have changed unnoticed, so the index must be rebuilt.
	if s.position, u.err = position, errors.Join(u.err, err); errors.Is(u.err, dirtykeys.ErrGap) {
		u.restart(true)
	}
	// done is the part of the backlog that this step has cleared. measureKeys updates the cost per key by which further
	// backlog is estimated.
	done := min(u.work, u.backlog)
	if s.position.Index == u.meta.Applied {
		done = u.backlog
	}
	u.measureKeys()
	u.expire()
	if s.building() && s.rebuild && !s.stepped {
		s.stepped = true // a rebuild first tries to copy the index from another replica
	} else if s.building() && u.err == nil {
		u.work, u.keys, u.polled = u.work/2, u.keys/2, 0 // so that dirty keys cannot starve the backfill
		wasFull := u.full
		u.full = false
		u.backfill()
		u.measureKeys()
		u.full = u.full || wasFull
	}
	// Nothing was published so far, so an error leaves the partition as it was. Below, the deletion of the old entries,
	// the segment with their replacements and the new position become visible together, which keeps invariants 1 and 2.
	if u.err != nil {
		return u.err
	}
	u.dropDocument()
	for i, entries := range u.replaced {
		s.segments[i].delete(entries)
	}
	if u.builder != nil {
		c, err := u.finishSegment()
		if err != nil {
			return err
		}
		s.segments = append(s.segments, c)
	}
	u.rememberLarge()
	u.complete, u.backlog, u.batch = !u.full, u.backlog-done, batch{}
	// A restored or copied state leaves searches to other replicas until it has caught up once.
	s.catchingUp = s.catchingUp && !u.complete
	u.x.publishStep(u.p, s, done, u.complete)
	return nil
}

// finishSegment encodes the batch's documents as a segment. That stays on the heap until a checkpoint, unless a large
// document would make it exceed the limit for all such segments.
func (u *update) finishSegment() (c segmentRef, err error) {
	c = segmentRef{id: u.x.lastSegmentID.Add(1), recheck: u.recheck}
	if u.builder.Bytes() > directShare*u.x.heapLimit {
		c.file, _ = u.x.createFile(u.builder.Encode) // after an error it stays on the heap, and a checkpoint reports it
	}
	if c.file == nil {
		built, err := u.builder.Segment()
		if err == nil {
			c.set(built)
		}
		return c, err
	}
	c.bytes = len(c.file.data)
	u.pinned = append(slices.Clip(u.pinned), c)
	err = c.open(u.index, u.x.cfg.Files)
	if err == nil {
		u.opened = append(slices.Clip(u.opened), c)
	}
	return c, err
}

// measureKeys records the mean cost of a key in this batch, which backpressure then assumes for each further dirty key.
// The size of a write says little about that cost: it may change one field of a large document.
func (u *update) measureKeys() {
	if u.keys > 0 {
		u.p.workPerKey.Store(int64((u.work - u.skipped) / u.keys))
	}
}

// rememberLarge records, after a successful step, the applied index at which its large documents were read. Later steps
// then skip older dirty-key records of those keys, instead of analyzing the documents again. The map is dropped once
// indexing has caught up (the batch did not fill), or when it grows too large.
func (u *update) rememberLarge() {
	if !u.full || len(u.p.readAt) > maxRemembered {
		u.p.readAt = nil
		return
	}
	if u.p.readAt == nil {
		u.p.readAt = make(map[string]katakv.Index)
	}
	for _, key := range u.large {
		u.p.readAt[key] = u.meta.Applied
	}
}

// spend charges work to the current indexing batch, and reports whether the caller may do that work. The batch is full
// once it reaches its limit of work or memory, or after cancellation or an error. The limit is checked before the
// charge, so the first request always fits, and each step makes progress. While u.mustFit is set, for the keys that
// follow a flush, only an error refuses work.
func (u *update) spend(work int) bool {
	if u.work >= u.polled+pollWork {
		u.polled = u.work
		u.full = u.full || !u.goOn() || u.builder != nil && u.builder.Bytes() >= u.x.stepWork
	}
	u.full = u.full || u.work >= u.x.stepWork || u.err != nil
	u.work += work
	return !u.full || u.mustFit && u.err == nil
}

// applyDirtyKey handles one record of the dirty-key log: a changed key or, if end is set, a flushed range. block is an
// index at or after the change. It returns false if the batch is full; the next step then begins with this record.
func (u *update) applyDirtyKey(key, end []byte, block katakv.Index) bool {
	if len(end) > 0 {
		for _, key := range u.kept { // the flush may drop existing entries, so later dirty keys must not be skipped
			delete(u.seen, key)
		}
		u.p.readAt, u.large, u.kept = nil, nil, nil
		u.flushBlock = block
		return u.applyFlush(key, end)
	}
	// A batch must not end between a flush and the later keys of the same block, so mustFit lifts its limit. Those keys
	// may restore flushed entries, and a state saved without them could miss them after a replay of the log.
	u.mustFit = block == u.flushBlock
	// The dirty-key log is shared by all indexes, and after a split has keys of the other shard. A key at or after the
	// cursor is left to the backfill, which does not look for an old entry: the key would get two live entries
	// (invariant 1).
	if !u.span.Contains(key) || !u.index.covers(key) ||
		u.state.building() && bytes.Compare(key, u.state.cursor) >= 0 {
		return true
	}
	// A document that was read at or after this block already includes the change.
	if block > u.p.readAt[string(key)] && !u.reindex(key) {
		return false
	}
	u.keys++
	return true
}

// applyFlush deletes the index entries of all keys in a range of engine keys that a flush, such as FLUSHDB, has
// deleted. Any key that exists there now was written after the flush, and so follows in the dirty-key log. It always
// returns true, to continue reading that log. Poll keeps the resident pages of mapped files bounded.
func (u *update) applyFlush(start, end []byte) bool {
	switch {
	// The range misses the index.
	case bytes.Compare(end, u.span.Start) <= 0 || bytes.Compare(start, u.span.End) >= 0:
	// The range covers the whole index.
	case bytes.Compare(start, u.span.Start) <= 0 && bytes.Compare(end, u.span.End) >= 0:
		u.state.segments, u.state.cursor, u.replaced = nil, nil, nil // the batch was read from the snapshot, and stays
	default: // a standby flushes the slots of the primary's shards, which may differ from its own
		flushed := engine.Span{Start: start, End: end}
		for i := range u.state.segments {
			c, entries := &u.state.segments[i], roaring.New()
			for entry := range uint32(c.entries) {
				if flushed.Contains(u.index.recordKey(c.Key(entry))) {
					entries.Add(entry)
				}
			}
			c.delete(entries)
			u.x.cfg.Files.Poll()
		}
	}
	return true
}

// reindex indexes a changed key again from the engine snapshot, once per batch. It deletes the key's old entry, unless
// the indexed values are unchanged. It returns false, without handling the key, if the batch is full. Keys whose
// entries stay go into u.kept, since a later flush may drop those entries. Costly keys go into u.large, so that later
// steps can skip their older dirty-key records.
func (u *update) reindex(key []byte) bool {
	if u.seen[string(key)] {
		return true
	}
	if !u.spend(keyWork) {
		return false
	}
	if u.seen == nil {
		u.seen = make(map[string]bool)
	}
	u.seen[string(key)] = true
	// The key is read as it is now, whatever the change was. So a dirty key can be handled twice without harm, as
	// happens after a restart, and a deletion needs no record of its own kind.
	old, before := u.find(layout.ClientKey(key)), u.work
	data, err := u.snapshot.Get(key)
	if err != nil && !errors.Is(err, engine.ErrNotFound) {
		u.err = err
	}
	if err == nil && u.add(key, data, old) {
		u.kept = append(u.kept, string(key))
	} else {
		u.remove(old)
	}
	if u.work-before >= largeWork {
		u.large = append(u.large, string(key))
	}
	return true
}

// location is the place of a key's live entry, if found is set.
type location struct {
	found   bool
	segment int
	entry   uint32
}

// find returns the segment and the entry number of a key's live entry. Older versions of the key may remain in other
// segments as deleted entries, but at most one is live.
func (u *update) find(name []byte) location {
	segments := u.state.segments
	for i := len(segments) - 1; i >= 0; i-- {
		if entry, found := segments[i].Find(name); found && !segments[i].IsDeleted(entry) {
			return location{true, i, entry}
		}
	}
	return location{}
}

// remove records a key's old entry, if it has one, for deletion. The deletion takes effect at the end of the step,
// together with the segment that has the replacement.
func (u *update) remove(old location) {
	if !old.found {
		return
	}
	if u.replaced == nil {
		u.replaced = make([]*roaring.Bitmap, len(u.state.segments))
	}
	if u.replaced[old.segment] == nil {
		u.replaced[old.segment] = roaring.New()
	}
	u.replaced[old.segment].Add(old.entry)
}

// add indexes an engine record into the batch's new segment, if it is a document that the index's FILTER accepts. A
// value that cannot be read or analyzed is added as a failure, which FT.INFO reports. If the key's old entry has the
// same fingerprint of indexed values and a usable expiry time, add skips the analysis and returns true. Otherwise the
// caller must delete the old entry.
func (u *update) add(key, data []byte, old location) (kept bool) {
	v, name := &u.value, layout.ClientKey(key)
	if !v.open(&u.source, key, data) {
		return false
	}
	// The size of a value with subkeys is known only once it is read.
	mayBeLarge := v.record.MayHaveSubkeys() || u.work > unreservedWork
	if mayBeLarge && !u.reserve(stepCopies*u.x.stepWork) {
		return false
	}
	content, exists := v.indexedContent(u.pairs[:0])
	u.pairs = content.Pairs
	defer func() { u.err = errors.Join(u.err, v.err) }()
	if u.analyzer == nil {
		u.analyzer = u.index.analyzers.Get().(*schema.Analyzer)
		u.analyzer.MaxBytes = u.x.cfg.DocumentBytes
	}
	// An unreadable value counts as accepted, so that it is recorded as a failure.
	accepted := v.invalid != nil || exists && u.index.filter.Accepts(name, content)
	fingerprint, expireAt := uint64(0), earliest(v.record.ExpireAt, v.nextFieldExpiry)
	if accepted && v.invalid == nil {
		fingerprint = u.analyzer.Fingerprint(content)
	}
	size := content.Bytes()
	if content.Stored != nil {
		size = len(v.record.Payload) + v.subkeyBytes
	}
	if v.invalid != nil { // the filter or the fingerprint may have found the damage
		accepted, fingerprint = true, 0
	}
	// Nothing is added for an unchanged or rejected document, unless the expiry of a field may reverse the rejection.
	if kept = u.keepEntry(old, fingerprint, expireAt); kept || !accepted && v.nextFieldExpiry == 0 {
		u.work += size / readShare
		return kept
	}
	// A large document is dropped while the step waits for more memory, and then read again.
	if needed := textExpansion * size; size > unreservedWork && needed > u.reserved {
		u.err = errors.Join(u.err, v.err)
		u.dropDocument()
		return u.reserve(needed) && u.add(key, data, old)
	}
	if u.work += size; u.builder == nil {
		if u.x.heapExhausted() {
			u.err = errNoMemory
			return false
		}
		u.builder = segment.NewBuilder(u.index.Index)
	}
	u.recheck = u.recheck || v.nextFieldExpiry != 0
	switch {
	case !accepted: // a placeholder, since the filter may accept the hash once a field has expired
		u.builder.AddFailure(name, "", expireAt)
	case v.invalid != nil:
		u.builder.AddFailure(name, v.invalid.Message, expireAt)
	default:
		u.analyze(name, content, fingerprint, expireAt)
	}
	return false
}

// keepEntry reports whether a key's existing index entry can stay after a write, because the fingerprint of its indexed
// values is unchanged. The entry may expire earlier than the key, but not later. If it expires at another time than the
// key, keepEntry sets the segment's recheck flag, so that the key is read again at that time.
func (u *update) keepEntry(old location, fingerprint uint64, expireAt int64) bool {
	if !old.found || fingerprint == 0 {
		return false
	}
	c := &u.state.segments[old.segment]
	indexed, until := c.Source(old.entry)
	if indexed != fingerprint || earliest(until, expireAt) != until || until != 0 && until <= u.meta.Time {
		return false
	}
	c.recheck = c.recheck || until != u.value.record.ExpireAt
	return true
}

// analyze extracts the indexed values of a document, and adds them to the batch's new segment. A document that does not
// fit the schema is added as a failure, which FT.INFO reports and no query matches.
func (u *update) analyze(name []byte, content schema.Content, fingerprint uint64, expireAt int64) {
	doc, err := u.analyzer.Analyze(name, content)
	if err != nil {
		u.builder.AddFailure(name, err.Error(), expireAt)
		return
	}
	doc.Fingerprint, doc.ExpireAt = fingerprint, expireAt
	u.builder.Add(doc)
}

// expire deletes the index entries that have expired by the shard's time. Expired keys and hash fields do not become
// dirty until the leader deletes them, and searches must not return them meanwhile.
func (u *update) expire() {
	for i := range u.state.segments {
		c := &u.state.segments[i]
		if c.nextExpiry == 0 || c.nextExpiry > u.meta.Time {
			continue
		}
		expired := c.ExpiredBy(u.meta.Time)
		// The key may outlive its entry, if only a hash field has expired or the TTL was extended, so it is indexed
		// again. If the batch fills, nextExpiry stays unchanged and the next step continues.
		if c.recheck && expired != nil {
			for entry := range roaring.Values(expired) {
				if !c.IsDeleted(entry) && !u.reindex(u.index.recordKey(c.Key(entry))) {
					return
				}
			}
		}
		c.delete(expired)
		c.nextExpiry = c.NextExpiry(u.meta.Time)
	}
}

// backfill continues the initial scan of a new or rebuilt index: it indexes existing keys, starting at the state's
// cursor, until the batch is full. It leaves the cursor at the next key, or nil if the scan is complete.
func (u *update) backfill() {
	s := &u.state
	rest := engine.Span{Start: s.cursor, End: u.span.End}
	// Each step may scan a newer snapshot than the last. That is safe because a changed key before the cursor becomes
	// dirty, and one at or after the cursor has no entry yet.
	s.cursor, s.stepped = nil, true
	err := u.scan(rest, func(key, data []byte) bool {
		if !u.spend(skipWork) {
			s.cursor = bytes.Clone(key)
			return false
		}
		// skipped is the work spent on keys outside the index, which the measured cost per key leaves out.
		if u.skipped += skipWork; u.index.covers(key) {
			u.work, u.skipped = u.work+keyWork, u.skipped-skipWork
			u.add(key, data, location{})
			u.keys++
		}
		return true
	})
	u.err = errors.Join(u.err, err)
}

// scan visits the records in a span of the engine snapshot. In database 0 it seeks past keys that lack the index's
// prefixes. That is only an optimization: visit must still check each key.
func (u *update) scan(span engine.Span, visit func(key, data []byte) bool) error {
	var skip engine.Skip
	if u.index.Database == 0 { // other databases are ordered by checksum
		skip = u.index.nextCandidate
	}
	return engine.ScanSkipping(u.snapshot, span, visit, skip)
}

// nextCandidate is an [engine.Skip] for scans of database 0, whose records are sorted by slot and then by name. It
// returns nil if key has one of the index's prefixes. Otherwise it returns the engine key to seek to: the next prefix
// in the same slot, or the first prefix in the next slot.
func (d *definition) nextCandidate(key []byte) []byte {
	name, at := layout.ClientKey(key), layout.SlotOf(key)
	if d.Covers(name) {
		return nil
	}
	next, _ := slices.BinarySearch(d.prefixes, string(name))
	if next == len(d.prefixes) {
		next, at = 0, at+1
	}
	return layout.AppendRecordKeyAt(nil, 0, at, []byte(d.prefixes[next]))
}
