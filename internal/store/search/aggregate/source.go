package aggregate

import (
	"math"
	"slices"

	json "github.com/katakv/katakv/internal/store/datatype/json/value"
	"github.com/katakv/katakv/internal/store/search/expression"
	"github.com/katakv/katakv/internal/store/search/schema"
)

// Document is a match of the query.
type Document struct {
	Key       []byte
	Score     float64
	Distances []float64 // NaN means none
	// Content is called at most once, and only if a step needs it.
	Content func() (schema.Content, error)
	// SortKey is optional. It saves reading the content for most fields of the schema.
	SortKey func(field int) schema.SortKey
}

const keyProperty = "__key"

// source reads a column from the run's current document.
type source func(*run) value

func keySource(r *run) value { return expression.String(string(r.document.Key)) }

func scoreSource(r *run) value { return expression.Number(r.document.Score) }

// distanceSource returns the source of an aggregation's column with the query's i-th named vector distance. The value
// is missing if the current document has no such distance, which NaN marks.
func distanceSource(i int) source {
	return func(r *run) value {
		if all := r.document.Distances; i < len(all) && !math.IsNaN(all[i]) {
			return expression.Number(all[i])
		}
		return value{}
	}
}

// pairsSource returns the source of the field names and values of the current document's hash, in turn, as one list. It
// is the column from which the reply of LOAD * is built.
func pairsSource(ix *schema.Index) source {
	return func(r *run) value {
		return expression.List(func(yield func(value) bool) {
			for pair := range slices.Chunk(r.readContent().Pairs, 2) {
				if ix.IsAttribute(pair[0]) {
					continue
				}
				if !yield(expression.String(string(pair[0]))) || !yield(expression.String(string(pair[1]))) {
					return
				}
			}
		})
	}
}

// loaded returns the property name of an aggregation, which is read from the field or JSON path called path. implicit
// means that a step names it without a LOAD. As in Redis, a SORTABLE field then has the value of its sort key, which is
// in lower case without UNF. The property has two values: steps compute with used, and the reply has shown.
func (p *planner) loaded(path, name string, implicit bool) property {
	if s := p.provided[path]; s != nil {
		return property{name: name, used: s, shown: s}
	}
	if path == keyProperty {
		key := &binding{source: func(r *run) value { return r.get(rank) }}
		return property{name: name, used: key, shown: key}
	}
	var field schema.Field
	number, known := p.ix.Field(path)
	if known {
		field = p.ix.Fields[number]
	}
	numeric := field.Type == schema.Numeric
	lower := field.Sortable && !field.Unnormalized && !numeric
	asSortKey := field.Sortable && implicit
	loader := p.ix.NewLoader(path, p.options.Dialect)
	var normalize func(dst, text []byte) []byte
	if lower && asSortKey {
		normalize = p.ix.TextRules.AppendSortKey
	}
	used := &binding{source: textSource(loader, numeric, normalize)}
	if p.ix.On == schema.JSON {
		used.source = jsonSource(loader, p.options.Dialect >= 3)
	}
	// Where the sort key in the index is the wanted value, reading it saves loading the document.
	if known && field.Type != schema.Vector && (asSortKey || p.ix.On == schema.Hash && !lower) {
		used.source = sortKeySource(number, numeric, used.source)
	}
	loaded, stored := property{name: name, used: used, shown: used}, textSource(loader, false, nil)
	// From dialect 3 on, the reply has all matches of a JSON path. Otherwise it has the stored text of a number that
	// formatting would round.
	switch {
	case p.ix.On == schema.JSON && p.options.Dialect >= 3:
		loaded.shown, loaded.multiValued = &binding{source: stored}, true
	case p.ix.On == schema.JSON || numeric:
		loaded.shown = &binding{source: exactSource(used, stored)}
	}
	return loaded
}

// exactSource returns the source of a property's value in the reply. That is the value that steps use, except for a
// number that would lose digits when it is formatted: the reply then has the text that is stored in the document.
func exactSource(used *binding, stored source) source {
	return func(r *run) (v value) {
		// If a step uses the property, it has a column, which may be loaded already.
		if used.column != none {
			v = r.get(used.column)
		} else {
			v = used.source(r)
		}
		if v.Rounded() {
			return stored(r)
		}
		return v
	}
}

// textSource returns a source that reads a field of the current document as a string, or as a missing value if the
// document lacks it. normalize, if not nil, converts the text to the form of a sort key. With numeric, text that parses
// as a number becomes one.
func textSource(loader *schema.Loader, numeric bool, normalize func(dst, text []byte) []byte) source {
	return func(r *run) value {
		loaded, found, err := loader.Load(r.readContent())
		if r.fail(err); !found {
			return value{}
		}
		if normalize != nil {
			loaded = normalize(nil, loaded)
		}
		v := expression.String(string(loaded))
		if numeric {
			if n, ok := v.Float(); ok {
				return expression.Number(n)
			}
		}
		return v
	}
}

// jsonSource returns a source that reads the first match of a JSON path in the current document, as a value for
// expressions. A boolean becomes a number, and an array or object stays JSON text. With firstElement, an array that is
// not empty stands for its first element.
func jsonSource(loader *schema.Loader, firstElement bool) source {
	return func(r *run) value {
		matches, err := loader.Select(r.readContent())
		if r.fail(err); len(matches) == 0 {
			return value{}
		}
		first := matches[0]
		if list := json.Inside(first); firstElement && json.KindOf(first) == json.Array && len(list) > 0 {
			first = list[:json.EntryEnd(list, 0)]
		}
		switch json.KindOf(first) {
		case json.Null:
			return expression.Null()
		case json.Boolean:
			return expression.Boolean(string(first) == "true")
		case json.Integer, json.Float:
			return expression.Number(json.ParseNumber(first).Float)
		case json.String:
			return expression.String(string(json.Unquote(first)))
		default:
			return expression.String(string(first))
		}
	}
}

// sortKeySource returns a source that takes a field's value from the sort key in the index, which saves reading the
// document. It uses fallback for a document that comes without sort keys, as in FT.HYBRID and in the FILTER of an
// index.
func sortKeySource(field int, numeric bool, fallback source) source {
	return func(r *run) value {
		if r.document.SortKey == nil {
			return fallback(r)
		}
		switch key := r.document.SortKey(field); {
		case !key.Valid:
			return value{}
		case numeric:
			return expression.Number(key.Number)
		default:
			return expression.String(string(key.Text))
		}
	}
}
