package kv

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/keycounts"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

var _ keyspace.Lister = (*tx)(nil)

// listings is what a script keeps between its calls of SCAN and DBSIZE.
type listings struct {
	scan keyspace.ScanBuffer
	// count is the last result of DBSIZE in database. existed has the keys that were written since, and whether count
	// includes them. It is nil if there is no count.
	database uint8
	count    int64
	existed  map[string]bool
}

// maxUncountedKeys limits listings.existed. After more writes, DBSIZE counts anew.
const maxUncountedKeys = 1 << 16

func (kr *keyReader) listings() *listings {
	if kr.listed == nil {
		kr.listed = new(listings)
	}
	return kr.listed
}

// ScanBuffer implements [keyspace.Lister].
func (kr *keyReader) ScanBuffer() *keyspace.ScanBuffer { return &kr.listings().scan }

// InParticipant implements [keyspace.Lister].
func (x *execution) InParticipant() bool { return x.locks.inParticipant }

// List implements [keyspace.Lister]. A shard's error refuses the whole operation, except for a result that is too
// large, which fails only the command.
func (t *tx) List(q keyspace.Query) (keyspace.KeyPage, *katakv.Error) {
	if !t.InParticipant() {
		t.read.opened, q = true, q.Within(t.meter.mostHeld) // the keys count toward the size of the reply
	}
	a := keyspace.NewAnswer(q)
	if t.mode == modeSandbox {
		t.fail(t.sandbox.host.List(a), "list the keys of another shard")
	} else if t.read.ownsSlots(q.Slots) {
		a.Collect(t)
	}
	switch {
	case a.Err != nil && a.Err.Code != katakv.CodeTooLarge:
		t.refuse(a.Err) // keeps the code, by which clients know whether to retry
	case t.InParticipant():
	case a.Err != nil:
		t.meter.fits(keyspace.MaxListedBytes) // reports a lack of memory, if that was the limit
	default:
		t.meter.fits(a.ReplyBytes())
	}
	if t.refusal != nil {
		return keyspace.KeyPage{}, t.refusal
	}
	return a.Page, a.Err
}

func (kr *keyReader) ownsSlots(slots slot.Range) bool {
	return kr.ownsSlot(slots.First) && kr.ownsSlot(slots.Last)
}

// OwnWrite implements [keyspace.Lister].
func (kr *keyReader) OwnWrite(key []byte) (now command.KeyInfo, written bool) {
	if kr.mode == modeRead {
		return now, false
	}
	kr.key = layout.AppendRecordKey(kr.key[:0], kr.database, key)
	if _, written = kr.pending.find(kr.key); written {
		now = kr.Find(key)
	}
	return now, written
}

// WalkOwnWrites implements [keyspace.Lister].
func (kr *keyReader) WalkOwnWrites(w command.Walk, visit func(s katakv.Slot, key []byte, v command.KeyInfo) bool) {
	if span, some := recordSpan(kr.database, &w); some {
		k := walker{read: kr, visit: visit, unapplied: kr.view.unapplied(span)}
		k.upTo(nil)
	}
}

// CountKeys implements [keyspace.Lister].
func (t *tx) CountKeys(slots slot.Range) int64 {
	l := t.read.listings()
	if l.existed == nil || l.database != t.database {
		l.database, l.count, l.existed = t.database, t.countAnew(slots, false).Keys, nil
	}
	for key, existed := range l.existed {
		l.count += countChange(existed, t.read.Exists([]byte(key)))
	}
	l.existed = make(map[string]bool)
	return max(l.count, 0)
}

func countChange(existed, exists bool) int64 {
	return command.FlagReply(exists).Int - command.FlagReply(existed).Int
}

// trackCount must be called before a key is written, so that the script's next DBSIZE need not count anew.
func (kr *keyReader) trackCount(key []byte) {
	l := kr.listed
	if l == nil || l.existed == nil || l.database != kr.database || command.IsStaging(key) {
		return
	}
	if _, known := l.existed[string(key)]; !known {
		last := kr.last // the caller may still use it
		l.existed[string(key)] = kr.Exists(key)
		kr.last = last
	}
	if len(l.existed) > maxUncountedKeys {
		l.existed = nil
	}
}

// countAnew counts the applied keys, from the cached key counts if possible, and corrects the result by the writes that
// are not applied yet. If brief is set, the result may be an estimate.
func (t *tx) countAnew(slots slot.Range, brief bool) keycounts.Result {
	w := command.Walk{First: slots.First, Last: slots.Last, Brief: brief}
	span, _ := recordSpan(t.database, &w)
	if t.mode == modeSandbox {
		page, _ := t.List(keyspace.CountQuery(t.database, slots))
		return keycounts.Result{Totals: t.read.countUnapplied(keycounts.Totals{Keys: page.Count}, span, &t.read)}
	}
	if !t.read.ownsSlots(slots) || t.read.awaitsTransactions(slots) {
		return keycounts.Result{}
	}
	if t.mode == modeRead || t.read.view.deletedIn(span, t.eval.pending.cleared) != nil {
		counts, _ := t.read.keyCounts(w)
		return counts
	}
	state := t.shard.FrozenAt(t.clock.time())
	if state.keyCountViews == nil { // a [Fork] has its views already
		t.shard.ShareKeyCountsOf(state, t.database)
	}
	applied := new(tx)
	applied.read.view.reader, applied.meter.busy, applied.database = t.read.view.reader, t.meter.busy, t.database
	applied.bind(state, &state.recent, nil)
	applied.begin()
	applied.meter.subkeysLeft, applied.meter.limitsWalks = t.meter.subkeysLeft, t.meter.limitsWalks
	applied.meter.goOn = t.meter.goOn
	counts, _ := applied.read.keyCounts(w)
	counts.Totals = t.read.countUnapplied(counts.Totals, span, &applied.read)
	t.fail(applied.failure, "count keys")
	t.refuse(applied.refusal)
	return counts
}

// countUnapplied corrects the totals of a span by its unapplied writes. applied reads the state before them.
func (kr *keyReader) countUnapplied(totals keycounts.Totals, span engine.Span, applied *keyReader) keycounts.Totals {
	add := func(sign int64, r *layout.Record) {
		if totals.Keys += sign; r.ExpireAt != 0 {
			totals.Add(keycounts.Totals{Expires: sign, TTL: float64(sign * (r.ExpireAt - kr.clock.time()))})
		}
	}
	for writes := kr.view.unapplied(span); writes.Key() != nil && kr.refusal == nil; writes.Advance() {
		if key := layout.ClientKey(writes.Key()); !command.IsStaging(key) && kr.mayWalkOn() {
			applied.last = found{}
			if applied.readStored(layout.SlotOf(writes.Key()), key, writes.Key()); applied.last.present {
				add(-1, &applied.last.record)
			}
			if f := kr.lookupEvenDamaged(key); f.present || f.damage != nil {
				add(1, &f.record)
			}
		}
	}
	return totals
}
