package httpapi

import (
	"net/http"
	"strings"

	"github.com/katakv/katakv"
)

// errOldKeyCopy ends the feed of an old key copy at a JSON document. A standby below feature level 11 would skip the
// document and report that it is up to date, but it does report an error of the feed.
var errOldKeyCopy = katakv.Errorf(katakv.CodeUnsupported, "the cluster has written a JSON document, which "+
	"katakv 0.4.0 and earlier cannot copy: upgrade the standby or 'katakv export'; in other programs, set a User-Agent")

// isOldKeyCopy reports whether a request comes from a standby or export of a release without JSON. Those do not
// identify themselves, but always send this query with Go's default User-Agent.
func isOldKeyCopy(r *http.Request) bool {
	return strings.HasPrefix(r.UserAgent(), "Go-http-client/") &&
		strings.HasSuffix(r.URL.RawQuery, "&dumps=true&elements=true&follow=false")
}
