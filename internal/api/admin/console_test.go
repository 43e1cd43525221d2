package admin_test

import (
	"crypto/tls"
	"crypto/x509"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/api/admin"
	"github.com/katakv/katakv/internal/api/console"
)

// send sends a request with some headers and returns the answer, whose body is read.
func send(t *testing.T, method, url string, headers map[string]string) (*http.Response, string) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, url, http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	for name, value := range headers {
		r.Header.Set(name, value)
		if name == "Host" {
			r.Host = value
		}
	}
	client := http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	response, err := client.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return response, string(body)
}

func TestConsoleIsServed(t *testing.T) {
	address := "http://" + serve(t, &fakeBackend{})
	if r, _ := send(t, "GET", address+"/", nil); r.StatusCode != http.StatusFound || r.Header.Get("Location") != "/console/" {
		t.Errorf("/: got %s to %q", r.Status, r.Header.Get("Location"))
	}
	for _, file := range console.Files() {
		path := address + "/console/" + strings.TrimSuffix(file.Name, console.Page)
		r, body := send(t, "GET", path, nil)
		if r.StatusCode != http.StatusOK || body != string(file.Data) || r.Header.Get("Content-Type") != file.Type {
			t.Errorf("%s: got %s, type %q, %d bytes", path, r.Status, r.Header.Get("Content-Type"), len(body))
		}
		policy := r.Header.Get("Content-Security-Policy")
		if !strings.Contains(policy, "default-src 'none'") || strings.Contains(policy, "unsafe") {
			t.Errorf("%s: policy %q", path, policy)
		}
		if r, _ := send(t, "GET", path, map[string]string{"If-None-Match": r.Header.Get("ETag")}); r.StatusCode != http.StatusNotModified {
			t.Errorf("%s again: got %s", path, r.Status)
		}
	}
	if r, _ := send(t, "GET", address+"/console/no-such-file", nil); r.StatusCode != http.StatusNotFound {
		t.Errorf("a file that is not there: got %s", r.Status)
	}
}

// A proxy on the node's machine passes its own name on, as a page does after DNS rebinding. Only a credential tells them
// apart.
func TestForeignHostNeedsACredential(t *testing.T) {
	const host = "kv.example.com"
	open, secured := serve(t, &fakeBackend{clusterMap: testMap(t)}), serve(t, &fakeBackend{clusterMap: guarded(t)})
	cookie := signIn(t, secured, "admin", map[string]string{"Host": host, "X-Forwarded-Proto": "https"})
	if !cookie.Secure {
		t.Errorf("behind a proxy with TLS: got %v", cookie)
	}
	for _, tt := range []struct {
		address, path, header, value string
		status                       int
	}{
		{secured, "/v1/node", "Authorization", basic("admin", "right"), 200},
		{secured, "/v1/kv/a", "Authorization", basic("admin", "right"), 503}, // allowed, and no data
		{secured, "/metrics", "Authorization", "Bearer " + longPassword, 200},
		{secured, "/v1/node", "Cookie", cookie.Name + "=" + cookie.Value, 200},
		{secured, "/v1/node", "Authorization", basic("admin", "wrong"), 401},
		{secured, "/v1/session", "Accept", "*/*", 403},
		{secured, "/v1/session", "Authorization", basic("default", "any"), 403},
		{open, "/v1/node", "Accept", "*/*", 403},
		{open, "/v1/node", "Authorization", basic("default", "any"), 403},
		{open, "/healthz", "Accept", "*/*", 200},
		{open, "/console/signin.html", "Accept", "*/*", 200},
	} {
		r, body := send(t, "GET", "http://"+tt.address+tt.path, map[string]string{"Host": host, tt.header: tt.value})
		if r.StatusCode != tt.status || tt.status == 403 && !strings.Contains(body, "foreign-page") {
			t.Errorf("%s with %s %q: got %s %.200s, want %d", tt.path, tt.header, tt.value, r.Status, body, tt.status)
		}
	}
	if r := postLogin(t, open, "default", map[string]string{"Host": host}); r.StatusCode != 403 {
		t.Errorf("sign-in as a user without a password: got %s", r.Status)
	}
}

