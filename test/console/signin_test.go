package console

import (
	"fmt"
	"io"
	"net"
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

	page.do("go and sign out", chromedp.Navigate("http://"+c.nodes[0].HTTP+"/console/signin.html"))
	page.wait("who it is", `document.getElementById('state').textContent === 'Signed in as default' && !document.getElementById('leave').hidden`)
	page.do("sign out", chromedp.Click(chromedp.CSS("#leave")))
	page.wait("nobody is signed in", `document.getElementById('leave')?.hidden && document.getElementById('state').textContent === ''`)
	page.do("try the console", chromedp.Navigate("http://"+c.nodes[0].HTTP+"/console/"))
	page.wait("it asks again", `location.pathname === '/console/signin.html'`)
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
