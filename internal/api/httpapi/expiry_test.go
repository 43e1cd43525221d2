package httpapi_test

import (
	"testing"

	"github.com/katakv/katakv/internal/api/httpapi"
)

// The clock of the fake's shards stands still, in 1970.
func TestExpiry(t *testing.T) {
	d := open(t, httpapi.Config{})
	for _, tt := range []struct {
		query, expires string
	}{
		{"ttl=30s", "1970-01-01T00:00:30.000Z"},
		{"ttl=keep", "1970-01-01T00:00:30.000Z"},
		{"ttl=1h0.5s", "1970-01-01T01:00:00.500Z"},
		{"ttl=1ns", "1970-01-01T00:00:00.001Z"},
		{"", ""},
		{"ttl=keep", ""},
		{"expires=2030-01-31T12:00:00.25Z", "2030-01-31T12:00:00.250Z"},
		{"expires=2030-01-31T12:00:00%2B02:00", "2030-01-31T10:00:00.000Z"},
	} {
		d.ask("PUT", "/v1/kv/k?"+tt.query, "v").want(t, tt.query, 200, "revision")
		for _, method := range []string{"GET", "HEAD"} {
			if a := d.ask(method, "/v1/kv/k", ""); a.status != 200 || a.header.Get("Kata-Expires") != tt.expires {
				t.Errorf("%s after %s: got %d, expires %q, want %q", method, tt.query, a.status, a.header.Get("Kata-Expires"), tt.expires)
			}
		}
	}
	for _, query := range []string{
		"ttl=30", "ttl=0s", "ttl=-1s", "ttl=", "ttl=1s&ttl=2s", "ttl=1s&expires=2030-01-31T12:00:00Z", "expires=tomorrow", "expires=1960-01-31T12:00:00Z", "expires=",
	} {
		d.ask("PUT", "/v1/kv/k?"+query, "w").want(t, query, 400, "")
	}
	if a := d.ask("PUT", "/v1/kv/gone?expires=1970-01-01T00:00:00.001Z", "v"); a.status != 200 || a.header.Get("ETag") == "" {
		t.Errorf("got %+v", a)
	}
	d.ask("GET", "/v1/kv/k?ttl=30s", "").want(t, "GET with a ttl", 400, "accepts only consistency, database")
	d.ask("GET", "/v1/kv/k", "").want(t, "GET in the end", 200, "v")
}

func TestRetriesLetNothingLiveLonger(t *testing.T) {
	d := open(t, httpapi.Config{})
	first := d.ask("PUT", "/v1/kv/k?ttl=30s", "v", "Idempotency-Key", "one")
	again := d.ask("PUT", "/v1/kv/k?ttl=30s", "v", "Idempotency-Key", "one")
	if first.status != 200 || again.status != 200 || first.body != again.body {
		t.Errorf("got %+v, then %+v", first, again)
	}
	d.ask("PUT", "/v1/kv/k?ttl=31s", "v", "Idempotency-Key", "one").want(t, "another ttl", 422, "reused")
}

func TestDatabases(t *testing.T) {
	d := open(t, httpapi.Config{})
	d.ask("PUT", "/v1/kv/k", "zero").want(t, "PUT", 200, "")
	d.ask("PUT", "/v1/kv/k?database=3", "three").want(t, "PUT", 200, "")
	for query, want := range map[string]string{"": "zero", "?database=0": "zero", "?database=3": "three"} {
		d.ask("GET", "/v1/kv/k"+query, "").want(t, query, 200, want)
	}
	d.ask("GET", "/v1/kv/k?database=4", "").want(t, "another database", 404, "")
	d.ask("DELETE", "/v1/kv/k?database=3", "").want(t, "DELETE", 204, "")
	d.ask("GET", "/v1/kv/k", "").want(t, "GET of the other one", 200, "zero")
	for _, query := range []string{"database=16", "database=-1", "database=", "database=x", "database=1&database=1"} {
		d.ask("GET", "/v1/kv/k?"+query, "").want(t, query, 400, "one number from 0 to 15")
	}
}
