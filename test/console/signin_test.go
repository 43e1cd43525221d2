package console

import (
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// TestSignIn opens the console of a cluster with a password, signs in, uses it, and signs out.
func TestSignIn(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a cluster and a browser")
	}
	browser := newBrowser(t)
	c := startCluster(t, 6)
	page := newTab(t, browser)
	page.do("open the console", chromedp.EmulateViewport(1280, 1000), chromedp.Navigate("http://"+c.nodes[0].HTTP+"/"))
	page.wait("nobody needs to sign in", `document.getElementById('state').textContent === 'Healthy' && document.getElementById('user').hidden`)
	c.nodes[0].put(t, "user:101", "Alice")
	c.nodes[0].redis(t, "CONFIG SET requirepass hush", "+OK\r\n")

	page.do("open the console again", chromedp.Navigate("http://"+c.nodes[0].HTTP+"/"))
	page.wait("it asks for a password", `location.pathname === '/console/signin.html' && document.getElementById('password')`)
	page.picture("signin")
	page.enter("password", "wrong")
	page.wait("that is wrong", `document.getElementById('problem').textContent === 'Invalid user name or password.'`)
	page.enter("password", "hush")
	page.wait("the console", `location.pathname === '/console/' && document.getElementById('state')?.textContent === 'Healthy'`)
	page.wait("every node has rates: the others believe this one", `[...document.querySelectorAll('.node .number')].filter((d) => d.firstChild.textContent.endsWith('/s')).length === 6`)
	page.show("keys")
	page.enter("key", "user:101")
	page.wait("its value", `document.getElementById('value').value === 'Alice'`)
	page.wait("three replicas have it", `document.querySelectorAll('#replicas tbody tr').length === 3 && !document.querySelector('#replicas .problem')`)

	page.wait("it offers to sign out", `!document.getElementById('leave').hidden && !document.getElementById('user').hidden`)

	page.do("go and sign out", chromedp.Navigate("http://"+c.nodes[0].HTTP+"/console/signin.html"))
	page.wait("who it is", `document.getElementById('state').textContent === 'Signed in as default' && !document.getElementById('leave').hidden`)
	page.do("sign out", chromedp.Click(chromedp.CSS("#leave")))
	page.wait("nobody is signed in", `document.getElementById('leave')?.hidden && document.getElementById('state').textContent === ''`)
	page.do("try the console", chromedp.Navigate("http://"+c.nodes[0].HTTP+"/console/"))
	page.wait("it asks again", `location.pathname === '/console/signin.html'`)
}

// TestSignOutBehindAProxy uses the console through a proxy on the nodes' machine, which passes its own name on and sends
// each request to another node. After the sign-out, no node accepts the cookie.
func TestSignOutBehindAProxy(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a cluster and a browser")
	}
	const name = "kv.example.test"
	browser := newBrowser(t, chromedp.Flag("host-resolver-rules", "MAP "+name+" 127.0.0.1"), chromedp.Flag("no-proxy-server", true))
	c := startCluster(t, 3)
	c.nodes[0].redis(t, "CONFIG SET requirepass hush", "+OK\r\n")
	var requests atomic.Int64
	var cookie atomic.Pointer[string]
	proxy := httptest.NewServer(&httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Scheme, r.Out.URL.Host = "http", c.nodes[requests.Add(1)%3].HTTP
			if sent := r.In.Header.Get("Cookie"); sent != "" {
				cookie.Store(&sent)
			}
		},
		ModifyResponse: func(r *http.Response) error {
			if strings.HasPrefix(r.Header.Get("WWW-Authenticate"), "Basic") {
				t.Errorf("%s opens the browser's password dialog, which has no sign-out", r.Request.URL.Path)
			}
			return nil
		},
		ErrorLog: log.New(t.Output(), "proxy: ", 0),
	})
	defer proxy.Close()
	defer proxy.CloseClientConnections()
	host := strings.Replace(proxy.Listener.Addr().String(), "127.0.0.1", name, 1)
	replay := func(n node, method, path string) *http.Response {
		t.Helper()
		r, err := http.NewRequestWithContext(t.Context(), method, "http://"+n.HTTP+path, http.NoBody)
		if err != nil {
			t.Fatal(err)
		}
		r.Host = host
		r.Header.Set("Cookie", *cookie.Load())
		response, err := (&http.Client{Timeout: patience}).Do(r)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = response.Body.Close() })
		return response
	}

	page := newTab(t, browser)
	page.do("open the console", chromedp.EmulateViewport(1280, 1000), chromedp.Navigate("http://"+host+"/"))
	page.wait("it asks for a password", `location.pathname === '/console/signin.html' && document.getElementById('password')`)
	page.enter("password", "hush")
	page.wait("the console", `location.pathname === '/console/' && document.getElementById('state')?.textContent === 'Healthy'`)
	page.wait("it offers to sign out", `!document.getElementById('leave').hidden && document.getElementById('user').textContent === 'default'`)
	var streams []io.Reader
	for _, n := range c.nodes {
		write, watch := replay(n, "PUT", "/v1/kv/a"), replay(n, "GET", "/v1/watch")
		if write.StatusCode != http.StatusOK || watch.StatusCode != http.StatusOK {
			t.Fatalf("node %d before the sign-out: got %s and %s", n.ID, write.Status, watch.Status)
		}
		streams = append(streams, watch.Body)
	}

	evaluate[bool](page, `(document.getElementById('leave').click(), true)`)
	page.wait("it asks again", `location.pathname === '/console/signin.html' && document.getElementById('leave')?.hidden`)
	for i, n := range c.nodes {
		if write := replay(n, "PUT", "/v1/kv/a"); write.StatusCode != http.StatusUnauthorized {
			t.Errorf("node %d after the sign-out: got %s", n.ID, write.Status)
		}
		if _, err := io.Copy(io.Discard, streams[i]); err != nil {
			t.Errorf("the stream of node %d has not ended: %v", n.ID, err)
		}
	}
}

// enter types a text and Enter into the field with an id. It finds the field by a script: after a page has sent the
// browser to another one, chromedp's selectors may still return nodes of the old page.
func (p *tab) enter(id, text string) {
	p.t.Helper()
	field := fmt.Sprintf("document.getElementById(%q)", id)
	p.wait("the field "+id+" has the focus",
		fmt.Sprintf("document.readyState === 'complete' && (%[1]s.focus(), document.activeElement === %[1]s)", field))
	p.do("type "+text, chromedp.KeyEvent(text+kb.Enter))
}

// redis sends a command to the node's plain port.
func (n node) redis(t *testing.T, line, want string) {
	t.Helper()
	conn, err := net.Dial("tcp", n.Plain)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	answer := make([]byte, len(want))
	if _, err := fmt.Fprintf(conn, "%s\r\n", line); err != nil {
		t.Fatal(err)
	}
	if _, err := io.ReadFull(conn, answer); err != nil || string(answer) != want {
		t.Fatalf("%s: got %q, %v", line, answer, err)
	}
}
