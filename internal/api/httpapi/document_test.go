package httpapi_test

import (
	"bytes"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/api/auth"
	"github.com/katakv/katakv/internal/api/httpapi"
)

// TestDocuments checks the document, its revision and its TTL after each request.
func TestDocuments(t *testing.T) {
	d, about := open(t, httpapi.Config{}), describedIn(t, "../admin/openapi.json")
	const url, first = "/v1/json/a//b", `{"z":9223372036854775807,"1":["é"]}`
	large := `{"n":1,"a":[0` + strings.Repeat(",1234", 20000) + "]}"
	before := d.ask("GET", url, "")
	for _, step := range []struct {
		request, header, body string
		status                int
		document              string // after a successful request
		expires               bool
	}{
		{request: "PUT path=$.a", body: "1", status: 404},
		{request: "PATCH ", header: "If-Match *", body: "{}", status: 412},
		{request: "DELETE ", status: 404},
		{"PUT ttl=1h", "If-None-Match *", " " + first, 200, first, true},
		{request: "PUT ", header: "If-None-Match *", body: "1", status: 412},
		{request: "PUT ", header: `If-Match "1-0"`, body: "1", status: 412},
		{request: "PUT ttl=5h", body: "{", status: 400},
		{request: "PUT ", body: "", status: 400},
		{request: "PUT ", body: strings.Repeat("1", maxValueBytes+1), status: 413},
		{request: "PUT path=$[", body: "1", status: 400},
		{request: "PUT path=$.no.such&ttl=5h", header: "If-Match CURRENT", body: "1", status: 404},
		{request: "PATCH ", header: "Content-Type application/json-patch+json", body: "[]", status: 501},
		{request: "DELETE path=", status: 400},
		{request: "DELETE path=$.none", status: 404},
		{request: "DELETE path=$.z", header: `If-Match "1-0"`, status: 412},
		{"PUT path=$.z", "If-Match CURRENT", "{}", 200, `{"z":{},"1":["é"]}`, true},
		{"PATCH ", "", `{"1":null,"y":2}`, 200, `{"z":{},"y":2}`, true},
		{"PATCH path=$.z", "If-Match *", `{"x":3}`, 200, `{"z":{"x":3},"y":2}`, true},
		{"DELETE path=$..x", "If-Match CURRENT", "", 204, `{"z":{},"y":2}`, true},
		{"PUT ttl=keep", "", "null", 200, "null", true},
		{"PUT ", "", large, 200, large, false},
		{"PATCH ttl=1h", "Idempotency-Key large", `{"n":2}`, 200, strings.Replace(large, "1", "2", 1), true},
		{"DELETE path=$", "", "", 204, "", false},
		{"PATCH ", "", `{"a":1}`, 200, `{"a":1}`, false},
		{"DELETE ", "", "", 204, "", false},
	} {
		method, query, _ := strings.Cut(step.request, " ")
		a := d.ask(method, url+"?"+query, step.body, strings.Fields(strings.Replace(step.header, "CURRENT", before.header.Get("ETag"), 1))...)
		a.want(t, step.request, step.status, "")
		about.headers("/v1/json/{key}", method, step.status) // fails for a status that is not described
		after := d.ask("GET", url, "")
		if step.status >= 400 {
			after.wantHeaders(t, step.request, "ETag", before.header.Get("ETag"), "Kata-Expires", before.header.Get("Kata-Expires"))
			continue
		}
		after.wantHeaders(t, step.request, "ETag", a.header.Get("ETag"), "Content-Type", "application/json")
		if after.status == 404 {
			after.body = ""
		}
		if before = after; after.body != step.document || (after.header.Get("Kata-Expires") != "") != step.expires {
			t.Errorf("%s: got %.100s, %v", step.request, after.body, after.header)
		}
	}

	tag := d.ask("PUT", url+"?ttl=1h", first, "Idempotency-Key", "k").header.Get("ETag")
	d.ask("PUT", url+"?ttl=1h", first, "Idempotency-Key", "k").wantHeaders(t, "a retry", "ETag", tag)
	d.ask("GET", url, "", "If-None-Match", tag).want(t, "cached", 304, "")
	d.ask("GET", url+"?path=$.z", "").want(t, "a path", 200, "[9223372036854775807]")
	d.ask("GET", url+"?database=1", "").want(t, "another database", 404, "")
	if got := d.ask("HEAD", url, "", "Kata-Journey", "1").own(); !slices.Equal(got, about.headers("/v1/json/{key}", "HEAD", 200)) {
		t.Errorf("the headers %q are not those that are described", got)
	}
	d.ask("GET", "/v1/kv/a//b", "").want(t, "as a string", 409, "/v1/json")
	d.ask("GET", "/v1/kv", "").want(t, "listed", 200, `"type":"ReJSON-RL","elements":36,"document":{`)
	d.ask("PUT", "/v1/kv/string", "1")
	for _, method := range []string{"GET", "PUT", "PATCH", "DELETE"} {
		d.ask(method, "/v1/json/string", "1").want(t, method+" of a string", 409, "wrong-type")
	}
}

func TestDocumentsNeedPermission(t *testing.T) {
	d := open(t, httpapi.Config{})
	for method, name := range map[string]string{"GET": "json.get", "PUT": "json.set", "PATCH": "json.merge", "DELETE": "json.del"} {
		for rules, allowed := range map[string]bool{"~k +" + name: true, "~* +@all -" + name: false, "~other +@all": false, "%R~k +@all": method == "GET"} {
			u, err := access.New("u").With(bytes.Fields([]byte(rules)))
			if err != nil {
				t.Fatal(err)
			}
			w := httptest.NewRecorder()
			d.api.ServeHTTP(w, httptest.NewRequestWithContext(auth.WithUser(t.Context(), u), method, "/v1/json/k", strings.NewReader("1")))
			if (w.Code != 403) != allowed {
				t.Errorf("%s with %s: got %d", method, rules, w.Code)
			}
		}
	}
}
