package schema

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"
	"strconv"

	"github.com/katakv/katakv/internal/store/datatype/json/document"
	"github.com/katakv/katakv/internal/store/datatype/json/value"
	"github.com/katakv/katakv/internal/store/search/vector"
)

// addMatches indexes the JSON values that a field's path has selected. If the only match is an array, each of its
// elements is indexed as a value. In a VECTOR field, a flat array is one vector instead, and an array of arrays is a
// list of vectors.
func (a *Analyzer) addMatches(f *Field, v *Value, matches []*document.Node) (err error) {
	v.Present = len(matches) > 0
	for i := 0; i < len(matches) && err == nil; i++ {
		json := matches[i].Text()
		isVector := f.Type == Vector && !bytes.HasPrefix(json, []byte("[["))
		if len(matches) > 1 || value.KindOf(json) != value.Array || isVector {
			err = a.addJSON(f, v, json)
			continue
		}
		for list, start := value.Inside(json), 0; start < len(list) && err == nil; {
			end := value.EntryEnd(list, start)
			err, start = a.addJSON(f, v, list[start:end]), end+1
		}
	}
	return err
}

// addJSON indexes one JSON value in a field, if its type suits the field's type. Null is ignored, and a boolean can be
// the tag "true" or "false". A mismatch is an indexing failure.
func (a *Analyzer) addJSON(f *Field, v *Value, json []byte) error {
	switch kind := value.KindOf(json); {
	case kind == value.Null:
		return nil
	case kind == value.String && f.Type != Numeric && f.Type != Vector:
		return a.add(f, v, value.Unquote(json))
	case kind == value.Boolean && f.Type == Tag, kind.IsNumber() && f.Type == Numeric:
		return a.add(f, v, json)
	case kind == value.Array && f.Type == Vector:
		return a.addVector(f, v, value.Inside(json))
	default:
		return failuref("Invalid JSON type: %s cannot be indexed as %s", kind, f.Type)
	}
}

// addVector converts the inside of a JSON array of numbers to a binary vector of the field's declared type, and indexes
// it. It splits the text at commas, which avoids a JSON node for each number. A wrong dimension or an invalid element
// is an indexing failure.
func (a *Analyzer) addVector(f *Field, v *Value, list []byte) error {
	comma := []byte(",")
	// The minimum makes the length of an empty list zero.
	if length := min(bytes.Count(list, comma)+1, len(list)); length != f.Vector.Dim {
		return failuref("Invalid vector length. Expected %d, got %d", f.Vector.Dim, length)
	}
	start, declared := len(a.arena), f.Vector.Declared()
	for i := range f.Vector.Dim {
		var element []byte
		element, list, _ = bytes.Cut(list, comma)
		if declared == vector.Float32 {
			if number, ok := quickFloat32(element); ok {
				a.arena = binary.LittleEndian.AppendUint32(a.arena, math.Float32bits(number))
				continue
			}
		}
		number, err := strconv.ParseFloat(string(element), 64)
		var fits bool
		// A FLOAT32 that is too large becomes infinite, as in existing indexes.
		if a.arena, fits = declared.Encode(a.arena, number); err != nil || !fits && f.Vector.Narrow != 0 {
			return failuref("Invalid vector element at index %d", i)
		}
	}
	return a.add(f, v, slices.Clip(a.arena[start:]))
}

// quickFloat32 is a fast path for parsing the components of JSON vectors. It converts a decimal without an exponent to
// the same float32 that rounding strconv's float64 would give. It returns false for other texts, and whenever the
// rounding could differ; the caller then uses strconv.
func quickFloat32(text []byte) (float32, bool) {
	text, negative := bytes.CutPrefix(text, []byte("-"))
	digits, scale := int64(0), 0
	for i, b := range text {
		switch {
		case b-'0' < 10 && digits < 1e17:
			digits = digits*10 + int64(b-'0')
		case b == '.':
			scale = len(text) - 1 - i
		default:
			return 0, false
		}
	}
	f := float64(digits) / math.Pow10(scale)
	if negative {
		f = -f
	}
	// The power of ten is exact up to 22, so f is off by at most two units in its last place. That can change the
	// float32 only if the 29 bits that the conversion drops are near the midpoint between two float32 values.
	const half = 1 << 28
	dropped := math.Float64bits(f) % (2 * half)
	return float32(f), scale <= 22 && (dropped < half-4 || dropped > half+4)
}
