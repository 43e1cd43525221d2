package engine_test

import (
	"bytes"
	"math"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

func TestCollectionsAreThoseOfTheLayout(t *testing.T) {
	for _, database := range []uint8{0, 3} {
		for _, creation := range []katakv.Revision{1, 0xff, 0x100, 0x3ffff, math.MaxInt64} {
			span := layout.ValueID{Database: database, Slot: 9, Creation: creation}.Span()
			prefix, subkey := span.Start, append(bytes.Clone(span.Start), "name"...)
			if !bytes.Equal(engine.CollectionOf(subkey), prefix) || !bytes.Equal(span.Collection(), prefix) {
				t.Errorf("%x: the collection is %x, and that of its span %x", prefix, engine.CollectionOf(subkey), span.Collection())
			}
			beyond := engine.Span{Start: subkey, End: engine.Successor(span.End)}
			if beyond.Collection() != nil {
				t.Errorf("%x counts as one collection", beyond)
			}
		}
		record := layout.AppendRecordKey(nil, database, []byte("a key of some length"))
		if engine.CollectionOf(record) != nil {
			t.Errorf("the record %x counts as a subkey", record)
		}
	}
}
