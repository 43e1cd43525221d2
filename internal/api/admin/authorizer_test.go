package admin_test

import (
	"crypto/tls"
	"encoding/base64"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/api/admin"
	"github.com/katakv/katakv/internal/placement"
)

// longPassword may stand alone.
const longPassword = "0123456789abcdef0123456789abcdef"

// guarded is a map with users; the default one may see metrics without a password.
func guarded(t *testing.T) *placement.Map {
	t.Helper()
	m := testMap(t)
	m.FeatureLevel = katakv.MaxFeatureLevel
	for i := range m.Nodes {
		m.Nodes[i].FeatureLevel = katakv.MaxFeatureLevel
	}
	step := placement.ChangeUsers{TokenKey: []byte(longPassword)}
	for name, rules := range map[string]string{
		"default": "on nopass -@all",
		"admin":   "on >right allkeys +@all",
		"watcher": "on >" + longPassword + " +info",
		"app":     "on >secret ~app:* +@read +@write",
		"keeper":  "on >right allkeys +save",
		"reader":  "on >right allkeys +@read +@connection +info",
		"part":    "on >right ~app:* +@all",
		"off":     "off >right allkeys +@all",
	} {
		u, err := access.New(name).With(fields(rules))
		if err != nil {
			t.Fatal(err)
		}
		step.Users = append(step.Users, placement.UserChange{Name: name, User: u.Record()})
	}
	next, err := m.Apply(placement.Change{ChangeUsers: &step})
	if err != nil {
		t.Fatal(err)
	}
	return next
}

func fields(text string) (words [][]byte) {
	for word := range strings.FieldsSeq(text) {
		words = append(words, []byte(word))
	}
	return words
}

func basic(user, password string) string {
	return "Basic " + base64.StdEncoding.EncodeToString([]byte(user+":"+password))
}

func TestWhoMayDoWhat(t *testing.T) {
	address := "http://" + serve(t, &fakeBackend{clusterMap: guarded(t)})
	for _, tt := range []struct {
		method, path, authorization string
		status                      int
	}{
		{"GET", "/healthz", "", 200},
		{"GET", "/readyz", "Basic nonsense", 200},
		{"GET", "/openapi.json", "", 200},
		{"GET", "/console/", "", 200},
		{"GET", "/v1/node", "", 403}, // the default user, who needs no password, may not
		{"GET", "/v1/node", basic("admin", "right"), 200},
		{"GET", "/v1/node", basic("admin", "wrong"), 401},
		{"GET", "/v1/node", basic("off", "right"), 401},
		{"GET", "/v1/node", basic("nobody", "right"), 401},
		{"GET", "/v1/node", "Basic nonsense", 401},
		{"GET", "/v1/node", "Bearer " + longPassword, 200},
		{"GET", "/v1/node", "Bearer right", 401}, // too short to stand alone
		{"GET", "/v1/node", "Bearer kata1.YWRtaW4.9999999999.AAAA", 401},
		{"GET", "/metrics", basic("watcher", longPassword), 200},
		{"GET", "/metrics", basic("app", "secret"), 403},
		{"GET", "/v1/checksums", basic("watcher", longPassword), 403},
		{"GET", "/debug/pprof/heap", basic("watcher", longPassword), 403},
		{"GET", "/debug/pprof/heap", basic("admin", "right"), 200},
		{"POST", "/v1/cluster/apply", basic("watcher", longPassword), 403},
		{"POST", "/v1/cluster/apply", basic("admin", "right"), 400}, // allowed, and empty
		{"GET", "/v1/backup?shards=1", basic("keeper", "right"), 200},
		{"GET", "/v1/backup?shards=1", basic("part", "right"), 403}, // there are keys that he may not read
		{"GET", "/v1/backup?shards=1", basic("reader", "right"), 403},
		{"POST", "/v1/snapshot", basic("keeper", "right"), 200},
		{"POST", "/v1/snapshot", basic("reader", "right"), 200},
		{"POST", "/v1/snapshot", basic("part", "right"), 403},
		{"POST", "/v1/snapshot", basic("watcher", longPassword), 403},
		{"GET", "/v1/snapshot/shards?id=7&shards=1", basic("keeper", "right"), 200},
		{"GET", "/v1/snapshot/shards?id=7&shards=1", basic("reader", "right"), 200},
		{"GET", "/v1/snapshot/shards?shards=1", basic("reader", "right"), 400},
		{"GET", "/v1/snapshot/shards?id=7&shards=1", basic("app", "secret"), 403},
		{"POST", "/v1/restore", basic("part", "right"), 403},
		{"GET", "/v1//node", basic("watcher", longPassword), 403},
		{"GET", "/v1/kv/app:1", "", 403},
		{"GET", "/v1/kv/app:1", basic("app", "secret"), 503}, // allowed, and no data
		{"GET", "/v1/kv/other", basic("app", "secret"), 403},
		{"PUT", "/v1/kv/other", basic("app", "secret"), 403},
		{"DELETE", "/v1/kv/other", basic("app", "secret"), 403},
		{"GET", "/v1/kv", basic("watcher", longPassword), 403},
		{"GET", "/v1/locate?key=other", basic("app", "secret"), 403},
	} {
		r, body := send(t, tt.method, address+tt.path, map[string]string{"Authorization": tt.authorization})
		if r.StatusCode != tt.status {
			t.Errorf("%s %s with %q: got %s, want %d: %s", tt.method, tt.path, tt.authorization, r.Status, tt.status, body)
		}
		if asked := strings.Join(r.Header.Values("WWW-Authenticate"), ", "); strings.Contains(asked, "Basic") != (tt.status == 401) {
			t.Errorf("%s %s: WWW-Authenticate is %q", tt.method, tt.path, asked)
		}
	}
}

