package standby

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/ops/consistentcut"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/cdc"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/command/patch"
	"github.com/katakv/katakv/internal/store/kv/history"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/kv/logical"
)

const (
	// batchBytes is the size from which a batch is sent. Each batch costs the standby at least two consensus rounds.
	batchBytes = 1 << 20
	// pageBytes is how much is read from one shard's history at a time, while its other requests wait.
	pageBytes = 256 << 10
)

// Source is the primary cluster, as one of its nodes reaches it.
type Source interface {
	// Map returns the cluster map.
	Map() *placement.Map
	// Ask executes strong reads, all at once, and returns their answers in order.
	Ask(operations []command.Operation) []consistentcut.Answer
	// Cut returns a cut that has all acknowledged writes and no open cross-shard transaction.
	Cut() (consistentcut.Cut, error)
}

// SendChanges runs on the primary, and streams to a standby the changes after the request's cursors, as key patches. If
// the cursors cover all slots, the changes end at a new cut, a consistent position across all shards. Otherwise the
// standby is still in its base copy and cannot be consistent, so they end at what each shard has applied. Report an
// error to the standby with [FailureMessage].
func SendChanges(source Source, request *Request, emit func(*Message) error) error {
	if err := checkRequest(source, request); err != nil {
		return err
	}
	s := sender{
		source: source, cursors: slices.Clone(request.Cursors), until: map[katakv.ShardID]katakv.Index{},
		batch: newBatch(source, request, emit),
	}
	var cut consistentcut.Cut
	if _, partial := s.cursors.uncovered(); !partial {
		var err error
		if cut, err = source.Cut(); err != nil {
			return err
		}
		for _, p := range cut.Shards {
			s.until[p.Shard] = p.Index
		}
	}
	var unfinished []katakv.ShardID
	for _, c := range s.cursors.live() {
		unfinished = append(unfinished, c.Shard)
	}
	for len(unfinished) > 0 {
		var err error
		if unfinished, err = s.readPages(unfinished); err != nil {
			return err
		}
	}
	last := &s.batch.message
	last.Last, last.Instant = true, cut.Time
	if m := source.Map(); !cut.Time.IsZero() && m.Epoch != request.CatalogEpoch {
		last.Catalog = catalogOf(m, request.Denied)
	}
	return s.batch.send(s.cursors)
}

// checkRequest returns an error unless this primary can serve a standby's request: it must be the cluster that the
// standby has copied, the standby's release must be supported, and the change feed must be enabled.
func checkRequest(source Source, request *Request) error {
	switch m := source.Map(); {
	case request.Cluster != 0 && request.Cluster != m.Cluster:
		return errOtherCluster
	case request.FeatureLevel < katakv.MinFeatureLevel:
		return fmt.Errorf("the standby is at feature level %d, and this primary needs %d: upgrade the standby",
			request.FeatureLevel, katakv.MinFeatureLevel)
	case !m.Settings.Feed:
		return errors.New("the primary keeps no changes for a standby: run 'katakv set feed=true' there")
	}
	// No changes are read for lost cursors, so check them here with a page of minimal size. If the primary was rolled
	// back, a new base copy could delete the only copy of acknowledged writes.
	lost := slices.DeleteFunc(slices.Clone(request.Cursors), func(c Cursor) bool { return !c.Lost })
	_, err := askPages(source, lost, 1)
	return err
}

var (
	errOtherCluster = &Failure{
		Reason: ReasonIdentity, Text: "another cluster answers in place of the one that was copied",
	}
	errRolledBack = &Failure{
		Reason: ReasonIdentity,
		Text:   "the cluster was rolled back to an earlier state, and has lost writes that were copied",
	}
)

// page is a part of a shard's history, and the index that the shard had applied.
type page struct {
	cdc.Page
	applied katakv.Index
}

