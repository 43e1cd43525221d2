package indexer

import (
	"bytes"
	"errors"
	"slices"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/kv/notes"
	"github.com/katakv/katakv/internal/store/search/schema"
	"github.com/katakv/katakv/internal/store/search/segment"
)

const (
	// Indexing work is counted in bytes of content, plus keyWork for each key that is read, and skipWork for each
	// that is passed over.
	keyWork, skipWork = 1 << 10, 64
	// pollWork is the work between two calls of goOn.
	pollWork = 16 << 10
	// A partition remembers when it read documents of largeWork or more. Few of them fill a step, so otherwise each of
	// their notes would cost another analysis. maxRemembered is more than backpressure lets accumulate.
	largeWork, maxRemembered = 4 << 10, 16 << 10
)

// update advances a partition to one engine snapshot, in steps of bounded work. Its caller holds partition.turn.
type update struct {
	source
	x      *Indexer
	p      *partition
	goOn   func() bool
	state  state
	span   engine.Span // of the records that the partition may hold
	pinned []piece
	// backlog is what remains of the work that was reported before the snapshot.
	backlog int
	// complete means that the state matches the snapshot.
	complete bool

	batch
	analyzer *schema.Analyzer
	value    value
	pairs    [][]byte
}

// batch collects the changes of one step.
type batch struct {
	builder      *segment.Builder
	fieldsExpire bool
	seen         map[string]bool
	large        []string          // the seen keys of large documents
	replaced     []*roaring.Bitmap // by piece
	work, polled int
	full         bool
	err          error
}

func (x *Indexer) newUpdate(p *partition, goOn func() bool) *update {
	return &update{source: source{index: p.index}, x: x, p: p, goOn: goOn}
}

func (u *update) close() {
	if u.snapshot != nil {
		_ = u.snapshot.Close() // reads have reported their own errors
	}
	if u.analyzer != nil {
		u.index.analyzers.Put(u.analyzer)
	}
	u.x.unpin(u.pinned)
}

// begin takes the state and then the snapshot, which therefore is not older, except during log replay.
func (u *update) begin() (err error) {
	x, p := u.x, u.p
	x.mu.Lock()
	u.state, u.backlog = p.currentLocked(), p.backlog
	u.pinned = pin(u.state.pieces)
	x.mu.Unlock()
	if err := u.takeSnapshot(); err != nil {
		return err
	}
	if !u.state.started() {
		u.restart(u.state.rebuild)
	}
	u.state.pieces = slices.Clone(u.state.pieces)
	for i := range u.state.pieces {
		if c := &u.state.pieces[i]; c.Segment == nil {
			if c.bytes > maxVerifiedByQuery && !u.goOn() {
				return segment.ErrStopped
			}
			if err := c.open(u.index, u.x.cfg.Files); err != nil {
				return err
			}
		}
	}
	if u.state.slots != *u.meta.Slots {
		err = u.narrow()
	}
	return errors.Join(err, u.index.invalid)
}

func (u *update) takeSnapshot() (err error) {
	x, p := u.x, u.p
	u.snapshot = x.cfg.Engine.NewSnapshot()
	if u.meta, err = layout.ReadMeta(u.snapshot, p.replica.shard); err != nil && !errors.Is(err, engine.ErrNotFound) {
		return err
	}
	if u.meta.Empty() || u.meta.Replica != p.replica.id || u.meta.Applied < u.state.horizon {
		return errUnavailable
	}
	u.span = u.index.span(*u.meta.Slots)
	return nil
}

// restart discards the state, and begins a backfill.
func (u *update) restart(rebuild bool) {
	u.batch, u.p.readAt = batch{}, nil
	u.state = state{
		slots: *u.meta.Slots, position: notes.Position{Index: u.meta.Applied}, horizon: u.meta.Applied,
		cursor: u.span.Start, rebuild: rebuild,
	}
}