// TestNewRoutesAreClosed makes sure that no route is open to who may do nothing, unless it is meant to be.
func TestNewRoutesAreClosed(t *testing.T) {
	address := "http://" + serve(t, &fakeBackend{clusterMap: guarded(t)})
	for _, route := range admin.Routes() {
		method, path, _ := strings.Cut(route, " ")
		open := map[string]bool{"/healthz": true, "/readyz": true, "/openapi.json": true, "/v1/session": true}[path]
		if r, _ := send(t, method, address+path, nil); (r.StatusCode == http.StatusForbidden) == open {
			t.Errorf("%s: got %s", route, r.Status)
		}
	}
}

// securedListener accepts connections that say they speak TLS, as those of package tlsconfig do.
type securedListener struct{ net.Listener }

type securedConn struct{ net.Conn }

func (l securedListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	return securedConn{conn}, err
}

func (c securedConn) Detected() net.Conn { return encryptedConn(c) }

type encryptedConn struct{ net.Conn }

func (encryptedConn) ConnectionState() tls.ConnectionState { return tls.ConnectionState{} }

// TestLoginsStaySecret has browsers keep a login of a port with TLS to such ports.
func TestLoginsStaySecret(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	backend := &fakeBackend{clusterMap: guarded(t)}
	s := admin.New(admin.Config{Listener: securedListener{l}, Backend: backend, KV: kvOf(backend), Logger: slog.New(slog.DiscardHandler)})
	s.Start()
	t.Cleanup(s.Stop)
	for address, want := range map[string]bool{l.Addr().String(): true, serve(t, backend): false} {
		r, err := http.Post("http://"+address+"/v1/session", "application/json", strings.NewReader(`{"user":"admin","password":"right"}`))
		if err != nil {
			t.Fatal(err)
		}
		_ = r.Body.Close()
		if cookies := r.Cookies(); len(cookies) != 1 || cookies[0].Secure != want {
			t.Errorf("with TLS %v: got %v", want, cookies)
		}
	}
}

