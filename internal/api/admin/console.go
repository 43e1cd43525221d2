package admin

import (
	"bytes"
	"net/http"
	"time"

	"github.com/katakv/katakv/internal/api/console"
)

// consolePolicy allows the console's pages to use their own files and this port only. Scripts, styles or addresses in
// users' data have no effect.
const consolePolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

// consolePath is the path of the console. Requests for / are redirected there.
const consolePath = "/console/"

// consoleMark identifies the requests of the console's scripts: see sentByScript.
const consoleMark = "console"

// handleConsole serves the console's files, and redirects / to its page.
func handleConsole(mux *http.ServeMux) {
	mux.HandleFunc("/{$}", allowGet(func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, consolePath, http.StatusFound)
	}))
	for _, file := range console.Files() {
		path := consolePath + file.Name
		if file.Name == console.Page {
			path = consolePath + "{$}"
		}
		mux.HandleFunc(path, allowGet(func(w http.ResponseWriter, r *http.Request) {
			h := w.Header()
			h.Set("Content-Type", file.Type)
			h.Set("Content-Security-Policy", consolePolicy)
			h.Set("Referrer-Policy", "no-referrer")
			h.Set("Cache-Control", "no-cache") // a browser must check: after an upgrade the file may differ
			h.Set("ETag", file.Tag)
			http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(file.Data))
		}))
	}
}