// disguisedListener changes how its connections appear.
type disguisedListener struct {
	net.Listener
	disguise func(net.Conn) net.Conn
}

func (l disguisedListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return l.disguise(conn), nil
}

// Addr returns the machine's public address.
func (disguisedListener) Addr() net.Addr { return awayConn{}.RemoteAddr() }

// ownAddressConn appears to connect the machine's public address to itself.
type ownAddressConn struct{ awayConn }

func (c ownAddressConn) LocalAddr() net.Addr { return c.RemoteAddr() }

// certifiedConn appears to have a client certificate.
type certifiedConn struct{ net.Conn }

func (certifiedConn) ConnectionState() tls.ConnectionState {
	return tls.ConnectionState{VerifiedChains: make([][]*x509.Certificate, 1)}
}

func TestForeignHostOnOtherConnections(t *testing.T) {
	for status, disguise := range map[int]func(net.Conn) net.Conn{
		http.StatusForbidden: func(c net.Conn) net.Conn { return ownAddressConn{awayConn{c}} },
		http.StatusOK:        func(c net.Conn) net.Conn { return certifiedConn{c} },
	} {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		backend := &fakeBackend{clusterMap: testMap(t)}
		s := admin.New(admin.Config{
			Listener: disguisedListener{l, disguise}, Backend: backend, KV: kvOf(backend), Protected: true,
			Logger: slog.New(slog.DiscardHandler),
		})
		s.Start()
		t.Cleanup(s.Stop)
		r, body := send(t, "GET", "http://"+l.Addr().String()+"/v1/node", map[string]string{"Host": "kv.example.com"})
		if r.StatusCode != status {
			t.Errorf("got %s %s, want %d", r.Status, body, status)
		}
	}
}

// TestForeignPagesChangeNothing sends what a browser sends for pages of other origins.
func TestForeignPagesChangeNothing(t *testing.T) {
	m := testMap(t)
	m.Nodes[1].Addresses.HTTP = "kv2.example:41"
	address := serve(t, &fakeBackend{clusterMap: m})
	tests := []struct {
		name, method, path string
		headers            map[string]string
		refused            bool
	}{
		{"no browser", "POST", "/v1/cluster/apply", nil, false},
		{"the console", "POST", "/v1/cluster/apply", map[string]string{"Origin": "http://" + address, "Sec-Fetch-Site": "same-origin"}, false},
		{"another page", "POST", "/v1/cluster/apply", map[string]string{"Origin": "http://evil.example", "Sec-Fetch-Site": "cross-site"}, true},
		{"another port", "POST", "/v1/cluster/plan", map[string]string{"Origin": "http://127.0.0.1:1", "Sec-Fetch-Site": "same-site"}, true},
		{"an old browser", "POST", "/v1/cluster/apply", map[string]string{"Origin": "http://evil.example"}, true},
		{"a file", "PUT", "/v1/kv/a", map[string]string{"Origin": "null"}, true},
		{"data", "DELETE", "/v1/kv/a", map[string]string{"Origin": "http://evil.example"}, true},
		{"a link", "GET", "/console/", map[string]string{"Sec-Fetch-Site": "cross-site"}, false},
		{"a name that leads here", "GET", "/v1/kv/a", map[string]string{"Host": "evil.example:80"}, true},
		{"and its origin", "PUT", "/v1/kv/a", map[string]string{"Host": "evil.example", "Origin": "http://evil.example"}, true},
		{"localhost", "GET", "/v1/kv/a", map[string]string{"Host": "localhost:7400"}, false},
		{"an address", "GET", "/v1/kv/a", map[string]string{"Host": "[::1]"}, false},
		{"a machine's name", "GET", "/v1/kv/a", map[string]string{"Host": "machine:7400"}, false},
		{"a node's name", "GET", "/v1/kv/a", map[string]string{"Host": "KV2.example:41"}, false},
	}
	for _, test := range tests {
		r, body := send(t, test.method, "http://"+address+test.path, test.headers)
		if got := r.StatusCode == http.StatusForbidden; got != test.refused {
			t.Errorf("%s: got %s %s", test.name, r.Status, body)
		}
	}
}
