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

// Length returns the total length of the live documents, in weighted words, for BM25's average document length. It
// subtracts the deleted documents from the segment's stored total.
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

// Count returns the number of documents in a posting list that are not deleted. The list's cursor must not have moved.
// It walks whichever is cheaper: a short list, with a lookup of each document in the deletion bitmap, or else the
// deleted documents, with a seek to each in the list.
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

// deletedBatches visits the deleted documents in ascending order, in batches, which is faster than iterating over the
// bitmap one by one. The slice is reused between calls of visit.
func (l Live) deletedBatches(visit func(docs []uint32)) {
	const batchLen = 128
	if deletions := l.Deletions(); deletions > 0 {
		rest, batch := l.Deleted.ManyIterator(), make([]uint32, min(deletions, batchLen))
		for n := rest.NextMany(batch); n > 0; n = rest.NextMany(batch) {
			visit(batch[:n])
		}
	}
}

// Failures returns, for FT.INFO, the number of live keys that could not be indexed, and the last of them with its
// reason. Entries without a reason are placeholders for keys that the FILTER rejects, and do not count.
func (l Live) Failures() (count int, lastKey []byte, lastReason string) {
	var reason []byte
	for p := l.Failed(); p.Doc() != None; p.Next() {
		if doc := p.Doc(); !l.IsDeleted(doc) && len(l.tables[reasonTable].at(int(doc))) > 0 {
			count, lastKey, reason = count+1, l.Key(doc), l.tables[reasonTable].at(int(doc))
		}
	}
	return count, lastKey, string(reason)
}
