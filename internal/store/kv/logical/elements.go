package logical

import (
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command/cdc"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// partsWritten has the parts that an entry has written or deleted, by the beginning of their keys, which names the
// collection. That a collection was renamed shows in a deleted part without a name, which never existed.
type partsWritten map[string]*writtenParts

type writtenParts struct {
	names, values [][]byte       // each part once; a nil value: it was deleted
	places        map[string]int // of a name
	ranges        bool           // others were deleted as well
}

func (w *writtenParts) add(name, value []byte) {
	at, known := w.places[string(name)]
	if known {
		w.values[at] = value
		return
	}
	w.places[string(name)] = len(w.names)
	w.names, w.values = append(w.names, name), append(w.values, value)
}

// partsIn returns the parts that an entry has written. They alias its data.
func partsIn(e *layout.Entry) (partsWritten, error) {
	all := partsWritten{}
	return all, e.EachEffect(func(kind layout.Effect, key, value []byte) error {
		head := layout.PartPrefixBytes(key)
		if !layout.IsPart(key) || len(key) < head {
			return nil
		}
		w := all[string(key[:head])]
		if w == nil {
			w = &writtenParts{places: map[string]int{}}
			all[string(key[:head])] = w
		}
		switch kind {
		case layout.EffectPut:
			w.add(key[head:], append([]byte{}, value...))
		case layout.EffectDelete:
			w.add(key[head:], nil)
		default:
			w.ranges = true
		}
		return nil
	})
}

// describe adds to the change of a key which elements have changed, if these are all that changed, and not most of them
// anyway. It leaves out collections that are new or packed, or have just become so large that they have parts.
func (p partsWritten) describe(c *cdc.KeyChange, r *layout.Record) {
	kind := r.DataType().Elements
	if kind == nil || r.Creation.Index() == c.Index || !kind.HasParts(r.Payload) {
		return
	}
	w := p[string(layout.AppendPartPrefix(nil, c.Database, slot.In(c.Database, c.Key), r.Creation))]
	if w == nil { // only its expiry
		w = &writtenParts{}
	}
	if w.ranges || len(w.names) >= r.Size {
		return
	}
	var changed []cdc.ElementChange
	for i, name := range w.names {
		e, counts, ok := kind.ChangedBy(name, w.values[i])
		if !ok {
			return
		}
		if counts {
			changed = append(changed, cdc.ElementChange{
				Name: e.Name, Value: e.Value, ExpireAt: e.ExpireAt, Deleted: e.Deleted,
			})
		}
	}
	c.Partly, c.Elements = true, changed
}
