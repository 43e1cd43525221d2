package dump

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/rdb"
)

// Value is the state of a key at one of the two sides.
type Value struct {
	Payload []byte // what DUMP returned; nil: the key does not exist
	Expires int64  // in milliseconds since 1970; 0: never
	// Refusal says why a value was not read: no target would accept it. There is no payload then.
	Refusal *katakv.Error
}

// IsPast reports whether an expiry in Unix milliseconds has come. 0 is never.
func IsPast(expires int64, now time.Time) bool { return expires != 0 && expires <= now.UnixMilli() }

// isGone reports whether clients find nothing under the key: it does not exist, or it or all its fields have expired.
func (v Value) isGone(now time.Time) bool {
	if v.Payload == nil || IsPast(v.Expires, now) {
		return true
	}
	parsed, err := Parse(v.Payload)
	lives := func(expires int64) bool { return !IsPast(expires, now) }
	return err == nil && len(parsed.Times) > 0 && !slices.ContainsFunc(parsed.Times, lives)
}

// expiryTolerance is how far expiries may differ if they are computed from PTTL.
const expiryTolerance = time.Second

// maxParsedBytes bounds a string within a value that is taken apart: any that a server sends.
const maxParsedBytes = math.MaxInt32

// Parse parses what DUMP returned. Of a stream it leaves out what KataKV does not have, as the stream's Lost says.
func Parse(payload []byte) (rdb.Value, *katakv.Error) {
	v, err := rdb.Parse(payload, maxParsedBytes)
	if err != nil && err.Code == katakv.CodeUnsupported && v.Lost != "" {
		return v, nil
	}
	return v, err
}

// typeNames are those that TYPE answers.
var typeNames = map[rdb.Type]string{
	rdb.String: "string", rdb.List: "list", rdb.Set: "set", rdb.Hash: "hash", rdb.SortedSet: "zset",
	rdb.StreamType: "stream",
}

// TypeName returns what TYPE answers for a value.
func TypeName(v *rdb.Value) string { return cmp.Or(v.Module, typeNames[v.Type]) }

// OnlyAtTarget is a difference that is mended by deleting the key.
const OnlyAtTarget = "exists at the target only"

// difference describes how the target's value (here) differs from the source's, or returns "". Expiry times may differ
// by tolerance. now is a time after both were read. What has expired by then does not count: the sides were read one
// after the other, and DUMP of Redis and Valkey has the expired fields of a hash until the server removes them.
func difference(source, here Value, tolerance time.Duration, now time.Time) string {
	switch {
	case here.Payload == nil && source.isGone(now), source.Payload == nil && here.isGone(now):
		return ""
	case source.Payload == nil:
		return OnlyAtTarget
	case here.Payload == nil:
		return "is missing at the target"
	}
	if !bytes.Equal(source.Payload, here.Payload) {
		if text := differentValues(source.Payload, here.Payload, now); text != "" {
			return text
		}
	}
	apart := time.Duration(source.Expires-here.Expires) * time.Millisecond
	if (source.Expires == 0) != (here.Expires == 0) || apart.Abs() > tolerance {
		return fmt.Sprintf("expires %s at the source, and %s at the target", at(source.Expires), at(here.Expires))
	}
	return ""
}

func at(milliseconds int64) string {
	if milliseconds == 0 {
		return "never"
	}
	return time.UnixMilli(milliseconds).UTC().Format("2006-01-02T15:04:05.000Z")
}

// differentValues parses the source's and the target's (here) DUMP payloads, and describes how their contents differ,
// or returns "". Equal values may have different payloads, because each server chooses its own encoding.
func differentValues(source, here []byte, now time.Time) string {
	a, errA := Parse(source)
	b, errB := Parse(here)
	switch {
	case errA != nil:
		return "cannot be read at the source: " + errA.Error()
	case errB != nil:
		return "cannot be read at the target: " + errB.Error()
	case TypeName(&a) != TypeName(&b):
		return fmt.Sprintf("is a %s at the source, and a %s at the target", TypeName(&a), TypeName(&b))
	case a.Type == rdb.String && !bytes.Equal(a.Text, b.Text):
		return fmt.Sprintf("is a string of %d bytes at the source, and another one of %d at the target",
			len(a.Text), len(b.Text))
	case a.Filter != nil:
		return filterDifference(a.Filter, digestOf(b.Filter))
	case a.Type == rdb.ModuleType:
		return documentDifference(a.Elements[0], b.Elements[0])
	case a.Type == rdb.StreamType:
		return streamDifference(a.Stream, b.Stream)
	}
	return differentElements(a.Type, elementsOf(&a), elementsOf(&b), now)
}

// differentElements describes the first difference between the source's and the target's (here) elements of a
// collection, or returns "". Both must be in the order of elementsOf. Hash fields that have expired by now are ignored,
// since one side may have removed them already.
func differentElements(t rdb.Type, source, here []element, now time.Time) string {
	expired := func(e element) bool { return IsPast(e.expires, now) }
	source, here = slices.DeleteFunc(source, expired), slices.DeleteFunc(here, expired)
	if len(source) != len(here) {
		return fmt.Sprintf("is a %s with %d elements at the source, and %d at the target",
			typeNames[t], len(source), len(here))
	}
	for i := range source {
		if !source[i].equal(&here[i]) {
			return fmt.Sprintf("is a %s whose element %.40q differs", typeNames[t], source[i].name)
		}
	}
	return ""
}

// element is an element of a collection: of a hash with its value and expiry, of a sorted set with its score.
type element struct {
	name, value []byte
	score       float64
	expires     int64
}

func (e *element) equal(other *element) bool {
	return bytes.Equal(e.name, other.name) && bytes.Equal(e.value, other.value) &&
		e.score == other.score && e.expires == other.expires
}

// elementsOf returns the elements of a collection in a canonical order for comparison: a list in its own order, and
// other types sorted by name, because servers store them in different orders.
func elementsOf(v *rdb.Value) []element {
	var elements []element
	switch v.Type {
	case rdb.List, rdb.Set:
		for _, name := range v.Elements {
			elements = append(elements, element{name: name})
		}
	case rdb.Hash:
		for i := 0; i+1 < len(v.Elements); i += 2 {
			e := element{name: v.Elements[i], value: v.Elements[i+1]}
			if v.Times != nil {
				e.expires = v.Times[i/2]
			}
			elements = append(elements, e)
		}
	case rdb.SortedSet:
		for i := 0; i+1 < len(v.Elements); i += 2 {
			score, _ := strconv.ParseFloat(string(v.Elements[i+1]), 64)
			elements = append(elements, element{name: v.Elements[i], score: score})
		}
	}
	if v.Type != rdb.List {
		sortElements(elements)
	}
	return elements
}

func sortElements(elements []element) {
	slices.SortFunc(elements, func(a, b element) int { return bytes.Compare(a.name, b.name) })
}
