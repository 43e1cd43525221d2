package engine

import "bytes"

// Skip is called with each key that an ascending scan has visited. It returns a higher key at which the scan continues,
// or nil for the next key. The result must stay unchanged until the next call.
type Skip func(key []byte) (to []byte)

// Skipper is a Reader for which a seek within a scan is much cheaper than a new scan.
type Skipper interface {
	// ScanSkipping is Scan without the keys that skip passes over. A nil skip omits none.
	ScanSkipping(span Span, visit func(key, value []byte) bool, skip Skip) error
}

// ScanSkipping scans a span in ascending order, and lets skip name a later key at which to continue after each
// visited one. It uses the reader's own implementation if the reader is a [Skipper]. Otherwise it emulates each seek
// by starting a new scan, which may show commits made in between.
func ScanSkipping(r Reader, span Span, visit func(key, value []byte) bool, skip Skip) error {
	if s, ok := r.(Skipper); ok {
		return s.ScanSkipping(span, visit, skip)
	}
	for {
		var to []byte
		err := r.Scan(span, func(key, value []byte) bool {
			more := visit(key, value)
			if more && skip != nil {
				to = skip(key)
			}
			return more && to == nil
		})
		if err != nil || to == nil {
			return err
		}
		span.Start = bytes.Clone(to)
	}
}