// askPages reads a page of about maxBytes from the primary's change log after each cursor. It returns errRolledBack if
// a cursor is on an abandoned timeline or beyond its shard's log: the standby then has writes that the primary has
// lost. That error stops replication, so it takes precedence over the failure of another shard.
func askPages(source Source, cursors Cursors, maxBytes int) ([]page, error) {
	if len(cursors) == 0 {
		return nil, nil
	}
	queries := make([]command.Operation, len(cursors))
	for i, c := range cursors {
		q := cdc.Query{
			Shard: c.Shard, From: c.Next, Timelines: true, Timeline: c.Timeline, MaxBytes: maxBytes, Entries: true,
		}
		queries[i] = q.Operation()
	}
	pages := make([]page, len(cursors))
	var failure error
	for i, answer := range source.Ask(queries) {
		p, err := cdc.DecodePage(&answer.Reply)
		if answer.Reply.Err != nil {
			err = answer.Reply.Err
		}
		switch {
		case err != nil:
			failure = cmp.Or(failure, fmt.Errorf("read the history of the primary's %v: %w", cursors[i].Shard, err))
		case p.Foreign || cursors[i].Next > answer.Index+1:
			return nil, errRolledBack
		}
		pages[i] = page{p, answer.Index}
	}
	return pages, failure
}

// sender reads the histories of all shards for one request.
type sender struct {
	source  Source
	cursors Cursors
	// until has the last index to send of each shard. Without a cut, a shard's first page sets it.
	until map[katakv.ShardID]katakv.Index
	batch batch
}

func (s *sender) cursor(shard katakv.ShardID) *Cursor {
	return &s.cursors[slices.IndexFunc(s.cursors, func(c Cursor) bool { return c.Shard == shard })]
}

// readPages reads the next page of the change log of each of the primary's shards in the list, converts it to key
// patches, and sends full batches to the standby. It returns the shards that have more to send. All shards whose log is
// trimmed are reported in one error, so that the standby schedules their base copies together.
func (s *sender) readPages(shards []katakv.ShardID) (unfinished []katakv.ShardID, err error) {
	asked := make(Cursors, len(shards))
	for i, shard := range shards {
		asked[i] = *s.cursor(shard)
	}
	pages, err := askPages(s.source, asked, pageBytes)
	if err != nil {
		return nil, err
	}
	var trimmed []katakv.ShardID
	for i, shard := range shards {
		if !pages[i].Kept {
			trimmed = append(trimmed, shard)
		}
	}
	if trimmed != nil {
		return nil, trimmedFailure(trimmed...)
	}
	for i, shard := range shards {
		more, err := s.convert(shard, &pages[i])
		if err == nil && s.batch.full() {
			err = s.batch.send(s.cursors)
		}
		if err != nil {
			return nil, err
		}
		unfinished = append(unfinished, more...)
	}
	return unfinished, nil
}

func trimmedFailure(shards ...katakv.ShardID) *Failure {
	return &Failure{
		Reason: ReasonTrimmed, Shards: shards,
		Text: "the primary has trimmed changes that the standby needs, so keys are copied again",
	}
}

// convert adds a page of a shard's change log to the batch for the standby, as key patches, and advances the shard's
// cursor. A split entry creates a cursor for the new shard. convert returns the shards to read next: this one if it has
// more to send, and those that were split from it. So a parent's history always precedes its child's.
func (s *sender) convert(shard katakv.ShardID, p *page) (next []katakv.ShardID, err error) {
	until, known := s.until[shard]
	if !known {
		until, s.until[shard] = p.applied, p.applied
	}
	err = history.EachEntry(&p.Page, func(index katakv.Index, payload []byte) error {
		// A page may reach beyond the cut. Those entries belong to the next cut, and the cursor stops before them.
		if index > until {
			return nil
		}
		if !layout.IsSplit(payload) {
			return s.batch.addEntry(index, payload)
		}
		split, err := layout.SplitOf(payload)
		if parent := s.cursor(shard); err == nil && split.Divides(&parent.Slots) {
			child := Cursor{
				Shard: split.Child, Next: index + 1, Slots: slot.Range{First: split.At, Last: parent.Slots.Last},
			}
			parent.Slots.Last = split.At - 1
			s.cursors, next = s.cursors.with(child), append(next, child.Shard)
		}
		return err
	})
	// An entry that an old release has stored may lack what a patch needs. Treat it as trimmed, which
	// causes a base copy.
	if errors.Is(err, logical.ErrUnknownSource) {
		return nil, trimmedFailure(shard)
	}
	if err != nil {
		return nil, fmt.Errorf("convert the history of the primary's %v: %w", shard, err)
	}
	// A page that does not advance means that no change follows: a new leader has not started its timeline yet.
	if c := s.cursor(shard); min(p.Next, until+1) > c.Next {
		if c.Next, c.Timeline = min(p.Next, until+1), p.Timeline; c.Next <= until {
			next = append(next, shard)
		}
	}
	return next, nil
}

