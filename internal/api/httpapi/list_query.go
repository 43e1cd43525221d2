package httpapi

import (
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/base/keyrange"
)

// rangeParameters are the query parameters of a request for a range of keys. Each is given at most once.
type rangeParameters url.Values

// rangeParametersOf parses a query. Besides the range, the database and the consistency, it accepts only the names in
// others, since a misspelled bound would widen the range.
func rangeParametersOf(rawQuery string, others ...string) (rangeParameters, *katakv.Error) {
	values, err := url.ParseQuery(rawQuery)
	if err != nil {
		return nil, katakv.Errorf(katakv.CodeInvalid, "the parameters are not percent-encoded: %v", err)
	}
	known := slices.Concat([]string{"prefix", "from", "to"}, others, []string{paramDatabase, paramConsistency})
	for name, given := range values {
		switch {
		case !slices.Contains(known, name):
			return nil, katakv.Errorf(katakv.CodeInvalid,
				"unknown parameter %q: use %s", name, strings.Join(known, ", "))
		case len(given) > 1:
			return nil, katakv.Errorf(katakv.CodeInvalid, "parameter %q is given %d times", name, len(given))
		case len(given[0]) > katakv.MaxKeyBytes:
			return nil, katakv.Errorf(katakv.CodeTooLarge,
				"%s of %d bytes is over the limit of keys, %d bytes: shorten it",
				name, len(given[0]), katakv.MaxKeyBytes)
		}
	}
	return rangeParameters(values), nil
}

// bytes returns a parameter, or nil if it is not given.
func (p rangeParameters) bytes(name string) []byte {
	if p[name] == nil {
		return nil
	}
	return append([]byte{}, p[name][0]...)
}

// checkChoice returns an error if a parameter is given, and is neither of two words.
func (p rangeParameters) checkChoice(name, one, other string) *katakv.Error {
	if p[name] == nil || p.is(name, one) || p.is(name, other) {
		return nil
	}
	return katakv.Errorf(katakv.CodeInvalid, "%s must be %s or %s", name, one, other)
}

func (p rangeParameters) is(name, word string) bool { return url.Values(p).Get(name) == word }

func (p rangeParameters) keys() keyrange.Range {
	return keyrange.Range{Prefix: p.bytes("prefix"), From: p.bytes("from"), To: p.bytes("to")}
}

// listQuery has the parameters of a listing.
type listQuery struct {
	keyrange.Query
	// match is a pattern for the wanted keys; nil: all keys.
	match []byte
	// isObject asks for one JSON object instead of lines.
	isObject bool
	given    rangeParameters
}

// listChoices are the parameters of a listing that take one of two words.
var listChoices = [][3]string{
	{"order", "key", "stored"}, {"reverse", "true", "false"}, {"values", "true", "false"}, {"format", "lines", "json"},
}

// listingOf parses the query parameters of GET /v1/kv, which lists keys. level is the cluster's feature level.
func listingOf(rawQuery string, level katakv.FeatureLevel) (*listQuery, *katakv.Error) {
	p, err := rangeParametersOf(rawQuery, "match", "start", "limit", "reverse", "order", "values", "format")
	if err != nil {
		return nil, err
	}
	for _, choice := range listChoices {
		err = p.checkChoice(choice[0], choice[1], choice[2])
		if err != nil {
			return nil, err
		}
	}
	q := &listQuery{match: p.bytes("match"), isObject: p.is("format", "json"), given: p}
	q.Range, q.After, q.KeysOnly = p.keys(), p.bytes("start"), p.is("values", "false")
	// The previous release has only the stored order, and may get the next request of this listing.
	defaultsToStored := p["order"] == nil && level < feature.KeyRanges
	switch reverse, stored := p.is("reverse", "true"), p.is("order", "stored"); {
	case reverse && stored:
		return nil, katakv.Errorf(katakv.CodeInvalid, "reverse needs the order of keys: omit order=stored")
	case reverse:
		q.Order = keyrange.Descending
	case stored, defaultsToStored:
		q.Order = keyrange.Stored
	}
	if limit := p.bytes("limit"); limit != nil {
		n, err := strconv.ParseUint(string(limit), 10, 63)
		if err != nil || n == 0 {
			return nil, katakv.Errorf(katakv.CodeInvalid,
				"limit %q is not a positive number: omit it to list all keys", limit)
		}
		q.Limit = n
	}
	return q, nil
}

// nextLink returns the "next" link of a listing: the same query, resumed after key. A nil key starts from the first
// one.
func (q *listQuery) nextLink(key []byte) string {
	values := url.Values(maps.Clone(q.given))
	values.Del("start")
	if key != nil {
		values.Set("start", string(key))
	}
	return strings.TrimSuffix(Path+"?"+values.Encode(), "?")
}
