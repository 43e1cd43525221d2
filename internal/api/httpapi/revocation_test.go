package httpapi_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/api/auth"
	"github.com/katakv/katakv/internal/api/httpapi"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
)

// onRead is an empty reader that calls itself.
type onRead func()

func (f onRead) Read([]byte) (int, error) {
	f()
	return 0, io.EOF
}

var allRules = [][]byte{[]byte("~* +@all")}

func serveAsUser(t *testing.T, api *httpapi.API, m *placement.Map, method, target string, body io.Reader) (int, string) {
	m.Users = []placement.User{{Name: "app", Since: 1, Changed: 1, Rules: allRules}}
	w := httptest.NewRecorder()
	api.ServeHTTP(w, httptest.NewRequestWithContext(auth.WithUser(t.Context(), access.Compile(&m.Users[0])), method, target, body))
	return w.Code, w.Body.String()
}

func TestUserChangesDuringUpload(t *testing.T) {
	d := open(t, httpapi.Config{})
	m := d.node.topology.Map
	for _, tt := range []struct {
		user placement.User
		want int
	}{
		{placement.User{Name: "other"}, http.StatusUnauthorized},
		{placement.User{Name: "app", Since: 2, Changed: 2, Rules: allRules}, http.StatusUnauthorized},
		{placement.User{Name: "app", Since: 1, Changed: 2, Rules: [][]byte{[]byte("+@all")}}, http.StatusForbidden},
		{placement.User{Name: "app", Since: 1, Changed: 2, Rules: allRules}, http.StatusOK},
	} {
		for method, target := range map[string]string{"PUT": "/v1/kv/k", "POST": "/v1/kv"} {
			change := onRead(func() { m.Users = []placement.User{tt.user} })
			body := io.MultiReader(change, strings.NewReader(`{"do":[{"delete":{"key":"k"}}]}`))
			if got, text := serveAsUser(t, d.api, m, method, target, body); got != tt.want {
				t.Errorf("%s with %+v: got %d %s, want %d", method, tt.user, got, text, tt.want)
			}
		}
	}
}

func TestSelectIsRevokedDuringUpload(t *testing.T) {
	d := open(t, httpapi.Config{})
	m := d.node.topology.Map
	confined := placement.User{Name: "app", Since: 1, Changed: 2, Rules: [][]byte{[]byte("~* +@all -select")}}
	for target, want := range map[string]int{"/v1/kv/k": http.StatusOK, "/v1/kv/k?database=1": http.StatusForbidden} {
		body := io.MultiReader(onRead(func() { m.Users = []placement.User{confined} }), strings.NewReader("v"))
		if got, text := serveAsUser(t, d.api, m, "PUT", target, body); got != want {
			t.Errorf("%s: got %d %s, want %d", target, got, text, want)
		}
	}
}

func TestDisabledCommandStaysDeniedIfUserChanges(t *testing.T) {
	d := open(t, httpapi.Config{})
	m := d.node.topology.Map
	m.Users = []placement.User{{Name: "app", Since: 1, Changed: 1, Rules: allRules}}
	var renames access.Renames
	if err := renames.Add("del", ""); err != nil {
		t.Fatal(err)
	}
	ctx := auth.WithUser(t.Context(), renames.Restrict(access.Compile(&m.Users[0])))
	change := onRead(func() { m.Users = []placement.User{{Name: "app", Since: 1, Changed: 2, Rules: allRules}} })
	body := io.MultiReader(change, strings.NewReader(`{"do":[{"delete":{"key":"k"}}]}`))
	w := httptest.NewRecorder()
	d.api.ServeHTTP(w, httptest.NewRequestWithContext(ctx, "POST", "/v1/kv", body))
	if w.Code != http.StatusForbidden {
		t.Errorf("got %d %s, want %d", w.Code, w.Body, http.StatusForbidden)
	}
}

func TestUserIsDeletedDuringStream(t *testing.T) {
	d := openWithFeed(t)
	f := d.follow("follow=false")
	f.want()
	d.ask("PUT", "/v1/kv/{a}secret", "x") // in the last shard
	m := d.node.topology.Map
	d.node.before = func(*command.Operation) *command.Reply {
		m.Users = nil
		return nil
	}
	for _, target := range []string{"/v1/kv?order=stored", "/v1/changes?follow=false&after=" + f.position} {
		_, got := serveAsUser(t, d.api, m, "GET", target, http.NoBody)
		if strings.Contains(got, "secret") || !strings.Contains(got, "the user was") {
			t.Errorf("%s: got %s, want an error and no key", target, got)
		}
	}
}
