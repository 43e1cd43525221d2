package admin

import (
	_ "embed"
	"net/http"
	"strconv"
)

// openapi describes the routes of this port. It is written by hand, and tests compare it with the routes. Only the
// steps that change settings are generated, by `go test ./cmd/katakv -run TestSettings -rewrite`.
//
//go:embed openapi.json
var openapi []byte

func serveOpenAPI(w http.ResponseWriter, _ *http.Request) {
	h := w.Header()
	h.Set("Content-Type", "application/json")
	h.Set("Content-Length", strconv.Itoa(len(openapi)))
	h.Set("Cache-Control", "no-cache")
	_, _ = w.Write(openapi) // an error means that the client has gone
}
