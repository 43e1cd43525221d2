package console

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
)

// The first screen: a laptop's browser window in pixels, and a terminal in lines.
const (
	screenHeight = 720
	screenLines  = 24
)

// The names would be markup in a page, and would clear a terminal.
const (
	hotKey      = "cart:<u>7</u>\x1b[2J"
	hotKeyShown = `cart:<u>7</u>\x1b[2J`
	hotClient   = "<u>checkout</u>"
	bigKey      = "jobs:<u>mail</u>"
)

// TestIncidents stages five incidents at once. The first screen of the console and of the CLI must name each of them.
func TestIncidents(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a cluster and a browser")
	}
	page, c := newTab(t, newBrowser(t)), startCluster(t, 6)
	n := c.nodes[0]
	exercise(page, c)
	stageIncidents(t, c)

	c.waitScreen(t, []string{"status"}, hotKeyShown, hotClient, bigKey, "1000000 elements", "Node n3 is down", "One more node failure",
		"The archive is not up to date", "no such file or directory", "Read-only mode is on", "read-only=false")
	c.waitScreen(t, []string{"top", "--once"}, hotKeyShown, hotClient, bigKey)
	waitOutput(t, n.fetcher(t, "/metrics"), `katakv_problem{kind="node-down",severity="warning"} 1`,
		`katakv_problem{kind="archive-lag",severity="warning"} 1`, `katakv_problem{kind="read-only",severity="critical"} 1`,
		`katakv_problem{kind="certificate-expired",severity="critical"} 0`)
	waitOutput(t, n.fetcher(t, "/v1/history?node=2"), "opsPerSecond") // recorded before any console is open

	page.do("open the console", chromedp.EmulateViewport(1280, screenHeight), chromedp.Navigate("http://"+n.HTTP+"/"))
	for selector, texts := range map[string][]string{
		"#tile-hot":               {hotKeyShown, hotClient},
		"#tile-big":               {bigKey, "1,000,000 elements"},
		"[data-kind=node-down]":   {"Node n3 is down", "Since", "One more node failure", "Restart the node"},
		"[data-kind=archive-lag]": {"no such file or directory"},
		"[data-kind=read-only]":   {"katakv set read-only=false"},
	} {
		page.waitText(selector, texts...)
		page.wait(selector+" is on the first screen", fmt.Sprintf(`document.querySelector(%q)?.getBoundingClientRect().bottom <= innerHeight`, selector))
	}
	page.wait("all charts have a line for another node", `document.querySelectorAll('#charts svg:has([data-series="1"][d^=M])').length === 6`)
	page.waitText("#charts-note", "n3")
	page.waitText("#events", "Node n3 is down", "read-only changed from false to true")
	page.inspect("overview")

	page.show("activity")
	page.waitText("#hot_keys", hotKeyShown, hotClient)
	page.waitText("#clients", hotClient)
	page.waitText("#big_keys", bigKey)
	page.inspect("activity")
	if got := page.log(); got != "" {
		t.Errorf("the browser's log:\n%s", got)
	}
	page.wait("the link to the hot key works", `(document.querySelector('#hot_keys a')?.click(), location.hash.startsWith('#/keys'))`)
	page.wait("its value", `document.getElementById('value').value === 'three apples'`)
	page.waitText("#list", hotKeyShown, bigKey)
	page.inspect("keys")
	if page.isTrue(`document.querySelector('u')`) {
		t.Error("a name was interpreted as HTML")
	}
	testRestrictedUsers(t, page, c)
}

func stageIncidents(t *testing.T, c *cluster) {
	n := c.nodes[0]
	n.redis(t, "ACL SETUSER jobs on >secret ~jobs:* +@all -client", "+OK\r\n")
	n.redis(t, "ACL SETUSER reader on >secret ~jobs:* +@read", "+OK\r\n")
	fillBigKey(t, n)
	waitOutput(t, n.fetcher(t, "/v1/events"), "event log begins")

	archive := filepath.Join(t.TempDir(), "archive")
	if err := os.Mkdir(archive, 0o700); err != nil {
		t.Fatal(err)
	}
	c.waitScreen(t, []string{"set", "archive=" + archive})
	if err := os.Rename(archive, archive+"-unmounted"); err != nil {
		t.Fatal(err)
	}
	n.command(t, "SET", hotKey, "three apples", "EX", "3600")
	c.waitScreen(t, []string{"set", "read-only=true"})
	c.kill(t, c.nodes[2])
	hammer(t, c.nodes[1]) // not the node that is asked
}

