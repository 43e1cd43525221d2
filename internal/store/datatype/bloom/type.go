package bloom

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/rdb"
)

// ID is the stored number of the type.
const ID command.Type = 8

// formatLevel is the feature level that log entries record for a filter.
const formatLevel katakv.FeatureLevel = 16

// Type defines the data type. The size of a value is the number of its items.
var Type = &command.DataType{
	ID: ID, Name: rdb.FilterModule, Noun: "a Bloom filter", ReadCommand: "BF.INFO",
	Commands: []*command.Family{&commands}, PacksElements: true, MayBeEmpty: true,
	RDB: rdb.ModuleType, Module: rdb.FilterModule, Dump: dump, Restore: restore,
	Encoding:    func(collection.Store) string { return "raw" },
	Bytes:       storedBytes,
	FormatLevel: formatLevel,
}

var commands = command.Family{
	Group: command.GroupBloom, Category: "@bloom", Module: "bf",
}

// storedBytes estimates the space that a filter takes: each probe of an item may have created a page.
func storedBytes(s collection.Store, _ int) int {
	bytes := uint64(len(s.Head()))
	for _, l := range openFilter(s).Layers {
		bytes += min(l.Bytes, min(l.Items, l.Bytes)*uint64(l.Probes)*pageBytes)
	}
	return int(bytes)
}

func dump(s collection.Store, e *rdb.Encoder) {
	f := openFilter(s)
	if !s.CanReturn(1, int(f.Bytes())) {
		f.Layers = nil // the command is refused
	}
	start := uint64(0)
	for _, l := range f.Layers {
		from, to := start, start+l.Bytes
		f.Bitmaps = append(f.Bitmaps, func(visit func([]byte) bool) error {
			f.pages.scan(from, to, visit)
			return nil
		})
		start = to
	}
	e.Filter(&f.Filter)
}

func restore(s collection.Store, v *rdb.Value) {
	f := openFilter(s)
	f.Filter = *v.Filter
	_ = f.EachBlock(func(offset uint64, block []byte) bool { // the decoder has checked the bitmaps
		return f.pages.write(offset, block)
	})
	f.save()
}
