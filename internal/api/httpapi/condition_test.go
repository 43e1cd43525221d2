package httpapi_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/api/httpapi"
	"github.com/katakv/katakv/internal/store/command"
)

// TestPreconditionsOfWrites follows RFC 9110, section 13.2.2. NOW is the key's revision, and OLD an earlier one.
func TestPreconditionsOfWrites(t *testing.T) {
	d := open(t, httpapi.Config{})
	for i, tt := range []struct {
		match, noneMatch string // lines are separated by |
		present, absent  bool   // whether the conditions hold for such a key
	}{
		{match: `NOW`, present: true},
		{match: `W/NOW`},
		{match: `"foreign"`},
		{match: `OLD, NOW`, present: true},
		{match: `OLD|NOW`, present: true},
		{match: `W/NOW,, "a,b" ,NOW`, present: true},
		{match: `OLD, W/NOW, "0-0"`},
		{noneMatch: `*`, absent: true},
		{noneMatch: `NOW`, absent: true},
		{noneMatch: `OLD, W/NOW`, absent: true},
		{noneMatch: `OLD`, present: true, absent: true},
		{match: `*`, noneMatch: `OLD`, present: true},
		{match: `NOW`, noneMatch: `W/NOW`},
		{match: `*`, noneMatch: `*`},
	} {
		for _, request := range []string{"PUT kv", "DELETE kv", "PUT json", "PATCH json", "DELETE json"} {
			for _, exists := range []bool{true, false} {
				method, base, _ := strings.Cut(request, " ")
				url := fmt.Sprintf("/v1/%s/%s-%s-%d-%v", base, base, method, i, exists)
				old, now := d.ask("PUT", url, "0").header.Get("ETag"), d.ask("PUT", url, "1").header.Get("ETag")
				holds := tt.present
				if !exists {
					d.ask("DELETE", url, "")
					holds = tt.absent
				}
				var headers []string
				for name, lines := range map[string]string{"If-Match": tt.match, "If-None-Match": tt.noneMatch} {
					lines = strings.NewReplacer("OLD", old, "NOW", now).Replace(lines)
					for line := range strings.FieldsFuncSeq(lines, func(c rune) bool { return c == '|' }) {
						headers = append(headers, name, line)
					}
				}
				before := d.ask("GET", url, "")
				status, after := 200, "2"
				switch {
				case !holds:
					status, after = 412, before.body
				case method == "DELETE" && exists:
					status, after = 204, "not-found"
				case method == "DELETE":
					status, after = 404, "not-found"
				}
				what := fmt.Sprintf("%s %q, key exists: %v", request, headers, exists)
				d.ask(method, url, "2", headers...).want(t, what, status, "")
				if got := d.ask("GET", url, ""); !strings.Contains(got.body, after) {
					t.Errorf("%s: afterwards the key is %q, want %q", what, got.body, after)
				}
			}
		}
	}
}

// A write with a list of revisions may take several rounds. It is applied once, and never after the key has left the list.
func TestListOfRevisionsIsAtomicAndIdempotent(t *testing.T) {
	d := open(t, httpapi.Config{})
	list := `"1-0", ` + d.ask("PUT", "/v1/kv/k", "0").header.Get("ETag")
	first := d.ask("PUT", "/v1/kv/k", "1", "If-Match", list, "Idempotency-Key", "id")
	first.want(t, "the first attempt", 200, "revision")
	list2 := `"1-0", ` + d.ask("PUT", "/v1/kv/k", "2").header.Get("ETag")
	d.ask("PUT", "/v1/kv/k", "1", "If-Match", list, "Idempotency-Key", "id").want(t, "a retry", 200, first.body)
	d.ask("GET", "/v1/kv/k", "").want(t, "after the retry", 200, "2")

	rounds := 0
	d.node.before = func(*command.Operation) *command.Reply {
		rounds++
		if rounds == 2 {
			other := command.New("set", []byte("k"), []byte("other"))
			d.node.store.Execute(&other)
		}
		return nil
	}
	d.ask("PUT", "/v1/kv/k", "3", "If-Match", list2).want(t, "another write between the rounds", 412, "")
	d.ask("GET", "/v1/kv/k", "").want(t, "after the failure", 200, "other")
}