// narrow drops the documents of the slots that a split has taken away.
func (u *update) narrow() error {
	u.x.ReplicasChanged() // the new shards must inherit the state first
	if err := u.x.listReplicas(); err != nil {
		return err
	}
	s := &u.state
	if s.slots = *u.meta.Slots; u.span.Start == nil {
		s.pieces = nil
	}
	if u.index.Database == 0 {
		for i := range s.pieces {
			s.pieces[i].delete(s.pieces[i].OutsideSlots(s.slots))
			u.x.cfg.Files.Poll()
		}
	}
	if bytes.Compare(s.cursor, u.span.End) >= 0 {
		s.cursor = nil
	} else if s.building() && !u.span.Contains(s.cursor) {
		s.cursor = u.span.Start
	}
	return nil
}

// step indexes one batch, and publishes the new state.
func (u *update) step() error {
	s := &u.state
	u.batch, s.pieces, s.horizon = batch{}, slices.Clone(s.pieces), u.meta.Applied
	position, err := notes.Read(u.snapshot, u.p.replica.shard, &u.meta, u.index.ID, s.position, u.takeNote)
	if s.position, u.err = position, errors.Join(u.err, err); errors.Is(u.err, notes.ErrGap) {
		u.restart(true)
	}
	done := min(u.work, u.backlog)
	if s.position.Index == u.meta.Applied {
		done = u.backlog
	}
	u.expire()
	if s.building() && u.err == nil {
		u.work, u.polled = u.work/2, 0 // so that a steady stream of notes cannot starve the backfill
		wasFull := u.full
		u.full = false
		u.backfill()
		u.full = u.full || wasFull
	}
	if u.err != nil {
		return u.err
	}
	for i, entries := range u.replaced {
		s.pieces[i].delete(entries)
	}
	if u.builder != nil {
		built, err := u.builder.Segment()
		if err != nil {
			return err
		}
		c := piece{id: u.x.lastPiece.Add(1), fieldsExpire: u.fieldsExpire}
		c.set(built)
		s.pieces = append(s.pieces, c)
	}
	u.rememberLarge()
	u.complete, u.backlog, u.batch = !u.full, u.backlog-done, batch{}
	u.x.advanced(u.p, s, done, u.complete)
	return nil
}

// rememberLarge updates partition.readAt after a successful step.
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

// spend reports whether the batch has room for more work. The first piece of work always fits.
func (u *update) spend(work int) bool {
	if u.work >= u.polled+pollWork {
		u.polled = u.work
		u.full = u.full || !u.goOn() || u.builder != nil && u.builder.Bytes() >= u.x.stepWork
	}
	u.full = u.full || u.work >= u.x.stepWork || u.err != nil
	u.work += work
	return !u.full
}

func (u *update) takeNote(key, end []byte, block katakv.Index) bool {
	if len(end) > 0 {
		u.p.readAt = nil // their entries may be dropped
		return u.takeFlush(key, end)
	}
	if !u.span.Contains(key) || !u.index.covers(key) || block <= u.p.readAt[string(key)] ||
		u.state.building() && bytes.Compare(key, u.state.cursor) >= 0 {
		return true
	}
	return u.reindex(key)
}

