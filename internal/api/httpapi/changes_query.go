package httpapi

import (
	"net/url"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/session"
	"github.com/katakv/katakv/internal/store/command/cdc"
)

// newFeed builds a change feed from the parameters of GET /v1/changes, and checks that the user's permissions allow
// them. The feed resumes at the position in "after", or else starts with the next change.
func (x *exchange) newFeed() (*feed, *Problem) {
	f := &feed{exchange: x, held: x.api.newShare(), positionSent: clock.Monotonic()}
	// The reader's periodic check that its replicas are not stale is timed from now.
	f.Checked, f.Query.Database = f.positionSent, cdc.AllDatabases
	values, err := url.ParseQuery(x.r.URL.RawQuery)
	if err != nil {
		return nil, problemOf(katakv.Errorf(katakv.CodeInvalid, "the parameters are not percent-encoded: %v", err))
	}
	for name, given := range values {
		wrong := f.set(name, given[0])
		if len(given) > 1 {
			wrong = "give it once"
		}
		if wrong != "" {
			return nil, problemOf(katakv.Errorf(katakv.CodeInvalid, "parameter %.40q: %s", name, wrong))
		}
	}
	if (f.Query.Elements || f.Query.Dumps) && !x.user.MayRun("dump") {
		return nil, problemOf(katakv.Errorf(katakv.CodeNoPermission,
			"User %s has no permissions to run the 'dump' command", x.user.Name()))
	}
	x.consistency = katakv.Consistency{} // values must be as new as their changes
	after := values.Get("after")
	if after == "" {
		return f, f.retryBegin()
	}
	position, cluster, ok := session.ParsePosition(after)
	switch {
	case !ok:
		return nil, problemOf(katakv.Errorf(katakv.CodeInvalid, "after is not a valid position: "+
			"use one from a line of the feed"))
	case cluster != x.topology.Map.Cluster: // also after 'katakv recover'
		return nil, errOtherCluster
	}
	f.Position = position
	return f, nil
}

// set applies one query parameter of GET /v1/changes to the feed. It returns what is wrong with the parameter, or "".
// The filters belong to f.Query, and newFeed parses "after".
func (f *feed) set(name, value string) (wrong string) {
	known, wrong := f.Query.Set(name, value)
	switch {
	case known, name == "after":
	case name != "follow" && name != "elements" && name != "dumps" && name != "atomic":
		wrong = "unknown parameter: use after, prefix, database, type, values, elements, dumps, applied, " +
			"atomic or follow"
	case value != "true" && value != "false":
		wrong = "must be true or false"
	case name == "elements":
		f.Query.Elements = value == "true"
	case name == "atomic":
		f.atomic = value == "true"
	case name == "dumps":
		f.Query.Dumps = value == "true"
	default:
		f.OneShot = value == "false"
	}
	return wrong
}
