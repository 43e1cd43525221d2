package subkeytree

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// Proposed has the subkey writes of entries that are not applied yet. It sorts only those of collections that are
// scanned: a command that stores a large result must not slow the scans of its inputs. The zero value is empty.
type Proposed struct {
	byValue map[layout.ValueID]*proposedValue
	// queue has the value of each run, in the order of the entries.
	queue []*proposedValue
}

// proposedValue has the runs of one collection or long string, oldest first. The first sorted ones are in tree.
type proposedValue struct {
	id     layout.ValueID
	runs   []run
	sorted int
	tree   *Tree
}

// run is a part of an entry's encoded effects in which all subkeys belong to one value.
type run struct {
	index   katakv.Index
	effects []byte
}

// each visits the writes and deletions of single subkeys. rest are the effects after the subkey.
func (r run) each(visit func(p Subkey, rest []byte)) {
	for data := r.effects; len(data) > 0; {
		kind, key, value, rest, err := layout.TakeEffect(data)
		if err != nil {
			return // impossible: the evaluator has encoded these effects
		}
		if kind != layout.EffectDeleteRange && layout.IsSubkey(key) {
			visit(Subkey{Key: key, Value: value, Present: kind == layout.EffectPut, Index: r.index}, rest)
		}
		data = rest
	}
}

// Add adds the encoded effects of the next entry, and keeps them until [Proposed.Drop].
func (x *Proposed) Add(index katakv.Index, effects []byte) {
	var current *proposedValue
	start, end := 0, 0
	run{index, effects}.each(func(p Subkey, rest []byte) {
		id, _ := layout.SplitSubkey(p.Key)
		if current == nil || current.id != id {
			current, start = x.beginRun(id, index), end
		}
		end = len(effects) - len(rest)
		current.runs[len(current.runs)-1].effects = effects[start:end]
	})
}

func (x *Proposed) beginRun(id layout.ValueID, index katakv.Index) *proposedValue {
	v := x.byValue[id]
	if v == nil {
		if x.byValue == nil {
			x.byValue = map[layout.ValueID]*proposedValue{}
		}
		v = &proposedValue{id: id}
		x.byValue[id] = v
	}
	v.runs, x.queue = append(v.runs, run{index: index}), append(x.queue, v)
	return v
}

// NewCursor returns a cursor over a span, which must lie within one value.
func (x *Proposed) NewCursor(span engine.Span, down bool) *Cursor {
	id, _ := layout.SplitSubkey(span.Start)
	v := x.byValue[id]
	if v == nil {
		return &Cursor{}
	}
	if v.tree == nil {
		v.tree = New()
	}
	for ; v.sorted < len(v.runs); v.sorted++ {
		v.runs[v.sorted].each(func(p Subkey, _ []byte) { v.tree.ReplaceOrInsert(p) })
	}
	return NewCursor(v.tree, span, down)
}

// Drop removes the entries up to an index.
func (x *Proposed) Drop(applied katakv.Index) {
	for len(x.queue) > 0 && x.queue[0].runs[0].index <= applied {
		v := x.queue[0]
		x.queue[0], x.queue = nil, x.queue[1:]
		v.dropRun(applied)
		if len(v.runs) == 0 {
			delete(x.byValue, v.id)
		}
	}
}

// dropRun removes the oldest run. A subkey that a later entry has written again stays.
func (v *proposedValue) dropRun(applied katakv.Index) {
	oldest := v.runs[0]
	switch {
	case v.sorted == 0:
	case v.runs[v.sorted-1].index <= applied: // the whole tree goes
		v.tree, v.sorted = nil, 0
	default:
		v.sorted--
		oldest.each(func(p Subkey, _ []byte) {
			newest, found := v.tree.Get(p)
			if found && newest.Index == oldest.index {
				v.tree.Delete(p)
			}
		})
	}
	v.runs[0], v.runs = run{}, v.runs[1:]
}