// fillBigKey makes a list of a million elements. It retries after errors, which an election can cause.
func fillBigKey(t *testing.T, n node) {
	conn, err := net.Dial("tcp", n.Plain)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(10 * patience))
	replies := bufio.NewReader(conn)
	send := func(command string) string {
		_, _ = io.WriteString(conn, command+"\r\n") // the read reports a broken connection
		reply, err := replies.ReadString('\n')
		if err != nil {
			t.Fatal(err)
		}
		return reply
	}
	for send("LLEN "+bigKey) != ":1000000\r\n" {
		send("RPUSH " + bigKey + strings.Repeat(" x", 20_000))
		send("LTRIM " + bigKey + " 0 999999")
	}
}

// hammer reads the hot key until the test ends.
func hammer(t *testing.T, n node) {
	conn, err := net.Dial("tcp", n.Plain)
	if err != nil {
		t.Fatal(err)
	}
	var group sync.WaitGroup
	t.Cleanup(func() {
		_ = conn.Close()
		group.Wait()
	})
	group.Go(func() { _, _ = io.Copy(io.Discard, conn) })
	group.Go(func() {
		_, err := fmt.Fprintf(conn, "CLIENT SETNAME %s\r\n", hotClient)
		for pace := time.Tick(20 * time.Millisecond); err == nil; <-pace { // real time: paces the load
			_, err = io.WriteString(conn, strings.Repeat(fmt.Sprintf("GET %q\r\n", hotKey), 100))
		}
	})
}

// testRestrictedUsers signs in as a user who may read only the big key, and as one who also lacks INFO.
func testRestrictedUsers(t *testing.T, page *tab, c *cluster) {
	password := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(password, []byte("secret"), 0o600); err != nil {
		t.Fatal(err)
	}
	wantHidden := func(shown string, secrets ...string) {
		t.Helper()
		for _, secret := range append(secrets, "cart:", "checkout") {
			if strings.Contains(shown, secret) {
				t.Errorf("a restricted user sees %q in:\n%s", secret, shown)
			}
		}
	}
	for _, command := range [][]string{{"status"}, {"top", "--once"}} {
		wantHidden(c.waitScreen(t, append(command, "--user", "jobs", "--password-file", password), bigKey))
	}
	for _, user := range []struct {
		name, overview, activity string
		secrets                  []string
	}{
		{"jobs", "Node n3 is down", "Requires the CLIENT LIST permission", nil},
		{"reader", "permission for 'info'", "Not available", []string{"n3", "read-only"}},
	} {
		page.do("open the sign-in page", chromedp.Navigate("http://"+c.nodes[0].HTTP+"/console/signin.html"))
		page.enter("user", user.name)
		page.enter("password", "secret")
		page.waitText("#events", user.overview)
		page.picture("user-" + user.name)
		page.show("activity")
		page.waitText("#clients", user.activity)
		page.show("keys")
		page.waitText("#browser", bigKey, "1 key")
		wantHidden(evaluate[string](page, `document.body.textContent`), user.secrets...)
	}
}

// waitScreen repeats a katakv command until it succeeds with all texts on its first screen. It returns the whole output.
func (c *cluster) waitScreen(t *testing.T, args []string, texts ...string) (output string) {
	t.Helper()
	const succeeded = "error: <nil>"
	waitOutput(t, func() string {
		out, err := exec.Command(c.binary, append(args, "--addr", c.nodes[0].HTTP)...).CombinedOutput()
		if output = string(out); strings.Contains(output, "\x1b") {
			t.Fatalf("katakv %s wrote a control character: %q", args, output)
		}
		lines := strings.SplitAfter(output, "\n")
		return fmt.Sprint(strings.Join(lines[:min(len(lines), screenLines)], ""), "error: ", err)
	}, append(texts, succeeded)...)
	return output
}

// fetcher returns a function that gets a path from the node.
func (n node) fetcher(t *testing.T, path string) func() string {
	return func() string {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+n.HTTP+path, http.NoBody)
		if err != nil {
			t.Fatal(err)
		}
		body, _ := io.ReadAll(exchange(t, r).Body)
		return string(body)
	}
}

// waitOutput waits until one result of get contains all texts.
func waitOutput(t *testing.T, get func() string, texts ...string) {
	t.Helper()
	for began := time.Now(); ; time.Sleep(300 * time.Millisecond) { // real time: polling interval
		got, missing := get(), ""
		for _, text := range texts {
			if !strings.Contains(got, text) {
				missing = text
			}
		}
		if missing == "" {
			return
		}
		if time.Since(began) > 3*patience {
			t.Fatalf("%q is missing in:\n%s", missing, got)
		}
	}
}
