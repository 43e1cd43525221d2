package admin

import (
	"errors"
	"net/http"

	"github.com/katakv/katakv/internal/base/panics"
)

// reportingPanics returns middleware that logs and counts a panic in an HTTP handler. It then panics with
// http.ErrAbortHandler, for which net/http closes the connection without logging again. A handler's own ErrAbortHandler
// is deliberate, and is not reported.
func reportingPanics(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer func() {
			cause := recover()
			if cause == nil {
				return
			}
			if err, _ := cause.(error); !errors.Is(err, http.ErrAbortHandler) {
				panics.Report("HTTP request", cause)
			}
			panic(http.ErrAbortHandler)
		}()
		next.ServeHTTP(w, r)
	})
}
