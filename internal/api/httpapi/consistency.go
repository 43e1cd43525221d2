package httpapi

import (
	"net/http"
	"net/url"
	"strings"

	"github.com/katakv/katakv"
)

// paramConsistency is the parameter with the same meaning as headerConsistency, for clients that cannot set headers.
const paramConsistency = "consistency"

// consistencyOf returns the consistency that a request asks for in its header or parameter, or else usual, the
// cluster's default. It refuses a level that it does not understand: ignoring one could return older data than the
// client accepts.
func consistencyOf(r *http.Request, usual katakv.Consistency) (katakv.Consistency, *katakv.Error) {
	values, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return usual, katakv.Errorf(katakv.CodeInvalid, "the parameters are not percent-encoded: %v", err)
	}
	given := append(r.Header.Values(headerConsistency), values[paramConsistency]...)
	switch len(given) {
	case 0:
		return usual, nil
	case 1:
	default:
		return usual, katakv.Errorf(katakv.CodeInvalid, "the level is given %d times: send one %s, or one parameter %q",
			len(given), headerConsistency, paramConsistency)
	}
	level, err := katakv.ParseConsistency(strings.ToValidUTF8(given[0], "?"))
	if err != nil {
		return usual, katakv.Errorf(katakv.CodeInvalid, "%s: %.300v", headerConsistency, err)
	}
	return level, nil
}
