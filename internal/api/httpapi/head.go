package httpapi

import "net/http"

// headWriter lets the handler of a GET answer HEAD. Every write or flush of the body fails, so a handler that streams
// ends after its headers, as it does when its client has gone.
type headWriter struct{ http.ResponseWriter }

// Write implements [io.Writer].
func (headWriter) Write([]byte) (int, error) { return 0, http.ErrBodyNotAllowed }

// FlushError is called by [http.ResponseController].
func (headWriter) FlushError() error { return http.ErrBodyNotAllowed }
