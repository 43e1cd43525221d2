package keycounts

import (
	"bytes"
	"sort"
)

const (
	// briefRecords is how many records an estimate or a sample reads at most: about a millisecond's worth.
	briefRecords = 2048
	// briefJournalBytes is how much of the journal an estimate searches for stale cells, in about the same time.
	briefJournalBytes = 32 << 10
)

// Estimate is like [View.Count], but reads few records. If they do not suffice, the result is Estimated: it is the
// cached count, or else is extrapolated from the first records. It has keys then, so that no database seems empty.
func (v *View) Estimate(now int64, scan Scan) (Result, bool) {
	t, result, ok := v.estimate(now, scan)
	if t != nil && !result.Estimated {
		v.publish(t)
	}
	return result, ok
}

// estimate is Estimate without caching. It also returns the table of the result, or nil if that is extrapolated.
func (v *View) estimate(now int64, scan Scan) (*table, Result, bool) {
	cached, written := v.cached()
	usable := cached != nil && cached.totals.keys > 0
	if usable && cached.totals.records > briefRecords && len(written) > briefJournalBytes {
		return cached, cached.estimate(now), true
	}
	plan := planCount(cached, written, now)
	if usable && plan.staleRecords() > briefRecords {
		return cached, cached.estimate(now), true
	}
	var first sample
	t, read, ok := plan.run(v.journal, now, first.limit(scan))
	switch {
	case !ok:
		return nil, Result{}, false
	case first.records <= briefRecords:
		return t, t.result(now, read), true
	case usable:
		return cached, cached.estimate(now), true
	}
	// An outdated count is better than an extrapolation, which misjudges hash tags, unless the sample has outgrown it.
	outdated := v.latestTable()
	if outdated != nil && outdated.totals.keys > briefRecords {
		return outdated, outdated.estimate(now), true
	}
	return nil, first.extrapolate(now), true
}

// estimate returns the totals of a table that is out of date.
func (t *table) estimate(now int64) Result {
	r := t.result(now, 0)
	r.TTL, r.Estimated = max(r.TTL, 0), true
	return r
}

// sample holds the totals of the first records of a count.
type sample struct {
	records int
	// passed has the records before the position, and current those at it. Keys with one hash tag share a position.
	passed, current cell
	position        float64
}

// limit returns a scan that adds its records to the sample, and ends after briefRecords in all.
func (s *sample) limit(scan Scan) Scan {
	return func(start, end string, visit func(*Record) bool) bool {
		return s.records > briefRecords || scan(start, end, func(r *Record) bool {
			if r.Position != s.position {
				s.passed.add(&s.current)
				s.current, s.position = cell{}, r.Position
			}
			s.current.count(r)
			s.records++
			return s.records <= briefRecords && visit(r)
		})
	}
}

// extrapolate assumes that the keys are evenly spread, apart from those at the last position.
func (s *sample) extrapolate(now int64) Result {
	r := Result{Totals: s.current.at(now), Read: briefRecords, Estimated: true}
	if s.position > 0 {
		passed, factor := s.passed.at(now), 1/s.position
		r.Add(Totals{
			Keys: int64(float64(passed.Keys) * factor), Expires: int64(float64(passed.Expires) * factor),
			TTL: passed.TTL * factor,
		})
	}
	r.Keys = max(r.Keys, 1)
	return r
}

// Sample returns the name of a random key, and an estimate of all keys. Each key is about equally likely, as far as the
// cached count is current. The result is Estimated if that is so old that the caller should have the keys counted.
// found is false if there are no keys, if the count is missing, or if the chosen cell has become empty.
func (v *View) Sample(now int64, random func() uint64, scan Scan) (name []byte, found bool, all Result) {
	t, written := v.cached()
	if t == nil || t.totals.records <= briefRecords || t.totals.keys == 0 {
		t, all, _ = v.estimate(now, scan)
		if t != nil && !all.Estimated {
			v.publish(t)
		}
	} else {
		all = t.result(now, 0)
		all.Estimated = len(written) > len(t.cells)*journalBytesPerCell/2
	}
	if t == nil || t.totals.keys == 0 {
		return nil, false, all
	}
	rank := int64(random() % uint64(t.totals.keys))
	chosen := sort.Search(len(t.cells), func(i int) bool { return t.cells[i].keysBefore > rank }) - 1
	live, read := uint64(0), int64(0)
	scan(t.cells[chosen].start, t.end(chosen), func(r *Record) bool {
		if !r.Absent { // reservoir sampling
			live++
			if random()%live == 0 {
				name = bytes.Clone(r.Name)
			}
		}
		read++
		return read < max(briefRecords, t.cellKeys)
	})
	all.Estimated = all.Estimated || live == 0 || read > 2*t.cellKeys
	return name, live > 0, all
}
