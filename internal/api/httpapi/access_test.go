package httpapi_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/api/auth"
	"github.com/katakv/katakv/internal/api/httpapi"
	"github.com/katakv/katakv/internal/placement"
)

// TestUsersSeeTheirKeys lists and uses keys as somebody who may use some.
func TestUsersSeeTheirKeys(t *testing.T) {
	d := open(t, httpapi.Config{})
	for _, key := range []string{"app:1", "app:2", "app:3", "secret:1", "secret:2", "shared"} {
		d.ask("PUT", "/v1/kv/"+key, "x")
	}
	u, err := access.New("app").With([][]byte{[]byte("~app:*"), []byte("%R~shared"), []byte("+get"), []byte("+set"), []byte("+scan"), []byte("+hscan"), []byte("+lrange"), []byte("+eval")})
	if err != nil {
		t.Fatal(err)
	}
	d.run(`["HSET","app:h","f","v"]`)
	d.run(`["SADD","app:s","m"]`)
	d.run(`["HSET","secret:h","f","v"]`)
	ask := func(method, target, body string) (int, string) {
		r := httptest.NewRequestWithContext(auth.WithUser(t.Context(), u), method, target, strings.NewReader(body))
		w := httptest.NewRecorder()
		d.api.ServeHTTP(w, r)
		return w.Code, w.Body.String()
	}
	found := 0
	for target := "/v1/kv?limit=1"; target != ""; {
		status, body := ask("GET", target, "")
		if status != http.StatusOK || strings.Contains(body, "secret") {
			t.Fatalf("%s: got %d, %s", target, status, body)
		}
		l := parseListing(t, body)
		found += len(l.order)
		target = l.last.Next
	}
	if found != 6 {
		t.Errorf("%d keys, want 6", found)
	}
	// What a script may do is judged where it runs.
	script := `{"do":[{"run":["EVAL","return redis.call('hset',KEYS[1],'f','v')",1,"app:h"]}]}`
	if status, body := ask("POST", "/v1/kv", script); status/100 != 4 || !strings.Contains(body, "ACL failure in script") {
		t.Errorf("a script does what its user may not: %d %s", status, body)
	}
	for _, tt := range []struct {
		method, target, body string
		status               int
	}{
		{"GET", "/v1/kv/app:1", "", 200},
		{"GET", "/v1/kv/shared", "", 200},
		{"PUT", "/v1/kv/shared", "y", 403},
		{"PUT", "/v1/kv/app:9", "y", 200},
		{"DELETE", "/v1/kv/app:1", "", 403},
		{"POST", "/v1/kv", `{"do":[{"get":{"key":"app:1"}}]}`, 200},
		{"POST", "/v1/kv", `{"do":[{"get":{"key":"secret:1"}}]}`, 403},
		{"POST", "/v1/kv", `{"do":[{"delete":{"key":"app:1"}}]}`, 403},
		{"GET", "/v1/kv/app:h?items=1", "", 200},
		{"GET", "/v1/kv/app:s?items=1", "", 403}, // without SSCAN
		{"GET", "/v1/kv/secret:h?items=1", "", 403},
		{"POST", "/v1/kv", `{"do":[{"run":["LRANGE","app:l",0,-1]}]}`, 200},
		{"POST", "/v1/kv", `{"do":[{"run":["LRANGE","secret:l",0,-1]}]}`, 403},
		{"POST", "/v1/kv", `{"do":[{"run":["HSET","app:h","f","v"]}]}`, 403},
		{"POST", "/v1/kv", `{"if":[{"key":"secret:1","absent":true}]}`, 403},
		{"POST", "/v1/kv", `{"if":[{"key":"shared","value":"x"}]}`, 200},
		{"POST", "/v1/kv", `{"if":[{"key":"secret:1","value":"x"}]}`, 403},
	} {
		if status, body := ask(tt.method, tt.target, tt.body); status != tt.status {
			t.Errorf("%s %s %s: got %d, want %d: %s", tt.method, tt.target, tt.body, status, tt.status, body)
		}
	}
}

// TestFeedsOfUsers tells of the keys that the user may read, until the user is changed.
func TestFeedsOfUsers(t *testing.T) {
	d := openWithFeed(t)
	f := d.follow("")
	f.want()
	for _, key := range []string{"app:1", "secret:1"} {
		d.ask("PUT", "/v1/kv/"+key, "x")
	}
	d.run(`["HSET","app:h","f","v"]`)
	ask := func(want int, rules ...string) string {
		t.Helper()
		var modifiers [][]byte
		for _, rule := range rules {
			modifiers = append(modifiers, []byte(rule))
		}
		u, err := access.New("app").With(modifiers)
		if err != nil {
			t.Fatal(err)
		}
		r := httptest.NewRequestWithContext(auth.WithUser(t.Context(), u), "GET", "/v1/changes?follow=false&values=true&after="+f.position, http.NoBody)
		w := httptest.NewRecorder()
		if d.api.ServeHTTP(w, r); w.Code != want {
			t.Errorf("%q: got %d %s, want %d", rules, w.Code, w.Body, want)
		}
		return w.Body.String()
	}
	ask(http.StatusForbidden, "~*", "+get")
	told := ask(http.StatusOK, "~app:*", "+get", "+scan")
	if !strings.Contains(told, "app:1") || !strings.Contains(told, "app:h") || strings.Contains(told, "secret") || strings.Contains(told, "items") {
		t.Errorf("the user is told %s", told)
	}
	if told := ask(http.StatusOK, "~app:*", "+get", "+scan", "+hscan"); !strings.Contains(told, `"items":[{"field":"f","value":"v"}]`) {
		t.Errorf("a user who may read hashes is told %s", told)
	}
	d.node.topology.Map.Users = []placement.User{{Name: "app", Changed: 9}}
	ask(http.StatusUnauthorized, "~app:*", "+get", "+scan")
}