// takeFlush handles a deleted range. Whatever exists in it now has a later note.
func (u *update) takeFlush(start, end []byte) bool {
	switch {
	case bytes.Compare(end, u.span.Start) <= 0 || bytes.Compare(start, u.span.End) >= 0:
	case bytes.Compare(start, u.span.Start) <= 0 && bytes.Compare(end, u.span.End) >= 0:
		u.state.pieces, u.state.cursor, u.replaced = nil, nil, nil // the batch was read from the snapshot, and stays
	default: // a standby flushes the slots of the primary's shards, which may differ from its own
		flushed := engine.Span{Start: start, End: end}
		for i := range u.state.pieces {
			c, entries := &u.state.pieces[i], roaring.New()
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

// reindex replaces the entry of a record by its value in the snapshot. It returns false if the batch is full.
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
	u.remove(layout.ClientKey(key))
	if data, err := u.snapshot.Get(key); err == nil {
		before := u.work
		if u.add(key, data); u.work-before >= largeWork {
			u.large = append(u.large, string(key))
		}
	} else if !errors.Is(err, engine.ErrNotFound) {
		u.err = err
	}
	return true
}

func (u *update) remove(name []byte) {
	pieces := u.state.pieces
	for i := len(pieces) - 1; i >= 0; i-- {
		entry, found := pieces[i].Find(name)
		if !found || pieces[i].IsDeleted(entry) {
			continue
		}
		if u.replaced == nil {
			u.replaced = make([]*roaring.Bitmap, len(pieces))
		}
		if u.replaced[i] == nil {
			u.replaced[i] = roaring.New()
		}
		u.replaced[i].Add(entry)
		return
	}
}

// add analyzes a record, and adds it to the batch if it is a document.
func (u *update) add(key, data []byte) {
	v, name := &u.value, layout.ClientKey(key)
	if !v.open(&u.source, key, data) {
		return
	}
	content, exists := v.indexedContent(u.pairs[:0])
	u.pairs, u.err = content.Pairs, v.err
	u.work += len(content.JSON)
	for _, text := range content.Pairs {
		u.work += len(text)
	}
	accepted := v.invalid != nil || exists && u.index.filter.Accepts(name, content)
	if !accepted && v.nextFieldExpiry == 0 {
		return
	}
	if u.builder == nil {
		if u.x.heapExhausted() {
			u.err = errNoMemory
			return
		}
		u.builder = segment.NewBuilder(u.index.Index)
	}
	u.fieldsExpire = u.fieldsExpire || v.nextFieldExpiry != 0
	expireAt := earliest(v.record.ExpireAt, v.nextFieldExpiry)
	switch {
	case !accepted: // a placeholder, since the filter may accept the hash once a field has expired
		u.builder.AddFailure(name, "", expireAt)
	case v.invalid != nil:
		u.builder.AddFailure(name, v.invalid.Message, expireAt)
	default:
		u.analyze(name, content, expireAt)
	}
}

func (u *update) analyze(name []byte, content schema.Content, expireAt int64) {
	if u.analyzer == nil {
		u.analyzer = u.index.analyzers.Get().(*schema.Analyzer)
	}
	doc, err := u.analyzer.Analyze(name, content)
	if err != nil {
		u.builder.AddFailure(name, err.Error(), expireAt)
		return
	}
	doc.ExpireAt = expireAt
	u.builder.Add(doc)
}

// expire handles the keys and hash fields that have expired by the shard's time. They have no notes until the leader
// deletes them.
func (u *update) expire() {
	for i := range u.state.pieces {
		c := &u.state.pieces[i]
		if c.nextExpiry == 0 || c.nextExpiry > u.meta.Time {
			continue
		}
		expired := c.ExpiredBy(u.meta.Time)
		if c.fieldsExpire && expired != nil {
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

// backfill indexes the records from the cursor on, until the batch is full.
func (u *update) backfill() {
	s := &u.state
	rest := engine.Span{Start: s.cursor, End: u.span.End}
	s.cursor, s.backfilled = nil, true
	err := u.scan(rest, func(key, data []byte) bool {
		if !u.spend(skipWork) {
			s.cursor = bytes.Clone(key)
			return false
		}
		if u.index.covers(key) {
			u.work += keyWork
			u.add(key, data)
		}
		return true
	})
	u.err = errors.Join(u.err, err)
}

// scan visits the records in a span, except some of those without a prefix of the index.
func (u *update) scan(span engine.Span, visit func(key, data []byte) bool) error {
	var skip engine.Skip
	if u.index.Database == 0 { // other databases are ordered by checksum
		skip = u.index.nextCandidate
	}
	return engine.ScanSkipping(u.snapshot, span, visit, skip)
}

// nextCandidate is an [engine.Skip] to the next prefix of the index. Records are sorted by name within each slot.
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