func TestBrowserSignsIn(t *testing.T) {
	backend := &fakeBackend{clusterMap: guarded(t)}
	address := "http://" + serve(t, backend)
	post := func(body string) *http.Response {
		r, err := http.NewRequestWithContext(t.Context(), "POST", address+"/v1/session", strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("Sec-Fetch-Dest", "empty")
		response, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		_ = response.Body.Close()
		return response
	}
	if r := post(`{"user":"admin","password":"wrong"}`); r.StatusCode != 401 || strings.Contains(r.Header.Get("WWW-Authenticate"), "Basic") {
		t.Errorf("got %s, %v", r.Status, r.Header)
	}
	r := post(`{"user":"admin","password":"right"}`)
	if r.StatusCode != 200 || len(r.Cookies()) != 1 {
		t.Fatalf("got %s, %v", r.Status, r.Cookies())
	}
	cookie := r.Cookies()[0]
	if !cookie.HttpOnly || cookie.SameSite != http.SameSiteStrictMode || strings.Contains(cookie.Value, "right") {
		t.Errorf("got %v", cookie)
	}
	signed := map[string]string{"Cookie": cookie.Name + "=" + cookie.Value}
	if r, body := send(t, "GET", address+"/v1/session", signed); r.StatusCode != 200 || !strings.Contains(body, `"admin"`) {
		t.Errorf("got %s, %s", r.Status, body)
	}
	if r, _ := send(t, "GET", address+"/v1/node", signed); r.StatusCode != 200 {
		t.Errorf("got %s", r.Status)
	}
	forged := map[string]string{"Cookie": cookie.Name + "=" + strings.Replace(cookie.Value, ".", ".x", 1)}
	if r, _ := send(t, "GET", address+"/v1/node", forged); r.StatusCode != 403 {
		t.Errorf("forged: got %s", r.Status)
	}
	// Another password ends it.
	was := backend.clusterMap.User("admin")
	u, err := access.Compile(was).With(fields(">new <right"))
	if err != nil {
		t.Fatal(err)
	}
	change := placement.Change{ChangeUsers: &placement.ChangeUsers{Users: []placement.UserChange{{Name: "admin", Seen: was.Changed, User: u.Record()}}}}
	if err := backend.Change(t.Context(), change); err != nil {
		t.Fatal(err)
	}
	if r, _ := send(t, "GET", address+"/v1/node", signed); r.StatusCode != 403 {
		t.Errorf("after a change of the password: got %s", r.Status)
	}
}

// awayListener takes every client for one of another machine.
type awayListener struct{ net.Listener }

type awayConn struct{ net.Conn }

func (l awayListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return awayConn{conn}, nil
}

func (awayConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(192, 0, 2, 7), Port: 4711} }

// TestOthersAreBarredUntilThereIsAPassword asks a node from another machine.
func TestOthersAreBarredUntilThereIsAPassword(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	backend := &fakeBackend{}
	s := admin.New(admin.Config{Listener: awayListener{l}, Backend: backend, KV: kvOf(backend), Logger: slog.New(slog.DiscardHandler), Protected: true})
	s.Start()
	t.Cleanup(s.Stop)
	ask := func(path string, want int) {
		t.Helper()
		if status, body := request(t, "GET", l.Addr().String(), path); status != want {
			t.Errorf("%s: got %d, %s, want %d", path, status, body, want)
		}
	}
	ask("/v1/node", http.StatusServiceUnavailable)
	backend.clusterMap = testMap(t)
	ask("/healthz", http.StatusOK)
	ask("/v1/node", http.StatusForbidden)
	ask("/v1/kv/key", http.StatusForbidden)
	ask("/v1/session", http.StatusForbidden)
	if r, body := send(t, "GET", "http://"+l.Addr().String()+"/v1/node", map[string]string{"Authorization": basic("default", "any")}); r.StatusCode != http.StatusForbidden {
		t.Errorf("with any password: got %s, %s", r.Status, body)
	}
	backend.clusterMap = guarded(t) // the default user may see nothing but metrics
	if r, _ := send(t, "GET", "http://"+l.Addr().String()+"/v1/node", map[string]string{"Authorization": basic("admin", "right")}); r.StatusCode != http.StatusOK {
		t.Errorf("with the password: got %s", r.Status)
	}
}

func TestHealthWarnsOfProtectedModeWithADisabledCommand(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	var renames access.Renames
	if err := errors.Join(err, renames.Add("del", "")); err != nil {
		t.Fatal(err)
	}
	backend := &fakeBackend{clusterMap: testMap(t)}
	s := admin.New(admin.Config{
		Listener: l, Backend: backend, KV: kvOf(backend), Logger: slog.New(slog.DiscardHandler),
		Protected: true, Exposed: true, Renames: &renames,
	})
	s.Start()
	t.Cleanup(s.Stop)
	if _, body := request(t, "GET", l.Addr().String(), "/healthz"); !strings.Contains(body, "protected mode") {
		t.Errorf("got %s, want a warning", body)
	}
}
