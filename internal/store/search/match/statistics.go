package match

import (
	"cmp"
	"encoding/binary"
	"errors"
	"maps"
	"slices"

	"github.com/katakv/katakv/internal/base/codec"
	"github.com/katakv/katakv/internal/store/search/query"
	"github.com/katakv/katakv/internal/store/search/schema"
	"github.com/katakv/katakv/internal/store/search/segment"
)

// Statistics are the counts of live documents that the scores of one query depend on. The zero value is empty.
type Statistics struct {
	documents, length uint64
	frequencies       map[termKey]uint64 // the number of documents with a term
}

type termKey struct {
	field int // a TAG field, or textFields
	term  string
}

// textFields stands for all TEXT fields, which share one dictionary.
const textFields = -1

// NeedsStatistics reports whether a query's scores or order depend on the document counts and lengths in [Statistics].
// If so, they must first be summed over all shards, so that the shards' scores are comparable.
func NeedsStatistics(ix *schema.Index, q *query.Query, o Options) bool {
	if o.Scorer == DisMax || o.Scorer == DocScore {
		return false
	}
	// The matches of a plain filter differ only in their lengths, whose order is the same with any statistics.
	return o.WithScores || o.Limit > 0 && ranksByScore(q, o) && (ix.ScoreField != "" || !isPlainFilter(q.Root))
}

// isPlainFilter reports whether a query node only filters: all its matches score by the same terms with the same
// frequencies. The order of such matches does not depend on scoring statistics, so those need not be gathered.
func isPlainFilter(node query.Node) bool {
	switch n := node.(type) {
	case *query.All, *query.None, *query.Not, *query.Range, *query.Circle, *query.VectorRange, *query.Missing:
		return true
	case *query.Tags:
		return len(n.Tags) == 1
	case *query.And:
		return !slices.ContainsFunc(n.Children, func(child query.Node) bool { return !isPlainFilter(child) })
	}
	return false
}

// Gather returns the scoring statistics of some segments for a query: the number and total length of the live
// documents, and how many of them have each of the query's terms. It runs the query compiler in its counting mode, so
// that patterns and fuzzy terms expand exactly as in the search.
func Gather(segments []segment.Live, q *query.Query, goOn func() bool) (*Statistics, error) {
	s, total, counted := &search{query: q, goOn: goOn}, &Statistics{}, map[termPlace]bool{}
	for _, live := range segments {
		total.documents += uint64(live.Documents())
		total.length += live.Length()
		clear(counted)
		c := compiler{search: s, live: live, gathered: total, counted: counted, deletions: live.Deletions()}
		if c.compile(q.Root); !s.spend(c.deletions) {
			return nil, s.err
		}
	}
	return total, nil
}

// count adds to the number of documents that have a term. Terms without live documents get no entry.
func (s *Statistics) count(key termKey, documents uint64) {
	if s.frequencies == nil {
		s.frequencies = map[termKey]uint64{}
	}
	if documents > 0 {
		s.frequencies[key] += documents
	}
}

// Add adds the statistics of another shard.
func (s *Statistics) Add(other *Statistics) {
	s.documents += other.documents
	s.length += other.length
	for key, documents := range other.frequencies {
		s.count(key, documents)
	}
}

// Append appends the encoded statistics. All numbers are uvarints.
//
//	documents | total length | for each term: TAG field + 1, or 0 for a word | documents | size | term
func (s *Statistics) Append(dst []byte) []byte {
	dst = binary.AppendUvarint(binary.AppendUvarint(dst, s.documents), s.length)
	for _, key := range slices.SortedFunc(maps.Keys(s.frequencies), func(a, b termKey) int {
		return cmp.Or(cmp.Compare(a.field, b.field), cmp.Compare(a.term, b.term))
	}) {
		dst = binary.AppendUvarint(binary.AppendUvarint(dst, uint64(key.field+1)), s.frequencies[key])
		dst = append(binary.AppendUvarint(dst, uint64(len(key.term))), key.term...)
	}
	return dst
}

// DecodeStatistics is the inverse of [Statistics.Append].
func DecodeStatistics(data []byte) (*Statistics, error) {
	d := codec.Decoder{Data: data}
	s := &Statistics{documents: d.Uint64(), length: d.Uint64()}
	for len(d.Data) > 0 {
		field, documents := d.Uint64(), d.Uint64()
		s.count(termKey{int(field) - 1, string(d.Bytes())}, documents)
	}
	if d.Failed {
		return nil, errors.New("malformed search statistics")
	}
	return s, nil
}

// TagValues returns the distinct tags of a field in ascending order, for FT.TAGVALS. It omits tags that only deleted
// documents have, which stay in a segment's dictionary until a merge.
func TagValues(segments []segment.Live, field int, goOn func() bool) ([]string, error) {
	s := &search{goOn: goOn}
	var tags []string
	for _, live := range segments {
		dictionary := live.Tags(field)
		for i := range dictionary.Len() {
			if !s.spend(1) {
				return nil, s.err
			}
			if live.Count(dictionary.Postings(i)) > 0 {
				tags = append(tags, string(dictionary.Term(i)))
			}
		}
	}
	slices.Sort(tags)
	return slices.Compact(tags), nil
}
