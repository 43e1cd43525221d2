package dump

import (
	"bytes"
	"context"
	"slices"
	"strconv"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/remote"
	"github.com/katakv/katakv/internal/store/rdb"
)

// PageElements and PageBytes are how much of a large collection is read from the target at a time.
const (
	PageElements = 2000
	PageBytes    = 1 << 20
)

// DifferenceInPages describes how the target's collection under key differs from v, the source's value, or returns "".
// It reads the target in pages through do, so that a large key does not block it. kind is the target's reply to TYPE.
func DifferenceInPages(ctx context.Context, do remote.Executor, key string, v *rdb.Value, kind string) (string, error) {
	if kind != TypeName(v) {
		return "is a " + TypeName(v) + " at the source, and a " + kind + " at the target", nil
	}
	if v.Type == rdb.StreamType {
		return (&streamPages{do: do, key: key}).difference(ctx, v.Stream)
	}
	if v.Filter != nil {
		here, err := readDigest(ctx, do, key)
		return filterDifference(v.Filter, here), err
	}
	elements, err := readElements(ctx, do, key, v)
	if err != nil {
		return "", err
	}
	return differentElements(v.Type, elementsOf(v), elements, clock.Wall()), nil
}

// readElements reads all elements of the target's collection under key in pages, for a comparison with v, which has the
// same type. A list keeps its order. Other types are sorted by name and deduplicated, because a scan may return an
// element twice. Field expiries are read only if v has some.
func readElements(ctx context.Context, do remote.Executor, key string, v *rdb.Value) ([]element, error) {
	var elements []element
	if v.Type == rdb.List {
		for {
			n := pageOfElements(v.Elements[min(len(elements), len(v.Elements)):], func(e []byte) int { return len(e) })
			page, err := do(ctx, "LRANGE", key, len(elements), len(elements)+n-1)
			if err != nil || len(page.Elems) == 0 {
				return elements, err
			}
			for _, e := range page.Elems {
				elements = append(elements, element{name: e.Bytes})
			}
		}
	}
	scan := map[rdb.Type]string{rdb.Set: "SSCAN", rdb.Hash: "HSCAN", rdb.SortedSet: "ZSCAN"}[v.Type]
	err := remote.Scan(ctx, do, []any{scan, key}, PageElements, func(words []string) (more bool, err error) {
		some := pageOf(v.Type, words)
		if v.Times != nil {
			some, err = withExpiries(ctx, do, key, some)
		}
		elements = append(elements, some...)
		return true, err
	})
	sortElements(elements)
	return slices.CompactFunc(elements, func(a, b element) bool { return bytes.Equal(a.name, b.name) }), err
}

// pageOfElements returns how many elements to request from the target, so that a page stays near PageBytes and within
// PageElements. It assumes that they are as large as next, the source's elements at that place. The result is at least
// 1, to detect extra elements at the target.
func pageOfElements[E any](next []E, size func(E) int) (n int) {
	for bytes := 0; n < min(len(next), PageElements) && bytes < PageBytes; n++ {
		bytes += size(next[n])
	}
	return max(n, 1)
}

// pageOf parses a page of SSCAN, HSCAN or ZSCAN into elements. In a hash or sorted set, each name is followed by its
// value or score.
func pageOf(t rdb.Type, words []string) []element {
	var elements []element
	if t == rdb.Set {
		for _, name := range words {
			elements = append(elements, element{name: []byte(name)})
		}
		return elements
	}
	for i := 0; i+1 < len(words); i += 2 {
		e := element{name: []byte(words[i])}
		if t == rdb.SortedSet {
			e.score, _ = strconv.ParseFloat(words[i+1], 64)
		} else {
			e.value = []byte(words[i+1])
		}
		elements = append(elements, e)
	}
	return elements
}

// withExpiries adds the expiry times to hash fields that were read from the target, by HPEXPIRETIME. It leaves out
// fields that have expired since they were read.
func withExpiries(ctx context.Context, do remote.Executor, key string, fields []element) ([]element, error) {
	if len(fields) == 0 {
		return nil, nil
	}
	args := []any{"HPEXPIRETIME", key, "FIELDS", len(fields)}
	for _, f := range fields {
		args = append(args, f.name)
	}
	answer, err := do(ctx, args...)
	var left []element
	for i, at := range answer.Elems {
		if at.Int != Absent {
			fields[i].expires = max(at.Int, 0) // -1 means no expiry
			left = append(left, fields[i])
		}
	}
	return left, err
}