// A proxy that compresses a response puts W/ before its ETag, and leaves other headers alone.
func TestCompareAndSetBehindAProxy(t *testing.T) {
	d := open(t, httpapi.Config{})
	d.ask("PUT", "/v1/json/k", "1")
	read := d.ask("GET", "/v1/json/k", "")
	weak, revision := "W/"+read.header.Get("ETag"), read.header.Get("Kata-Revision")
	d.ask("GET", "/v1/json/k", "", "If-None-Match", weak).want(t, "revalidation", 304, "")
	d.ask("PUT", "/v1/json/k", "2", "If-Match", weak).want(t, "the weak tag", 412, "Kata-Revision")
	d.ask("PUT", "/v1/json/k", "2", "If-Match", `"`+revision+`"`, "If-Unmodified-Since", "Sat, 29 Oct 1994 19:43:31 GMT").
		want(t, "the revision", 200, "revision")
}

func TestPreconditionsOfItems(t *testing.T) {
	d := open(t, httpapi.Config{})
	const url = "/v1/kv/k?items=1"
	d.run(`["RPUSH","k","a"]`)
	tag := d.ask("GET", url, "").header.Get("ETag")
	d.ask("GET", url, "", "If-Match", tag).want(t, "If-Match", 200, `"a"`)
	d.ask("GET", url, "", "If-None-Match", "W/"+tag).want(t, "If-None-Match", 304, "")
	d.run(`["RPUSH","k","b"]`)
	d.ask("GET", url, "", "If-Match", tag).want(t, "If-Match after a write", 412, "")
	d.ask("GET", url, "", "If-None-Match", tag).want(t, "If-None-Match after a write", 200, `"a"`)
}

func TestContentEncodings(t *testing.T) {
	d := open(t, httpapi.Config{})
	const body = `{"do":[{"get":{"key":"k"}}]}`
	for _, request := range []string{"PUT /v1/kv/k", "PUT /v1/json/d", "PATCH /v1/json/d", "POST /v1/kv"} {
		method, url, _ := strings.Cut(request, " ")
		for _, coding := range []string{"identity", "Identity, identity", ""} {
			d.ask(method, url, body, "Content-Encoding", coding).want(t, request+" "+coding, 200, "")
		}
		a := d.ask(method, url, body, "Content-Encoding", "identity", "Content-Encoding", "gzip")
		a.want(t, request+" gzip", 415, "unsupported")
		a.wantHeaders(t, request+" gzip", "Accept-Encoding", "identity")
	}
}

// HEAD has the status and type of GET. It must not follow a stream: the connection is needed for the next request.
func TestHeadWorksWhereverGetDoes(t *testing.T) {
	d := openWithFeed(t)
	d.transport.MaxConnsPerHost = 1
	d.fill(100)
	for _, url := range []string{"/v1/kv", "/v1/kv?limit=1", "/v1/kv?limit=x", "/v1/changes?follow=false"} {
		get, head := d.ask("GET", url, ""), d.ask("HEAD", url, "")
		if head.status != get.status || head.header.Get("Content-Type") != get.header.Get("Content-Type") {
			t.Errorf("%s: HEAD gets %d %v, GET %d %v", url, head.status, head.header, get.status, get.header)
		}
	}
	d.ask("HEAD", "/v1/changes", "").want(t, "an endless feed", 200, "")
	for _, route := range httpapi.Routes() {
		path, isGet := strings.CutPrefix(route, "GET ")
		if !isGet {
			continue
		}
		allowed := d.ask("OPTIONS", strings.Replace(path, "{key}", "k", 1), "").header.Get("Allow")
		if !strings.Contains(allowed, http.MethodHead) {
			t.Errorf("%s allows %s", path, allowed)
		}
	}
}

// No command on the state of a connection reaches a shard through run.
func TestRunRefusesCommandsOfConnections(t *testing.T) {
	d := open(t, httpapi.Config{})
	for _, line := range []string{
		"MULTI", "WATCH k", "SELECT 1", "SUBSCRIBE c", "SSUBSCRIBE c", "MONITOR", "CLIENT REPLY OFF", "KATA CROSSSLOT ON",
		"KATA WATCH k ABSENT", "KATA ONCE id WATCH k",
	} {
		body := `{"do":[{"run":["` + strings.ReplaceAll(line, " ", `","`) + `"]}]}`
		d.ask("POST", "/v1/kv", body).want(t, line, 400, "run takes a command on keys")
	}
}
