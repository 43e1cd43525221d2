package kv

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/invariant"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/kv/subkeytree"
)

const (
	// maxBriefKeys and maxBriefBytes limit what a brief walk reads: about a millisecond's worth.
	maxBriefKeys  = 2048
	maxBriefBytes = 1 << 20
	// walkedAtOnce is how many keys are visited before the walk checks again whether its reply is still wanted: a
	// fraction of a millisecond's worth.
	walkedAtOnce = 1024
	// keysPerSeek is what a seek counts toward maxBriefKeys: it usually reads another block.
	keysPerSeek = 8
	// maxSeekPrefixBytes bounds how much of a prefix a walk uses, because each seek copies it.
	maxSeekPrefixBytes = 256
)

var errUnwanted = errors.New("the request was canceled")

// Database implements [command.Tx].
func (x *execution) Database() uint8 { return x.database }

// OperationSlot implements [command.Tx].
func (x *execution) OperationSlot() katakv.Slot { return x.op.Slot() }

// Walk implements [command.Tx]. It visits the live keys of the command's database in the slots of w, including writes
// that are not applied yet, for commands such as SCAN and KEYS. It returns the slot after the last visited one, or 0 if
// it stopped early or was refused.
func (kr *keyReader) Walk(w command.Walk, visit func(s katakv.Slot, key []byte, v command.KeyInfo) bool) (next int) {
	if kr.refusal != nil || !kr.ownsSlot(w.First) {
		return 0
	}
	w.Last = min(w.Last, kr.shard.meta.Slots.Last)
	if kr.awaitsTransactions(slot.Range{First: w.First, Last: w.Last}) {
		return 0
	}
	k := walker{read: kr, visit: visit}
	if w.Brief {
		k.keys, k.bytes = maxBriefKeys, maxBriefBytes
	}
	span, some := recordSpan(kr.database, &w)
	var skip engine.Skip
	if kr.database == 0 && len(w.Prefix) > 0 { // other databases are not ordered by key
		k.prefix, skip = w.Prefix[:min(len(w.Prefix), maxSeekPrefixBytes)], k.skip
		span.Start = append(span.Start, k.prefix...)
	}
	if kr.database == 0 && string(w.From) > string(k.prefix) {
		span.Start = append(span.Start[:layout.SlotKeyBytes], w.From...)
	}
	if some {
		k.unapplied = kr.view.unapplied(span)
		kr.fail(engine.ScanSkipping(kr.view.reader, span, k.stored, skip), fmt.Sprintf("walk from slot %d", w.First))
		k.upTo(nil)
	}
	kr.fail(k.failure, "walk through keys")
	if k.stopped || kr.refusal != nil {
		return 0
	}
	return int(w.Last) + 1
}

// recordSpan returns the engine keys of the records that a walk visits, or false if there are none. Database 0 is
// spread over all slots. Any other database lives in one home slot, ordered by the hash of the key, and a walk resumes
// there at w.Hash.
func recordSpan(database uint8, w *command.Walk) (engine.Span, bool) {
	if database == 0 {
		return layout.SlotSpan(layout.PrefixRecord, slot.Range{First: w.First, Last: w.Last}), true
	}
	home := slot.In(database, nil)
	span := layout.DatabaseSpan(layout.PrefixRecord, database, home)
	if w.First == home {
		span.Start = binary.BigEndian.AppendUint32(span.Start, w.Hash)
	}
	return span, w.First <= home && home <= w.Last
}

// walker visits the records of a span, including writes that are not applied yet.
type walker struct {
	read      *keyReader
	visit     func(s katakv.Slot, key []byte, v command.KeyInfo) bool
	unapplied *subkeytree.Cursor // records with unapplied writes that are still to be visited
	stopped   bool
	failure   error
	// keys and bytes are how much may still be read; 0 means no limit.
	keys, bytes int
	seen        int
	// prefix is that of the wanted keys, and target the engine key at which the next of them may be.
	prefix, target []byte
}

// skip implements [engine.Skip], so that a walk for a key prefix can jump over other keys. It returns the engine key to
// seek to, or nil to step to the next key. At the first key without the prefix it only computes the target. It seeks if
// the next key is still before that target: in a small database, a step gets there at less cost.
func (k *walker) skip(key []byte) []byte {
	if string(key) < string(k.target) {
		if k.keys > 0 {
			k.keys = max(k.keys-keysPerSeek, 1)
		}
		return k.target
	}
	if at, name := layout.SlotOf(key), layout.ClientKey(key); !bytes.HasPrefix(name, k.prefix) {
		// Keys are sorted within a slot. Past the prefix, the next match can only be in a later slot.
		if string(name) > string(k.prefix) {
			at++
		}
		k.target = layout.AppendRecordKeyAt(k.target[:0], 0, at, k.prefix)
	}
	return nil
}

// stored visits one record of the engine's scan, merged in key order with the writes that are not applied yet. It
// reports whether the walk continues.
func (k *walker) stored(key, data []byte) bool {
	if !k.upTo(key) {
		return false
	}
	// An unapplied write or flush supersedes the stored record. The next call of upTo visits the new value.
	if bytes.Equal(k.unapplied.Key(), key) || k.read.view.cleared(key) {
		k.read.meter.step()
		return true
	}
	r, err := k.read.view.decodeRecord(data)
	if err != nil {
		k.read.refuseDamaged(layout.ClientKey(key), err)
		return false
	}
	s := layout.SlotOf(key)
	return k.take(key, &r, !k.read.isExpired(layout.ClientKey(key), s, &r)) && k.continues(len(key)+len(data))
}