// batch collects the steps of the next message.
type batch struct {
	message Message
	emit    func(*Message) error
	patch   []byte // buffer
}

func newBatch(source Source, request *Request, emit func(*Message) error) batch {
	return batch{message: Message{Cluster: source.Map().Cluster, Denied: request.Denied}, emit: emit}
}

// lastDatabase returns the highest database that is replicated, besides [slot.Indexes]. A cluster's own replication
// state never is.
func (b *batch) lastDatabase() uint8 {
	if b.message.Denied.Code {
		return slot.Single
	}
	return slot.Functions
}

// addEntry adds the key patches of one log entry. All but the first are marked as joined, so that the standby applies
// them together.
func (b *batch) addEntry(index katakv.Index, payload []byte) error {
	patches, err := logical.Patches(index, payload)
	start := len(b.message.Steps)
	for i := range patches {
		b.addPatch(&patches[i], len(b.message.Steps) > start)
	}
	return err
}

// addPatch appends a key patch to the batch for the standby, unless its database is not replicated. The step names the
// slots that it changes, by which the standby routes it to its own shards. joined means that the patch belongs to the
// same log entry as the previous one.
func (b *batch) addPatch(p *patch.Patch, joined bool) {
	if p.DB > b.lastDatabase() && p.DB != slot.Indexes {
		return
	}
	slots := p.Slots
	if p.Kind != patch.KindFlush {
		slots.First = p.Slot()
		slots.Last = slots.First
	}
	b.patch = p.Append(b.patch[:0])
	b.add(internode.StandbyStep{Kind: internode.StandbyPatch, Joined: joined, Slots: slots, Data: b.patch})
}

func (b *batch) add(step internode.StandbyStep) { b.message.Steps = step.Append(b.message.Steps) }

func (b *batch) full() bool { return len(b.message.Steps) >= batchBytes }

// send emits the collected steps to the standby, with the cursors after them, and starts an empty batch. The receiver
// owns the message.
func (b *batch) send(cursors Cursors) error {
	m := b.message
	m.Cursors, b.message.Steps = slices.Clone(cursors), nil
	return b.emit(&m)
}

// cursorsAt takes a new cut (a consistent position across all shards) of a cluster, and returns a replication cursor
// for each shard just after it. A switchover uses them: a standby that has exactly the data of the cut can replicate
// from there without a base copy. It fails unless every shard keeps its change log.
func cursorsAt(source Source) (Cursors, consistentcut.Cut, error) {
	cut, err := source.Cut()
	if err != nil {
		return nil, cut, err
	}
	cursors := make(Cursors, len(cut.Shards))
	for i, answer := range source.Ask(cut.Locate()) {
		at := cut.Shards[i]
		p, err := cdc.DecodePage(&answer.Reply)
		if err != nil || !p.Kept || p.Timeline == 0 {
			return nil, cut, fmt.Errorf("%v has no leader, or does not keep its history yet", at.Shard)
		}
		cursors[i] = Cursor{Shard: at.Shard, Next: at.Index + 1, Timeline: p.Timeline, Slots: at.Slots}
	}
	return cursors, cut, nil
}
