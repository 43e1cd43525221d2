package httpapi

import (
	"net/url"
	"strconv"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
)

// paramKey gives the key for Path + "/". It is for keys that cannot stand in a path: clients and proxies remove "." and
// "..", escaped or not, and an empty key would be invisible.
const paramKey = "key"

// keyOf returns the key in a URL below base: everything after the slash, percent-decoded, or else paramKey. Slashes in
// a key may be escaped or not. parameters are the other query parameters that the method accepts. Any further one is an
// error, because it may be the rest of a key with an unescaped "?".
func keyOf(u *url.URL, base string, parameters []string) ([]byte, *katakv.Error) {
	values, err := url.ParseQuery(u.RawQuery)
	named := values[paramKey]
	delete(values, paramKey)
	known := append([]string{paramConsistency, paramDatabase}, parameters...) // read by other functions
	for _, name := range known {
		delete(values, name)
	}
	if err != nil || len(values) > 0 {
		return nil, katakv.Errorf(katakv.CodeInvalid,
			"unknown parameter: this method accepts only %s; encode a ? in the key as %%3F",
			strings.Join(known, ", "))
	}
	key, err := url.PathUnescape(strings.TrimPrefix(u.EscapedPath(), base+"/"))
	switch {
	case err != nil:
		return nil, katakv.Errorf(katakv.CodeInvalid, "the key is not percent-encoded: %v", err)
	case len(named) > 1 || len(named) == 1 && key != "":
		return nil, katakv.Errorf(katakv.CodeInvalid,
			"more than one key: name it in the path, or once in the parameter %q", paramKey)
	case len(named) == 1:
		key = named[0]
	case key == "":
		return nil, katakv.Errorf(katakv.CodeInvalid,
			"the key is missing: name one, as in %s/user:1; the empty key is %s/?%s=", base, base, paramKey)
	}
	if len(key) > katakv.MaxKeyBytes {
		return nil, command.KeyTooLarge(len(key), katakv.MaxKeyBytes)
	}
	return []byte(key), nil
}

// listing has the parameters of a listing.
type listing struct {
	prefix []byte
	// match is a pattern for the wanted keys; nil: all keys.
	match []byte
	// start is the key after which the listing begins, if started is set.
	start   []byte
	started bool
	// limit is the number of wanted records; zero: all.
	limit uint64
	// keysOnly leaves out values.
	keysOnly bool
	// consistency is the parameter as it was given, for the next link. consistencyOf parses it.
	consistency string
	// database is the parameter as it was given, for the next link. databaseOf parses it.
	database string
}

// listingOf parses the query parameters of GET /v1/kv, which lists keys. It rejects unknown and repeated parameters.
func listingOf(rawQuery string) (*listing, *katakv.Error) {
	l := &listing{}
	values, err := url.ParseQuery(rawQuery)
	if err != nil {
		return nil, katakv.Errorf(katakv.CodeInvalid, "the parameters are not percent-encoded: %v", err)
	}
	for name, given := range values {
		if len(given) > 1 {
			return nil, katakv.Errorf(katakv.CodeInvalid, "parameter %q is given %d times", name, len(given))
		}
		value := given[0]
		switch name {
		case "prefix":
			l.prefix = []byte(value)
		case "match":
			l.match = []byte(value)
		case "start":
			l.start, l.started = []byte(value), true
		case "limit":
			if l.limit, err = strconv.ParseUint(value, 10, 63); err != nil || l.limit == 0 {
				return nil, katakv.Errorf(katakv.CodeInvalid,
					"limit %q is not a positive number: omit it to list all keys", value)
			}
		case "values":
			if value != "true" && value != "false" {
				return nil, katakv.Errorf(katakv.CodeInvalid,
					"values must be true or false: false lists keys without their values")
			}
			l.keysOnly = value == "false"
		case paramConsistency:
			l.consistency = value
		case paramDatabase:
			l.database = value
		default:
			return nil, katakv.Errorf(katakv.CodeInvalid, "unknown parameter %q: use prefix, match, start, limit, "+
				"values, database and consistency", name)
		}
		if len(value) > katakv.MaxKeyBytes {
			return nil, katakv.Errorf(katakv.CodeTooLarge,
				"%s of %d bytes is over the limit of keys, %d bytes: shorten it", name, len(value), katakv.MaxKeyBytes)
		}
	}
	return l, nil
}

// nextLink returns the "next" link of a key listing: the same query, resumed after key. A nil key starts from the first
// one.
func (l *listing) nextLink(key []byte) string {
	values := url.Values{}
	if key != nil {
		values.Set("start", string(key))
	}
	if len(l.prefix) > 0 {
		values.Set("prefix", string(l.prefix))
	}
	if l.match != nil {
		values.Set("match", string(l.match))
	}
	if l.database != "" {
		values.Set(paramDatabase, l.database)
	}
	if l.limit > 0 {
		values.Set("limit", strconv.FormatUint(l.limit, 10))
	}
	if l.keysOnly {
		values.Set("values", "false")
	}
	if l.consistency != "" {
		values.Set(paramConsistency, l.consistency)
	}
	return strings.TrimSuffix(Path+"?"+values.Encode(), "?")
}
