package aggregate

import (
	"github.com/katakv/katakv/internal/store/search/expression"
	"github.com/katakv/katakv/internal/store/search/schema"
)

// Filter is the FILTER of an index. A nil Filter accepts all documents.
type Filter struct {
	stage stage
	paths []string
}

// NewFilter compiles the FILTER expression of FT.CREATE, which selects the documents of an index. It returns nil if the
// index has none. The filter may use @__key, the fields of the schema, and all fields of a hash. It runs as an
// aggregation stage with a single FILTER step.
func NewFilter(ix *schema.Index) (*Filter, error) {
	if ix.Filter == "" {
		return nil, nil
	}
	p := newPlanner(ix, Options{})
	p.allFields = true
	evaluate, err := expression.CompileIndexFilter(ix.Filter, p.resolve)
	if err != nil {
		return nil, err
	}
	f := &Filter{stage: p.stage}
	f.stage.computations = []computation{{evaluate, none}}
	// Compiling has declared each property that the expression names. The indexer needs their paths, not their aliases.
	for _, property := range p.properties {
		path := property.name
		if number, ok := ix.Field(path); ok {
			path = ix.Fields[number].Path
		}
		f.paths = append(f.paths, path)
	}
	return f, nil
}

// Paths returns the hash fields or JSON paths that the filter reads.
func (f *Filter) Paths() []string {
	if f == nil {
		return nil
	}
	return f.paths
}

// Accepts reports whether a document belongs in the index, by running the index's FILTER expression on it as one row of
// an aggregation. It does not if the expression fails. A nil filter accepts everything.
func (f *Filter) Accepts(key []byte, c schema.Content) bool {
	if f == nil {
		return true
	}
	r := newRun(f.stage, &budget{goOn: func() bool { return true }, maxBytes: DefaultMaxBytes})
	r.open(&Document{Key: key, Content: func() (schema.Content, error) { return c, nil }})
	return r.process()
}
