package admin_test

import (
	"net/http"
	"strings"
	"testing"
)

// postLogin tries to sign in with the password "right".
func postLogin(t *testing.T, address, user string, headers map[string]string) *http.Response {
	t.Helper()
	body := strings.NewReader(`{"user":"` + user + `","password":"right"}`)
	r, err := http.NewRequestWithContext(t.Context(), "POST", "http://"+address+"/v1/session", body)
	if err != nil {
		t.Fatal(err)
	}
	for name, value := range headers {
		r.Header.Set(name, value)
	}
	r.Host = headers["Host"]
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	_ = response.Body.Close()
	return response
}

// signIn returns the cookie of a new session.
func signIn(t *testing.T, address, user string, headers map[string]string) *http.Cookie {
	t.Helper()
	r := postLogin(t, address, user, headers)
	if r.StatusCode != http.StatusOK || len(r.Cookies()) != 1 {
		t.Fatalf("sign in: got %s, %v", r.Status, r.Cookies())
	}
	return r.Cookies()[0]
}

func withCookie(c *http.Cookie) map[string]string {
	return map[string]string{"Cookie": c.Name + "=" + c.Value, "Host": "localhost"}
}

func TestSessionsEnd(t *testing.T) {
	backend := &fakeBackend{clusterMap: guarded(t)}
	address, local := serve(t, backend), map[string]string{"Host": "localhost"}
	want := func(what, address string, headers map[string]string, live bool) {
		t.Helper()
		if r, _ := send(t, "GET", "http://"+address+"/v1/node", headers); (r.StatusCode == http.StatusOK) != live {
			t.Errorf("%s: got %s", what, r.Status)
		}
	}
	left, kept := signIn(t, address, "admin", local), signIn(t, address, "admin", local)
	want("a new session", address, withCookie(left), true)
	if r, _ := send(t, "DELETE", "http://"+address+"/v1/session", withCookie(left)); r.StatusCode != http.StatusNoContent {
		t.Fatalf("sign out: got %s", r.Status)
	}
	want("after the sign-out", address, withCookie(left), false)
	token := left.Value[strings.Index(left.Value, "kata1."):]
	want("its token as a bearer token", address, map[string]string{"Authorization": "Bearer " + token}, false)
	want("after a restart", serve(t, backend), withCookie(left), false)
	want("another session of the user", address, withCookie(kept), true)

	reader := signIn(t, address, "reader", withCookie(kept))
	want("after a sign-in as another user", address, withCookie(kept), false)

	oldest, next := signIn(t, address, "admin", local), signIn(t, address, "admin", local)
	for range 255 {
		signIn(t, address, "admin", local)
	}
	want("the oldest of 257 sessions", address, withCookie(oldest), false)
	want("the next one", address, withCookie(next), true)
	want("the older session of another user", address, withCookie(reader), true)
}
