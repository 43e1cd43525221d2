package e2e

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// TestUsersHoldEverywhere changes users at one node: the others follow, and one that starts alone still knows them.
func TestUsersHoldEverywhere(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{})
	admin := harness.Dial(t, c.Nodes[0].Plain)
	harness.Do(t, admin, "ACL", "SETUSER", "app", "on", ">secret", "~app:*", "+@read", "+@write")
	harness.Do(t, admin, "CONFIG", "SET", "requirepass", "hush")
	refused := func(addr string) error {
		conn, err := client.Dial(t.Context(), addr, client.Options{})
		if err != nil {
			return err
		}
		defer conn.Close()
		_, err = conn.Do(t.Context(), "GET", "app:1")
		if err == nil || err.Error() != "NOAUTH Authentication required." {
			return fmt.Errorf("without a password: %w", errors.Join(err, errors.New("not refused as wanted")))
		}
		return nil
	}
	for _, n := range c.Nodes {
		for _, addr := range []string{n.Plain, n.Cluster} {
			harness.Eventually(t, func() error { return refused(addr) })
		}
		conn := harness.Dial(t, n.Plain)
		harness.Do(t, conn, "AUTH", "app", "secret")
		harness.Do(t, conn, "SET", "app:1", "x")
		if _, err := conn.Do(t.Context(), "SET", "other", "x"); err == nil || err.Error() != "NOPERM No permissions to access a key" {
			t.Errorf("a key of others: got %v", err)
		}
	}
	harness.Do(t, admin, "INCR", "still") // who was there before stays

	for _, n := range c.Nodes {
		if err := n.Kill(); err != nil {
			t.Fatal(err)
		}
	}
	alone := c.Nodes[2]
	if err := alone.Start(); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, func() error { return refused(alone.Plain) })
	harness.Do(t, harness.Dial(t, alone.Plain), "AUTH", "hush")
}

// TestSessionOfALostNode kills the node at which a browser has signed in. The others neither accept the session nor
// claim to have ended it, and the browser can sign in again.
func TestSessionOfALostNode(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Shards: 2})
	harness.Do(t, harness.Dial(t, c.Nodes[0].Plain), "CONFIG", "SET", "requirepass", "hush")
	var session string
	ask := func(n *localcluster.Node, method, body string, want int) {
		t.Helper()
		_, port, _ := net.SplitHostPort(n.HTTP)
		got, err := harness.HTTPDo(method, n.HTTP, "/v1/session", []byte(body), "Cookie", "katakv-session-"+port+"="+session)
		if err != nil || got.Status != want {
			t.Fatalf("%s: got %d %s, %v, want %d", method, got.Status, got.Body, err, want)
		}
		if cookie, err := http.ParseSetCookie(got.Header.Get("Set-Cookie")); err == nil {
			session = cookie.Value
		}
	}
	const login = `{"password":"hush"}`
	ask(c.Nodes[0], "POST", login, http.StatusOK)
	ask(c.Nodes[1], "GET", "", http.StatusOK)
	if err := c.Nodes[0].Kill(); err != nil {
		t.Fatal(err)
	}
	ask(c.Nodes[1], "GET", "", http.StatusUnauthorized)
	ask(c.Nodes[1], "DELETE", "", http.StatusServiceUnavailable)
	ask(c.Nodes[1], "POST", login, http.StatusOK)
	ask(c.Nodes[2], "GET", "", http.StatusOK)
}

// TestForgottenPassword lets somebody in again who has a node and no password.
func TestForgottenPassword(t *testing.T) {
	c := harness.Start(t, localcluster.Options{})
	harness.Do(t, harness.Dial(t, c.Nodes[0].Plain), "CONFIG", "SET", "requirepass", "forgotten")
	file := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(file, []byte("new\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := c.Nodes[1].Terminate(); err != nil {
		t.Fatal(err)
	}
	t.Setenv("KATAKV_RESET_PASSWORD_FILE", file)
	if err := c.Nodes[1].Start(); err != nil {
		t.Fatal(err)
	}
	for _, n := range c.Nodes {
		harness.Eventually(t, func() error {
			conn, err := client.Dial(t.Context(), n.Plain, client.Options{})
			if err != nil {
				return err
			}
			defer conn.Close()
			if _, err := conn.Do(t.Context(), "AUTH", "new"); err != nil {
				return err
			}
			_, err = conn.Do(t.Context(), "ACL", "LIST")
			return err
		})
	}
}
