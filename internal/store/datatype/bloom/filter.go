package bloom

import (
	"math"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/rdb"
	"github.com/katakv/katakv/internal/store/syntax"
)

// batchProbes is about how many bits are read together. It bounds the memory that a command needs for its probes.
const batchProbes = 8192

var (
	errFull     = syntax.Invalidf("non scaling filter is full")
	errTooLarge = katakv.Errorf(katakv.CodeTooLarge, "a Bloom filter may take at most %d GiB, and have about 1,000 "+
		"sub-filters: use several filters, or a higher error rate", rdb.MaxFilterBytes>>30)
)

// filter is the Bloom filter of a key, as one command sees it. It has no layers if the key does not exist.
type filter struct {
	rdb.Filter
	pages pages
}

func openFilter(s collection.Store) *filter {
	head := s.Head()
	f := &filter{pages: pages{store: s, isNew: head == nil}}
	if head == nil {
		return f
	}
	header, ok := rdb.ParseFilterHeader(head)
	if !ok {
		s.Damaged("corrupt header")
		return f
	}
	f.Filter = header
	return f
}

func (f *filter) exists() bool { return len(f.Layers) > 0 }

func (f *filter) last() *rdb.Layer { return &f.Layers[len(f.Layers)-1] }

// save ends a change of the filter.
func (f *filter) save() {
	f.pages.save()
	f.pages.store.Set(int(min(f.Items, math.MaxUint32)), f.Header())
}

// batchItems returns how many items are read together.
func (f *filter) batchItems() int { return max(batchProbes/(len(f.Layers)+int(f.last().Probes)), 1) }

// candidate is a layer that may contain an item.
type candidate struct {
	item  int
	layer *rdb.Layer
	start position // of the layer
}

// probeRounds are the numbers of probes after which candidates are ruled out. Half of the bits of a full layer are set,
// so three probes rule out seven in eight. The probes of a round are read together.
var probeRounds = [...]uint32{1, 3, math.MaxUint32}

// contains returns whether any of the first layers reports each item.
func (f *filter) contains(items []digest, layers int) []bool {
	candidates := make([]candidate, 0, len(items)*layers)
	start := position(0)
	for l := range f.Layers[:layers] {
		for i := range items {
			candidates = append(candidates, candidate{item: i, layer: &f.Layers[l], start: start})
		}
		start += position(8 * f.Layers[l].Bytes)
	}
	from := uint32(0)
	for _, to := range probeRounds {
		candidates = f.sift(candidates, items, from, to)
		from = to
	}
	found := make([]bool, len(items))
	for _, c := range candidates {
		found[c.item] = true
	}
	return found
}

// sift returns the candidates in which the probes from (inclusive) to to (exclusive) are all set. It overwrites the
// slice.
func (f *filter) sift(candidates []candidate, items []digest, from, to uint32) []candidate {
	kept := candidates[:0]
	for len(candidates) > 0 {
		positions := make([]position, 0, len(candidates)*int(min(to-from, 8)))
		taken := 0
		for ; taken < len(candidates) && len(positions) < batchProbes; taken++ {
			c := &candidates[taken]
			for i := from; i < min(to, c.layer.Probes); i++ {
				positions = append(positions, c.start+position(items[c.item].probe(c.layer, i)))
			}
		}
		set := f.pages.test(positions)
		for _, c := range candidates[:taken] {
			all := true
			for i := from; i < min(to, c.layer.Probes); i++ {
				all, set = all && set[0], set[1:]
			}
			if all {
				kept = append(kept, c)
			}
		}
		candidates = candidates[taken:]
	}
	return kept
}

// add adds the items in order, and reports for each whether it was new. It stops at the first for which there is no
// room, and returns why. It also stops if the command is refused.
func (f *filter) add(items [][]byte, report func(added bool)) *katakv.Error {
	for len(items) > 0 && f.pages.store.CanRead(0) {
		batch := digestsOf(items[:min(len(items), f.batchItems())])
		done, full := f.addToLast(batch, report)
		items = items[done:]
		if !full {
			continue
		}
		if f.NonScaling {
			return errFull
		}
		if !addLayer(&f.Filter, float64(f.last().Capacity)*float64(f.Expansion), f.last().ErrorRate/2) {
			return errTooLarge
		}
	}
	return nil
}

// addToLast adds to the last layer the items that no layer reports. It returns how many items it has dealt with, and
// whether it has stopped at a new one because the layer is full.
func (f *filter) addToLast(items []digest, report func(added bool)) (done int, full bool) {
	last := f.last()
	older := f.contains(items, len(f.Layers)-1)
	start := position(8 * (f.Bytes() - last.Bytes))
	positions := make([]position, 0, len(items)*int(last.Probes))
	for i, item := range items {
		for probe := uint32(0); probe < last.Probes && !older[i]; probe++ {
			positions = append(positions, start+position(item.probe(last, probe)))
		}
	}
	loaded, ok := f.pages.load(positions)
	for ; done < len(items) && ok; done++ {
		if older[done] {
			report(false)
			continue
		}
		present := true
		for i, at := range positions[:last.Probes] {
			present = present && isSet(loaded[i].bits[:], at)
		}
		if !present && last.Items >= last.Capacity {
			return done, true
		}
		if !present {
			for i, at := range positions[:last.Probes] {
				loaded[i].set(at)
			}
			last.Items++
			f.Items++
		}
		report(!present)
		positions, loaded = positions[last.Probes:], loaded[last.Probes:]
	}
	return done, false
}

func digestsOf(items [][]byte) []digest {
	digests := make([]digest, len(items))
	for i, item := range items {
		digests[i] = digestOf(item)
	}
	return digests
}
