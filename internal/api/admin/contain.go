package admin

import (
	"errors"
	"net/http"

	"github.com/katakv/katakv/internal/base/panics"
)

// reportingPanics returns a handler that logs and counts a panic of next. net/http then closes the connection.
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
