package aggregate

import "github.com/katakv/katakv/internal/store/search/schema"

// Filter is the FILTER of an index. A nil Filter accepts all documents.
type Filter struct{ stage stage }

// NewFilter compiles the filter of an index, or returns nil if it has none. The filter may use @__key, the fields of
// the schema, and all fields of a hash.
func NewFilter(ix *schema.Index) (*Filter, error) {
	if ix.Filter == "" {
		return nil, nil
	}
	p := newPlanner(ix, Options{})
	p.allFields = true
	if p.filter(ix.Filter); p.err != nil {
		return nil, p.err
	}
	return &Filter{p.stage}, nil
}

// Accepts reports whether a document belongs in the index. It does not if the expression fails.
func (f *Filter) Accepts(key []byte, c schema.Content) bool {
	if f == nil {
		return true
	}
	r := newRun(f.stage, &budget{goOn: func() bool { return true }, maxBytes: DefaultMaxBytes})
	r.open(&Document{Key: key, Content: func() (schema.Content, error) { return c, nil }})
	return r.process()
}
