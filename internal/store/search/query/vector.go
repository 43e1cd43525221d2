package query

import (
	"cmp"
	"slices"
	"strings"

	"github.com/katakv/katakv/internal/store/search/schema"
	"github.com/katakv/katakv/internal/store/search/vector"
)

// knn parses the rest of a nearest-neighbor clause such as `=>[KNN 10 @field $vector AS name]`, after the opening
// bracket. Options may be inside the brackets, or follow as attributes in `=>{...}`. As in Redis, the distance is named
// `__<field>_score` by default.
func (p *parser) knn() *KNN {
	if !p.keyword("KNN") {
		p.syntaxError()
	}
	k := &KNN{K: p.integer(attribute{"K", p.argument()}, 0)}
	name := p.fieldName()
	k.Field, k.Vector = p.vector(name)
	k.EF = p.index.Fields[k.Field].Vector.EFRuntime
	var list []attribute
	for p.peek() == atWord {
		list = append(list, attribute{strings.ToLower(p.name()), p.argument()})
	}
	p.expect(']')
	for _, a := range append(list, p.attributes()...) {
		switch a.name {
		case "as", "yield_distance_as":
			if k.As != "" {
				p.invalid("Distance field was specified twice for vector query: %s and %s",
					printable(k.As), printable(a.value))
			}
			k.As = a.value
		case "ef_runtime":
			k.EF = p.integer(a, 1)
		case "hybrid_policy":
			k.Exact = strings.EqualFold(a.value, "ADHOC_BF")
			p.check(a, k.Exact || strings.EqualFold(a.value, "BATCHES"))
		case "batch_size", "shard_k_ratio", "epsilon", "weight":
			// The first three tune shortcuts that only Redis takes, and the weight does not affect distances.
			p.nonNegative(a)
		default:
			p.invalid("Error parsing vector similarity parameters: Invalid option %s", printable(a.name))
		}
	}
	k.As = cmp.Or(k.As, "__"+name.name+"_score")
	return k
}

// vectorRange parses what follows `@field:[VECTOR_RANGE`: a radius and the $parameter with the query vector. The clause
// matches documents with a vector within that distance.
func (p *parser) vectorRange(name fieldName) Node {
	n := &VectorRange{Radius: p.number()}
	if n.Radius < 0 {
		p.invalid("Error parsing vector similarity query: negative radius (%v) given in a range query", n.Radius)
	}
	n.Field, n.Vector = p.vector(name)
	return n
}

// vector parses the $parameter that holds the query vector for a VECTOR field. It returns the field's number, and the
// vector in the type that the index stores. Options.BindVector may supply the parameter first, now that the field's
// type is known.
func (p *parser) vector(name fieldName) (field int, blob []byte) {
	field, _ = p.field(name, schema.Vector)
	parameter, spec := p.parameterName(), p.index.Fields[field].Vector
	if p.options.BindVector != nil && p.err == nil {
		p.options.BindVector(parameter, spec)
	}
	return field, p.storedVector(p.lookUp(parameter), spec)
}

// storedVector checks the size of a query's vector against the field's declared type and dimension. Vectors of narrow
// types, such as FLOAT16 or INT8, are converted to FLOAT32, which the index stores for them.
func (p *parser) storedVector(blob []byte, spec vector.Spec) []byte {
	if want := spec.DeclaredBytes(); len(blob) != want {
		p.invalid("Error parsing vector similarity query: query vector blob size (%d) does not match index's "+
			"expected size (%d).", len(blob), want)
	} else if spec.Narrow != 0 {
		blob = spec.AppendWidened(nil, blob)
	}
	return blob
}

// nameDistance registers the name under which results carry a vector distance, from KNN's AS or from YIELD_DISTANCE_AS.
// The name is used like a field in results, so it must differ from all fields and other distances.
func (p *parser) nameDistance(name string) {
	switch _, exists := p.index.Field(name); {
	case p.err != nil || name == "":
	case exists:
		p.invalid("Property `%s` already exists in schema", printable(name))
	case slices.Contains(p.distances, name):
		p.invalid("Property `%s` specified more than once", printable(name))
	default:
		p.distances = append(p.distances, name)
		p.limit(len(p.distances), schema.MaxFields, "named distances")
	}
}
