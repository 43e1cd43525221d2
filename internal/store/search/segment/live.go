package segment

import "github.com/RoaringBitmap/roaring/v2"

// Live is a segment without its deleted documents.
type Live struct {
	*Segment
	Deleted *roaring.Bitmap // may be nil
}

// IsDeleted reports whether a document is deleted.
func (l Live) IsDeleted(doc uint32) bool { return l.Deleted != nil && l.Deleted.Contains(doc) }

// Deletions returns the number of deleted documents and failures.
func (l Live) Deletions() int {
	if l.Deleted == nil {
		return 0
	}
	return int(l.Deleted.GetCardinality())
}

// Documents returns the number of live documents, without failures.
func (l Live) Documents() int { return l.Len() - l.Deletions() - l.Count(l.Failed()) }

// Length returns the total length of the live documents.
func (l Live) Length() uint64 {
	length := l.summary.length
	if length > 0 {
		l.deletedBatches(func(docs []uint32) {
			for _, doc := range docs {
				length -= uint64(l.length(doc))
			}
		})
	}
	return length
}

// Count returns the number of live documents in a posting list whose cursor has not moved.
func (l Live) Count(p Postings) int {
	const lookupCost = 32 // of one document in the bitmap, relative to a step through it
	count := p.Len()
	if count*lookupCost < l.Deletions() {
		for doc := p.Doc(); doc != None; doc = p.Next() {
			if l.Deleted.Contains(doc) {
				count--
			}
		}
		return count
	}
	l.deletedBatches(func(docs []uint32) {
		for _, doc := range docs {
			if doc >= p.doc && p.Advance(doc) == doc {
				count--
			}
		}
	})
	return count
}

// deletedBatches visits the deleted documents in ascending order.
func (l Live) deletedBatches(visit func(docs []uint32)) {
	const batchLen = 128
	if deletions := l.Deletions(); deletions > 0 {
		rest, batch := l.Deleted.ManyIterator(), make([]uint32, min(deletions, batchLen))
		for n := rest.NextMany(batch); n > 0; n = rest.NextMany(batch) {
			visit(batch[:n])
		}
	}
}

// Failures returns the number of live keys that could not be indexed, and the last of them.
func (l Live) Failures() (count int, lastKey []byte, lastReason string) {
	var reason []byte
	for p := l.Failed(); p.Doc() != None; p.Next() {
		if doc := p.Doc(); !l.IsDeleted(doc) && len(l.tables[reasonTable].at(int(doc))) > 0 {
			count, lastKey, reason = count+1, l.Key(doc), l.tables[reasonTable].at(int(doc))
		}
	}
	return count, lastKey, string(reason)
}
