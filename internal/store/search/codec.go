package search

import (
	"encoding/binary"
	"math"
	"math/bits"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/codec"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/search/match"
)

// Messages and answers consist of these values. Counts are uvarints.
//
//	bytes  count, then as many bytes
//	list   count, then as many bytes values
//	float  uvarint of the IEEE bits in reverse byte order, which is short for round numbers
//	hit    bytes(key) float(score) flag [float(sort number) bytes(sort text)] float(distance)*

var errMalformed = katakv.Errorf(katakv.CodeInternal, "a node has sent a malformed search message")

type encoder []byte

func (e *encoder) count(n int)    { *e = binary.AppendUvarint(*e, uint64(n)) }
func (e *encoder) bytes(b []byte) { *e = command.AppendBytes(*e, b) }

func (e *encoder) float(f float64) {
	*e = binary.AppendUvarint(*e, bits.ReverseBytes64(math.Float64bits(f)))
}

// flag returns its argument, so that it can introduce an optional value.
func (e *encoder) flag(set bool) bool {
	e.count(int(command.FlagReply(set).Int))
	return set
}

func (e *encoder) list(all [][]byte) {
	e.count(len(all))
	for _, b := range all {
		e.bytes(b)
	}
}

// hit appends a match of a search to a message between nodes: its key, score, optional sort key and vector distances.
// These suffice to order the hits of different shards. The number of distances is not written, since both sides know it
// from the query.
func (e *encoder) hit(h *match.Hit) {
	e.bytes(h.Key)
	e.float(h.Score)
	if e.flag(h.SortKey.Valid) {
		e.float(h.SortKey.Number)
		e.bytes(h.SortKey.Text)
	}
	for _, distance := range h.Distances {
		e.float(distance)
	}
}

// decoder reads what encoder writes. The values alias its data.
type decoder struct{ codec.Decoder }

func newDecoder(data []byte) decoder { return decoder{codec.Decoder{Data: data}} }

// err returns errMalformed if any value so far was invalid.
func (d *decoder) err() error {
	if d.Failed {
		return errMalformed
	}
	return nil
}

func (d *decoder) more() bool     { return len(d.Data) > 0 }
func (d *decoder) count() int     { return int(min(d.Uint64(), math.MaxInt>>16)) } // sums must not overflow
func (d *decoder) flag() bool     { return d.Uint64() != 0 }
func (d *decoder) float() float64 { return math.Float64frombits(bits.ReverseBytes64(d.Uint64())) }

func (d *decoder) list() [][]byte {
	all := make([][]byte, min(d.count(), len(d.Data)+1)) // a larger count fails at the end of the data
	for i := range all {
		all[i] = d.Bytes()
	}
	return all
}

// encodedList consumes a list of byte strings and returns it still encoded. A shard uses the encoded arguments of a
// search as the key of its cache of parsed queries.
func (d *decoder) encodedList() []byte {
	start := d.Data
	for n := d.count(); n > 0 && !d.Failed; n-- {
		d.Bytes()
	}
	return start[:len(start)-len(d.Data)]
}

// hit reads a match of a search that [encoder.hit] has written. distances is the number of vector distances in the
// query, which the message does not repeat.
func (d *decoder) hit(distances int) match.Hit {
	h := match.Hit{Key: d.Bytes(), Score: d.float()}
	if h.SortKey.Valid = d.flag(); h.SortKey.Valid {
		h.SortKey.Number, h.SortKey.Text = d.float(), d.Bytes()
	}
	for range distances {
		h.Distances = append(h.Distances, d.float())
	}
	return h
}