// continues counts one record of the given size against the limits of a brief walk, and reports whether the walk
// continues. Every walkedAtOnce records it also checks whether the request was canceled.
func (k *walker) continues(size int) bool {
	if !k.read.mayWalkOn() {
		k.stopped = true
		return false
	}
	k.seen++
	if k.seen%walkedAtOnce == 0 && k.read.meter.goOn != nil && !k.read.meter.goOn() {
		k.failure = errUnwanted
		return false
	}
	if k.keys > 0 {
		k.keys, k.bytes = k.keys-1, k.bytes-size
		k.stopped = k.keys == 0 || k.bytes <= 0
	}
	return !k.stopped
}

// mayWalkOn counts a record that a walk has read. It refuses a script or transaction that only reads if that must
// continue outside the core, or if the state has changed. [Options.StopsLongReads] limits any walk. Other
// long walks begin outside the core, on a snapshot.
func (kr *keyReader) mayWalkOn() bool {
	if kr.mode == modeRead && kr.op != nil && !kr.op.UsesKeyspace() || kr.meter.limitsWalks {
		return kr.meter.mayPass(0)
	}
	kr.meter.step()
	return true
}

// upTo visits the keys with unapplied writes that sort before an engine key, or all remaining ones if key is nil. That
// merges them into the engine's scan in order. It reports whether the walk continues.
func (k *walker) upTo(key []byte) bool {
	for !k.stopped && k.failure == nil {
		next := k.unapplied.Key()
		if next == nil || key != nil && string(next) >= string(key) {
			break
		}
		k.unapplied.Advance()
		k.read.meter.step()
		f := k.read.lookup(layout.ClientKey(next))
		k.take(next, &f.record, f.present)
	}
	return !k.stopped && k.failure == nil
}

func (k *walker) take(key []byte, r *layout.Record, present bool) bool {
	if present && !command.IsStaging(layout.ClientKey(key)) {
		k.stopped = !k.visit(layout.SlotOf(key), layout.ClientKey(key), valueOf(r))
	}
	return !k.stopped
}

// flushed are the prefixes of what is deleted when a database is flushed. Remembered requests stay.
var flushed = []byte{layout.PrefixSubkey, layout.PrefixRecord, layout.PrefixExpiry}

// Flush implements [command.Tx]. It deletes the keys of the command's database in the slots of w, or of all databases
// if all is set, by range deletions of records, subkeys and expiry markers. It returns the slot after the last flushed
// one, or 0 if the command was refused.
func (kw *keyWriter) Flush(w command.Walk, all bool) (next int) {
	invariant.Check(kw.mode != modeRead, "a command that reads deletes slots %d to %d", w.First, w.Last)
	if kw.refusal != nil || !kw.ownsSlot(w.First) {
		return 0
	}
	slots := slot.Range{First: w.First, Last: min(w.Last, kw.shard.meta.Slots.Last)}
	// If a split has taken some of a participant's slots, the coordinator divides the transaction anew. A script
	// is repeated across shards.
	if (kw.locks.inParticipant || kw.Reach() == command.OwnShard) && !kw.ownsSlot(w.Last) ||
		kw.read.awaitsTransactions(slots) {
		return 0
	}
	// A transaction participant that is being prepared locks everything that it will flush.
	if kw.locks.acquiring != nil {
		kw.locks.acquiring.AddFlush(slots, kw.database, all)
	}
	var spans []engine.Span
	for _, prefix := range flushed {
		if all || kw.database == 0 {
			spans = append(spans, layout.SlotSpan(prefix, slots))
		}
		if all {
			// The databases other than 0 are stored under the upper-case form of each prefix.
			span := layout.SlotSpan(prefix-layout.Capital, slots)
			if home := slot.In(slot.Scripts, nil); slots.Contains(home) {
				// The internal databases, of scripts and functions, come last and stay.
				span.End = layout.AppendSlotKey(nil, prefix, slot.Scripts, home)
			}
			spans = append(spans, span)
		} else if home := slot.In(kw.database, nil); kw.database != 0 && slots.Contains(home) {
			spans = append(spans, layout.DatabaseSpan(prefix, kw.database, home))
		}
	}
	kw.read.last, kw.read.listed = found{}, nil
	kw.eval.pending.clearRanges(spans)
	return int(slots.Last) + 1
}

// HoldsKeys implements [internode.Shard]. It reports whether the engine holds a record of the command's database,
// expired or not, in slot s or a later slot of the shard.
func (it internodeTx) HoldsKeys(s katakv.Slot) bool {
	t := it.tx
	if !t.ownsSlot(s) {
		return false
	}
	span := layout.SlotSpan(layout.PrefixRecord, slot.Range{First: s, Last: t.shard.meta.Slots.Last})
	if t.database != 0 {
		span = layout.DatabaseSpan(layout.PrefixRecord, t.database, s)
	}
	return t.read.view.storesAny(span)
}
