package search

import (
	"bytes"
	"reflect"
	"slices"
	"unicode/utf8"

	"github.com/katakv/katakv/internal/store/search/schema"
)

// IgnoresAddedFields reports whether a search command uses none of the fields that FT.ALTER has added to previous to
// make ix. If so, the previous index can answer it while ix is still being built. If in doubt, it returns false.
func IgnoresAddedFields(args [][]byte, previous, ix *schema.Index) bool {
	before, err := Parse(args, previous, 1, nil)
	if err != nil {
		return false
	}
	// Queries name fields by number, also where a term applies to all TEXT fields.
	if now, err := Parse(args, ix, 1, nil); err != nil || !reflect.DeepEqual(before.queries(), now.queries()) {
		return false
	}
	// Options and expressions, such as RETURN and APPLY, are not part of the queries, so their text is searched.
	return !slices.ContainsFunc(ix.Fields[len(previous.Fields):], func(f schema.Field) bool {
		_, pathIsOldName := previous.Field(f.Path)
		return slices.ContainsFunc(args[2:], func(arg []byte) bool {
			return mentions(arg, f.Name) || !pathIsOldName && mentions(arg, f.Path)
		})
	})
}

// mentions reports whether an option or expression may refer to a field. A binary parameter never does.
func mentions(arg []byte, field string) bool {
	return string(arg) == field || utf8.Valid(arg) && bytes.Contains(arg, []byte("@"+field))
}
