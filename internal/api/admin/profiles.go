package admin

import (
	"fmt"
	"net/http"
	"net/http/pprof"
	"strconv"

	"github.com/katakv/katakv"
)

// profilesPath is a page with links to all profiles. Each has a path below it, as `go tool pprof` expects.
const profilesPath = "/debug/pprof/"

// maxProfileSeconds bounds the time for which a request may make the node measure itself. A node that stops does not
// wait for it.
const maxProfileSeconds = 120

// handleProfiles serves profiles of the running process.
func handleProfiles(mux *http.ServeMux) {
	for name, serve := range map[string]http.HandlerFunc{
		"":        pprof.Index, // also serves the profiles by name: heap, allocs, goroutine, block, mutex, threadcreate
		"cmdline": pprof.Cmdline,
		"profile": pprof.Profile,
		"symbol":  pprof.Symbol,
		"trace":   pprof.Trace,
	} {
		mux.HandleFunc(profilesPath+name, allowGet(limitSeconds(serve)))
	}
}

// limitSeconds wraps a pprof handler so that it rejects a ?seconds= above maxProfileSeconds, which bounds how long one
// request can make the node profile itself. The condition is negated so that it also rejects NaN.
func limitSeconds(serve http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if text := r.FormValue("seconds"); text != "" {
			seconds, err := strconv.ParseFloat(text, 64) // a trace may take less than a second
			if err != nil || !(seconds >= 0 && seconds <= maxProfileSeconds) {
				writeCode(w, katakv.CodeInvalid, fmt.Sprintf("seconds must be a number up to %d", maxProfileSeconds))
				return
			}
		}
		serve(w, r)
	}
}
