package httpapi

import (
	"bytes"
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"unicode/utf8"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/strictjson"
	"github.com/katakv/katakv/internal/store/search/query"
	"github.com/katakv/katakv/internal/store/search/schema"
	"github.com/katakv/katakv/internal/store/search/vector"
	"github.com/katakv/katakv/internal/store/syntax"
)

const (
	// searchDialect has the grammar of dialect 2, and returns the values of JSON documents as JSON.
	searchDialect      = 3
	defaultSearchLimit = 10
)

// searchBody has the options of FT.SEARCH:
//
//	{"index": "books", "query": "@genre:{$g} => [KNN 5 @mood $v]", "params": {"g": "travel", "v": [0.5, 1]}}
type searchBody struct {
	Index      *argument            `json:"index"`
	Query      string               `json:"query"`
	Params     map[string]parameter `json:"params"`
	Return     []argument           `json:"return"` // nil: everything
	SortBy     *argument            `json:"sortBy"`
	Descending bool                 `json:"descending"`
	Offset     uint32               `json:"offset"`
	Limit      uint32               `json:"limit"`
	Scores     bool                 `json:"scores"`
	Scorer     string               `json:"scorer"`
	Verbatim   bool                 `json:"verbatim"`
	Language   string               `json:"language"`
	TimeoutMs  *uint32              `json:"timeoutMs"`
}

// parameter is an argument or, if numbers is not nil, a vector.
type parameter struct {
	value   argument
	numbers []float64
}

// UnmarshalJSON implements [json.Unmarshaler].
func (p *parameter) UnmarshalJSON(data []byte) error {
	if data[0] != '[' {
		return p.value.UnmarshalJSON(data)
	}
	// JavaScript writes NaN as null, which Go would read as zero.
	if json.Unmarshal(data, &p.numbers) != nil || bytes.Contains(data, []byte("null")) {
		return syntax.Invalidf("a vector must be an array of numbers")
	}
	return nil
}

// parseSearch decodes and validates the JSON body of POST /v1/search. The default query matches all documents.
func parseSearch(data []byte) (*searchBody, *katakv.Error) {
	if !utf8.Valid(data) {
		return nil, syntax.Invalidf(`the body is not valid UTF-8: send binary data as {"base64": "AP8="}`)
	}
	b := &searchBody{Query: "*", Limit: defaultSearchLimit}
	switch err := strictjson.Decode(data, b); {
	case err != nil:
		return nil, syntax.Invalidf("the body is not a valid search: %.200v", err)
	case b.Index == nil:
		return nil, syntax.Invalidf(`the index is missing: name it, as in {"index": "books", "query": "river"}`)
	case b.Descending && b.SortBy == nil:
		return nil, syntax.Invalidf(`"descending" needs a field: add "sortBy"`)
	}
	return b, nil
}

func appendWords(args [][]byte, words ...string) [][]byte {
	for _, word := range words {
		args = append(args, []byte(word))
	}
	return args
}

// args translates the body of an HTTP search into the arguments of FT.SEARCH. params are the query parameters that bind
// has encoded.
func (b *searchBody) args(params map[string][]byte) [][]byte {
	args := appendWords(nil, "ft.search", string(*b.Index), b.Query, "DIALECT", strconv.Itoa(searchDialect),
		"LIMIT", strconv.Itoa(int(b.Offset)), strconv.Itoa(int(b.Limit)))
	addIf := func(wanted bool, words ...string) {
		if wanted {
			args = appendWords(args, words...)
		}
	}
	addIf(b.Scores, "WITHSCORES")
	addIf(b.Scorer != "", "SCORER", b.Scorer)
	addIf(b.Verbatim, "VERBATIM")
	addIf(b.Language != "", "LANGUAGE", b.Language)
	if b.TimeoutMs != nil {
		args = appendWords(args, "TIMEOUT", strconv.Itoa(int(*b.TimeoutMs)))
	}
	if b.SortBy != nil {
		args = appendWords(args, "SORTBY", string(*b.SortBy))
		addIf(b.Descending, "DESC")
	}
	addIf(b.Return != nil, "RETURN", strconv.Itoa(3*len(b.Return)))
	for _, name := range b.Return {
		args = append(args, name, []byte("AS"), name) // otherwise a field named "as" would be taken for the keyword
	}
	addIf(len(params) > 0, "PARAMS", strconv.Itoa(2*len(params)))
	for _, name := range slices.Sorted(maps.Keys(params)) {
		args = append(args, []byte(name), params[name])
	}
	return args
}

// bind encodes the parameters of a search query for FT.SEARCH, and returns the names under which results have vector
// distances. It parses the query, because the encoding of a vector depends on the field that it is compared with.
func (b *searchBody) bind(ix *schema.Index) (params map[string][]byte, distances []string, err error) {
	params = make(map[string][]byte, len(b.Params))
	for name, p := range b.Params {
		if p.numbers == nil {
			params[name] = p.value
		}
	}
	var unfit error
	q, err := query.Parse(b.Query, ix, query.Options{
		Dialect: searchDialect, Params: params,
		BindVector: func(name string, spec vector.Spec) {
			if numbers := b.Params[name].numbers; numbers != nil && params[name] == nil {
				params[name], unfit = encodeVector(numbers, spec)
			}
		},
	})
	if err != nil {
		// If a vector could not be encoded, that is the cause of the parser's error.
		return nil, nil, cmp.Or(unfit, err)
	}
	return params, q.Distances, nil
}

// encodeVector converts a query vector from JSON numbers into the binary form that FT.SEARCH expects for a field.
func encodeVector(numbers []float64, spec vector.Spec) (blob []byte, err error) {
	if len(numbers) != spec.Dim {
		return nil, syntax.Invalidf("the vector has length %d, but the field needs %d", len(numbers), spec.Dim)
	}
	for _, n := range numbers {
		var fits bool
		if blob, fits = spec.Declared().Encode(blob, n); !fits {
			return nil, syntax.Invalidf("the vector component %g is out of range for %v", n, spec.Declared())
		}
	}
	return blob, nil
}
