package query

import (
	"github.com/katakv/katakv/internal/store/search/schema"
	"github.com/katakv/katakv/internal/store/syntax"
)

// ParseVector checks the field and the vector of FT.HYBRID's VSIM clause. The argument is $ and the name of a
// parameter, or else the vector itself. It returns the field's number, and the vector as the index stores it.
func ParseVector(ix *schema.Index, name string, argument []byte, params map[string][]byte) (int, []byte, error) {
	field, found := ix.Field(name)
	if !found || ix.Fields[field].Type != schema.Vector {
		return 0, nil, syntax.Invalidf("Expected a VECTOR field for VSIM, but `%s` is not one", printable(name))
	}
	// A literal vector is treated as a parameter with an empty name, so that both forms pass the same checks.
	parameter := ""
	if len(argument) > 0 && argument[0] == '$' {
		parameter = string(argument[1:])
	} else {
		params = map[string][]byte{parameter: argument}
	}
	p := &parser{index: ix, options: Options{Params: params}}
	blob := p.storedVector(p.lookUp(parameter), ix.Fields[field].Vector)
	if p.err != nil {
		return 0, nil, p.err
	}
	return field, blob, nil
}
