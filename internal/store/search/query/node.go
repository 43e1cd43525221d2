package query

import "github.com/katakv/katakv/internal/store/search/schema"

// Query is a parsed query.
type Query struct {
	Root Node // never nil; with KNN, the filter
	KNN  *KNN
	// Distances has the names under which results carry vector distances: those of ranges, then that of KNN.
	Distances []string
}

// KNN selects the K matches of the filter that are nearest to a vector.
type KNN struct {
	Field  int
	K      int // may be zero, or far more than there are documents
	Vector []byte
	EF     int    // EF_RUNTIME of the query, or else of the field
	Exact  bool   // the query asks for a scan, even of an HNSW field
	As     string // the name of the distance
}

// Node is a condition on documents: a pointer to one of the types below.
type Node interface{ node() }

type (
	// All matches every document.
	All struct{}
	// None matches no document.
	None struct{}
	// And matches what all children match.
	And struct{ Children []Node }
	// Or matches what any child matches.
	Or struct{ Children []Node }
	// Not matches what its child does not match.
	Not struct{ Child Node }
	// Optional matches every document. Its child only adds to the score.
	Optional struct{ Child Node }

	// Boost multiplies the score of its child.
	Boost struct {
		Child  Node
		Weight float64
	}

	// Phrase is an And whose children must occur with at most Slop other words between them in total. A child has the
	// positions of all matching terms below it. Children without positions, such as tags, only have to match.
	Phrase struct {
		Children []Node
		Slop     int // not negative
		InOrder  bool
	}

	// Term matches one term, which may be derived, in any of some TEXT fields.
	Term struct {
		Fields []int // ascending
		Term   string
	}

	// Pattern matches the words of some TEXT fields, or the tags of one TAG field, that fit a glob.
	Pattern struct {
		Fields []int
		Glob   Glob
	}

	// Fuzzy matches the words of some TEXT fields within a Levenshtein distance of 1 to 3 characters.
	Fuzzy struct {
		Fields   []int
		Term     string
		Distance int
	}

	// Tags matches any of some tags.
	Tags struct {
		Field int
		Tags  []string // sorted and distinct
	}

	// Range matches numbers from Min to Max, inclusive. It is empty if Min is greater than Max.
	Range struct {
		Field    int
		Min, Max float64
	}

	// Circle matches points within a radius.
	Circle struct {
		Field  int
		Center schema.Point
		Meters float64
	}

	// VectorRange matches vectors within a radius.
	VectorRange struct {
		Field  int
		Vector []byte
		Radius float64
		As     string // the name of the distance; empty if results do not carry it
	}

	// Missing matches documents in which an INDEXMISSING field is not present.
	Missing struct{ Field int }
)

func (*All) node()         {}
func (*None) node()        {}
func (*And) node()         {}
func (*Or) node()          {}
func (*Not) node()         {}
func (*Optional) node()    {}
func (*Boost) node()       {}
func (*Phrase) node()      {}
func (*Term) node()        {}
func (*Pattern) node()     {}
func (*Fuzzy) node()       {}
func (*Tags) node()        {}
func (*Range) node()       {}
func (*Circle) node()      {}
func (*VectorRange) node() {}
func (*Missing) node()     {}
