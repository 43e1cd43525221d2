package engine

import (
	"bytes"

	"github.com/katakv/katakv/internal/base/invariant"
)

// ScanFunc is the method Scan of a [Reader].
type ScanFunc func(span Span, visit func(key, value []byte) bool) error

// ScanSharer is a Reader for which starting a scan costs much more than moving on to a nearby span.
type ScanSharer interface {
	// ShareScans implements the function [ShareScans].
	ShareScans(within Span, use func(scan ScanFunc)) error
}

// ShareScans calls use with a function that scans parts of a span, one at a time. It is fastest if the parts ascend.
// Unlike a scan that skips, these never pass the deleted keys between the parts. They may lack commits that are made
// meanwhile.
func ShareScans(r Reader, within Span, use func(scan ScanFunc)) error {
	useWithin := func(scan ScanFunc) {
		use(func(part Span, visit func(key, value []byte) bool) error {
			isWithin := bytes.Compare(within.Start, part.Start) <= 0 && bytes.Compare(part.End, within.End) <= 0
			invariant.Check(isWithin, "a shared scan leaves its span")
			return scan(part, visit)
		})
	}
	sharer, ok := r.(ScanSharer)
	if ok {
		return sharer.ShareScans(within, useWithin)
	}
	useWithin(r.Scan)
	return nil
}
