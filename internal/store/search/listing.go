package search

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/katakv/katakv/internal/store/search/match"
)

// entry is a document's place in the order of a cursor. Its position is unique, and ends with its key.
type entry struct {
	position []byte
	keyBytes int
}

func compareEntries(a, b entry) int { return bytes.Compare(a.position, b.position) }

// listing keeps the first entries that fit into its capacity in bytes, and at least one.
type listing struct {
	capacity int
	entries  []entry // in any order
	last     *entry  // if not nil, later entries are left out
}

func (l *listing) excludes(e entry) bool { return l.last != nil && compareEntries(e, *l.last) > 0 }

// offer adds a copy of e to the entries that a shard lists for a cursor, unless e sorts after the cutoff, l.last. When
// the entries exceed their memory, the median of a sample becomes the new cutoff, which drops about the later half.
// Unlike a heap, that takes amortized constant time per entry even if they arrive in reverse order.
func (l *listing) offer(e entry) {
	const entryBytes, samples = 48, 32
	if l.excludes(e) {
		return
	}
	l.entries = append(l.entries, entry{bytes.Clone(e.position), e.keyBytes})
	for l.capacity -= entryBytes + len(e.position); l.capacity < 0 && len(l.entries) > 1; {
		var sample []entry
		for part := range slices.Chunk(l.entries, len(l.entries)/samples+1) {
			sample = append(sample, part[0])
		}
		slices.SortFunc(sample, compareEntries)
		l.last = &sample[(len(sample)-1)/2]
		l.entries = slices.DeleteFunc(l.entries, func(e entry) bool {
			dropped := l.excludes(e)
			if dropped {
				l.capacity += entryBytes + len(e.position)
			}
			return dropped
		})
	}
}

// list runs on one shard, and lists the keys that a cursor of FT.AGGREGATE returns next. A position is a byte string
// that sorts like the document's row and ends with its key. list scans all matches, and returns the lowest positions
// after the one in the message, as many as fit into capacity bytes, in any order:
//
//	count(matches) flag [bytes(last position, if more follow)] {bytes(position) count(key bytes)}*
func (b *batch) list(d *decoder, view View, capacity int) ([]byte, error) {
	var after, position []byte
	continues := d.flag()
	if continues {
		after = d.Bytes()
	}
	l, total, documentOf := listing{capacity: capacity}, 0, b.documents(view)
	err := view.Holding.holdResults(answerCopies * min(capacity, hitBytes*view.entries()))
	if err != nil {
		return nil, err
	}
	err = match.Each(view.Segments, b.query, b.match, b.goOn, func(row *match.Row) (err error) {
		var ok bool
		position, ok, err = b.stream.AppendPosition(position[:0], documentOf(row))
		if total++; ok && (!continues || bytes.Compare(position, after) > 0) {
			l.offer(entry{position, len(row.Key)})
		}
		return err
	})
	var e encoder
	if e.count(total); e.flag(l.last != nil) {
		e.bytes(l.last.position)
	}
	for _, listed := range l.entries {
		e.bytes(listed.position)
		e.count(listed.keyBytes)
	}
	return e, cmp.Or(d.err(), err)
}

// receiveKeys merges the shards' lists of a cursor's next keys, and stores them in s in the cursor's order. A shard may
// have cut its list short. Entries after the earliest such cutoff are dropped, because unlisted keys of that shard
// could precede them. The next listing resumes at that cutoff.
func (b *batch) receiveKeys(s *Scan, answers [][]byte) error {
	var l listing
	for _, answer := range answers {
		d := newDecoder(answer)
		// Every listing counts all matches, so only the first one sets the total.
		if total := d.count(); s.after == nil {
			s.Total += int64(total)
		}
		if d.flag() {
			if last := (entry{position: d.Bytes()}); !l.excludes(last) {
				l.last = &last
			}
		}
		for d.more() {
			position := d.Bytes()
			l.entries = append(l.entries, entry{position, min(d.count(), len(position))})
		}
		if d.Failed {
			return d.err()
		}
	}
	l.entries = slices.DeleteFunc(l.entries, l.excludes)
	slices.SortFunc(l.entries, compareEntries)
	var keys encoder
	for _, e := range l.entries {
		// Without a FILTER each key is a row, so LIMIT's offset can be applied to the keys.
		if s.counted < b.stream.Offset && !b.stream.Filters {
			s.counted++ // skipped without being loaded
		} else {
			keys.bytes(e.position[len(e.position)-e.keyBytes:])
		}
	}
	if s.keys, s.listBytes, s.listedAll = keys, cap(keys), l.last == nil; !s.listedAll {
		s.after = bytes.Clone(l.last.position)
	}
	return nil
}
