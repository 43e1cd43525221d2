package kv

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/expiry"
	"github.com/katakv/katakv/internal/store/kv/keytable"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/kv/subkeytree"
)

// overlay holds the effects of entries that were proposed and are not applied yet.
type overlay struct {
	layers []layer // by ascending index
	bytes  int     // of their effects
	writes int     // their number
	// subkeys holds the effects on subkeys, and others all other effects.
	subkeys, others effectIndex
	// cleared are the ranges that entries delete before their other effects, by ascending index.
	cleared []clearing
	// unapplied holds the subkeys that the first inOrder layers write.
	unapplied subkeytree.Proposed
	inOrder   int
}

// effectIndex maps keys to the newest effects on them in the first upTo layers. It is filled by look-ups only: most
// entries are applied before anybody looks for a key.
type effectIndex struct {
	byKey keytable.Table[keyEffect]
	upTo  int
}

// clearing holds the ranges that the entry at index deletes.
type clearing struct {
	index katakv.Index
	spans []engine.Span
}

// layer is one proposed entry.
type layer struct {
	index   katakv.Index
	effects []byte // encoded
	writes  int    // number of effects
	state   state  // after the entry
	// expiring are the expiry markers that the entry writes.
	expiring []expiry.Marker
}

// keyEffect is the effect of an entry on a key: a new value, or a deletion if present is false.
type keyEffect struct {
	index   katakv.Index
	present bool
	value   []byte
}

// UnappliedBytes returns the size of the effects that were proposed and are not applied yet.
func (e *Evaluator) UnappliedBytes() int { return e.overlay.bytes }

// indexedEffectBytes is about what an effect takes in the indexes of the overlay, or in the engine's batch.
const indexedEffectBytes = 64

// UnappliedMemory is [Evaluator.UnappliedBytes] with a fixed cost for each effect.
func (e *Evaluator) UnappliedMemory() int {
	return e.overlay.bytes + e.overlay.writes*indexedEffectBytes
}

// KeyFilter selects clients' keys.
type KeyFilter func(database uint8, key []byte) bool

// MayChange reports whether the proposed entries, or the transactions that they leave prepared, may change some keys.
func (e *Evaluator) MayChange(keys KeyFilter) bool {
	flushes := func(c clearing) bool {
		return slices.ContainsFunc(c.spans, func(s engine.Span) bool { return !layout.IsSubkey(s.Start) })
	}
	changes := len(e.latest().locks) > 0 || slices.ContainsFunc(e.overlay.cleared, flushes)
	for i := len(e.overlay.layers) - 1; i >= 0 && !changes; i-- {
		e.overlay.layers[i].each(func(_ layout.Effect, key, _ []byte) {
			changes = changes || layout.IsRecordKey(key) && keys(layout.DatabaseOf(key), layout.ClientKey(key))
		})
	}
	return changes
}

func (o *overlay) last() (layer, bool) {
	if len(o.layers) == 0 {
		return layer{}, false
	}
	return o.layers[len(o.layers)-1], true
}

func (o *overlay) add(l layer, cleared []engine.Span) {
	o.layers, o.bytes = append(o.layers, l), o.bytes+len(l.effects)
	o.writes += l.writes
	if len(cleared) > 0 {
		o.cleared = append(o.cleared, clearing{l.index, cleared})
	}
}

// effectsOn returns the map that is responsible for a key.
func (o *overlay) effectsOn(key []byte) *effectIndex {
	if layout.IsSubkey(key) {
		return &o.subkeys
	}
	return &o.others
}

// find returns the newest effect on an engine key among the entries that are proposed but not applied, or false if none
// of them changes the key. A range deletion that covers the key counts as its deletion.
func (o *overlay) find(key []byte) (keyEffect, bool) {
	if len(o.layers) == 0 {
		return keyEffect{}, false
	}
	// Entries are indexed only on demand, because most are applied before any lookup.
	x := o.effectsOn(key)
	for ; x.upTo < len(o.layers); x.upTo++ {
		l := &o.layers[x.upTo]
		l.each(func(kind layout.Effect, key, value []byte) {
			if o.effectsOn(key) == x {
				x.byKey.Add(key, keyEffect{index: l.index, present: kind == layout.EffectPut, value: value})
			}
		})
	}
	p, ok := x.byKey.Get(key)
	for _, c := range o.cleared {
		if c.index > p.index && within(c.spans, key) { // an entry's own writes follow its range deletions
			p, ok = keyEffect{index: c.index}, true
		}
	}
	return p, ok
}

// each visits the effects on single keys. It skips range deletions: they are in overlay.cleared, or delete subkeys that
// nobody looks for any more.
func (l *layer) each(visit func(kind layout.Effect, key, value []byte)) {
	for data := l.effects; len(data) > 0; {
		kind, key, value, rest, err := layout.TakeEffect(data)
		if err != nil {
			return // impossible: Proposed has got these effects from Entry
		}
		if kind != layout.EffectDeleteRange {
			visit(kind, key, value)
		}
		data = rest
	}
}

// drop removes the entries up to index from the overlay and its lookup indexes, once the engine holds their effects.
func (o *overlay) drop(index katakv.Index) {
	for len(o.cleared) > 0 && o.cleared[0].index <= index {
		o.cleared = o.cleared[1:]
	}
	n := 0
	for n < len(o.layers) && o.layers[n].index <= index {
		l := &o.layers[n]
		o.bytes -= len(l.effects)
		o.writes -= l.writes
		n++
	}
	if n == 0 {
		return
	}
	// Only applied effects may go. If a later entry writes the same key, its effect must keep hiding the engine's
	// value.
	applied := func(p keyEffect) bool { return p.index <= index }
	o.unapplied.Drop(index)
	o.subkeys.byKey.DropWhile(applied)
	o.others.byKey.DropWhile(applied)
	rest := copy(o.layers, o.layers[n:])
	clear(o.layers[rest:])
	o.layers, o.inOrder = o.layers[:rest], max(o.inOrder-n, 0)
	o.subkeys.upTo, o.others.upTo = max(o.subkeys.upTo-n, 0), max(o.others.upTo-n, 0)
}
