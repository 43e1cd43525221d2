package client_test

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv/client"
)

// watchRequest is a watch of the user "app", whose password is its name.
type watchRequest struct {
	database    int
	key, prefix string
}

// nextLine returns the next event of a watch, as "set key value", "deleted key", "reset", "synced" or "error: ...".
type nextLine func() string

// watchPorts begin a watch in each of the ways.
var watchPorts = map[string]func(watched, watchRequest) nextLine{"Go": watchInGo, "HTTP": watchOverHTTP, "RESP": watchOverRESP}

func watchInGo(w watched, r watchRequest) nextLine {
	c := w.open("app").Commands
	if r.database != 0 {
		c = c.With(client.Database(r.database))
	}
	watch := c.Watch(w.ctx, client.Prefix(r.prefix))
	if r.key != "" {
		watch = c.WatchKey(w.ctx, r.key)
	}
	e := w.pull(watch)
	return func() string {
		event, err, _ := e.pull()
		if event.Kind == client.EventInterrupted {
			event, err, _ = e.pull()
		}
		if err != nil {
			return "error: " + err.Error()
		}
		return fmt.Sprintf("%v %s %s", event.Kind, event.Key, event.Value)
	}
}

// watchOverHTTP connects again when the node asks for that.
func watchOverHTTP(w watched, r watchRequest) nextLine {
	next := connectOverHTTP(w, r)
	return func() string {
		line := next()
		for strings.Contains(line, "try-again") {
			next = connectOverHTTP(w, r)
			line = next()
		}
		return line
	}
}

func connectOverHTTP(w watched, r watchRequest) nextLine {
	keys := "prefix=" + r.prefix
	if r.key != "" {
		keys = "key=" + r.key
	}
	request, err := http.NewRequestWithContext(w.ctx, "GET", fmt.Sprintf("%s/v1/watch/keys?database=%d&%s", w.URL, r.database, keys), nil)
	w.must(err)
	request.SetBasicAuth("app", "app")
	request.Close = true
	response, err := http.DefaultClient.Do(request)
	w.must(err)
	w.t.Cleanup(func() { _ = response.Body.Close() })
	if response.StatusCode != http.StatusOK {
		body, _ := io.ReadAll(response.Body)
		return func() string { return fmt.Sprintf("error: %d %s", response.StatusCode, body) }
	}
	lines := bufio.NewScanner(response.Body)
	return func() string {
		for lines.Scan() {
			data, isEvent := strings.CutPrefix(lines.Text(), "data: ")
			if !isEvent {
				continue
			}
			var e struct {
				Event, Key, Value string
				Document, Error   json.RawMessage
			}
			w.must(json.Unmarshal([]byte(data), &e))
			if e.Error != nil {
				return "error: " + string(e.Error)
			}
			return fmt.Sprintf("%s %s %s%s", e.Event, e.Key, e.Value, []byte(e.Document))
		}
		return fmt.Sprint("end of the stream: ", lines.Err())
	}
}

func (w watched) dial(user string) *client.Conn {
	w.t.Helper()
	conn, err := client.Dial(w.ctx, w.RedisAddr, client.Options{User: user, Password: user, Timeout: time.Minute})
	w.must(err)
	w.t.Cleanup(func() { _ = conn.Close() })
	return conn
}

func watchOverRESP(w watched, r watchRequest) nextLine {
	conn, command := w.dial("app"), []any{"KATA", "OBSERVE", cmp.Or(r.key, r.prefix)}
	if r.key != "" {
		command = append(command, "EXACT")
	}
	if r.database != 0 {
		command = append([]any{"KATA", "IN", r.database}, command...)
	}
	var pending []string
	return func() string {
		for len(pending) == 0 {
			page, err := conn.Do(w.ctx, command...)
			if err != nil {
				return "error: " + err.Error()
			}
			pending = linesOfPage(page)
		}
		line := pending[0]
		pending = pending[1:]
		return line
	}
}

func linesOfPage(page client.Value) (lines []string) {
	if page.Elems[0].Int == 1 {
		lines = append(lines, "reset")
	}
	for _, record := range page.Elems[2].Elems {
		kind := "set"
		if record.Elems[1].Text() == "none" {
			kind = "deleted"
		}
		lines = append(lines, fmt.Sprintf("%s %s %s", kind, record.Elems[0].Bytes, record.Elems[5].Bytes))
	}
	if page.Elems[1].Int == 1 {
		lines = append(lines, "synced")
	}
	return lines
}

// accessTest runs on one port.
type accessTest struct {
	watched
	begin func(watchRequest) nextLine
	// isGo is set for the client that turns a reset into the difference.
	isGo bool
}

func onEachPort(t *testing.T, test func(a accessTest)) {
	t.Parallel()
	for name, begin := range watchPorts {
		t.Run(name, func(t *testing.T) {
			w := startWatched(t)
			w.do("SET k:own:1 a", "SET k:secret:1 b", `JSON.SET k:own:doc $ [1]`, "ACL SETUSER app on >app ~k:own:* +@all -json.get -select")
			test(accessTest{w, func(r watchRequest) nextLine { return begin(w, r) }, name == "Go"})
		})
	}
}

func (a accessTest) want(next nextLine, lines ...string) {
	a.t.Helper()
	for _, want := range lines {
		if want == "reset" && a.isGo {
			continue
		}
		got := strings.TrimSpace(next())
		if got != want {
			a.t.Fatalf("got %q, want %q", got, want)
		}
	}
}

func (a accessTest) wantError(next nextLine, words string) {
	a.t.Helper()
	got := next()
	if !strings.HasPrefix(got, "error: ") || !strings.Contains(got, words) {
		a.t.Fatalf("got %q, want an error with %q", got, words)
	}
}

func TestWatchHidesKeysAndDocuments(t *testing.T) {
	onEachPort(t, func(a accessTest) {
		unrestricted := a.pull(a.Client.Watch(a.ctx, client.Prefix("k:"))) // it shares the node's copy
		unrestricted.want("set k:own:1 a", "set k:own:doc [1]", "set k:secret:1 b", "synced")
		next := a.begin(watchRequest{prefix: "k:"})
		a.want(next, "reset", "set k:own:1 a", "set k:own:doc", "synced")
		a.do("SET k:secret:2 c")
		unrestricted.want("set k:secret:2 c")
		a.do("DEL k:secret:1")
		unrestricted.want("deleted k:secret:1")
		a.do("JSON.SET k:own:doc $ [2]")
		a.want(next, "set k:own:doc")
		unrestricted.want("set k:own:doc [2]")
		a.want(a.begin(watchRequest{key: "k:own:doc"}), "reset", "set k:own:doc", "synced")
	})
}

func TestWatchNeedsPermissions(t *testing.T) {
	onEachPort(t, func(a accessTest) {
		a.wantError(a.begin(watchRequest{key: "k:secret:1"}), "no permissions")
		a.wantError(a.begin(watchRequest{database: 2, key: "k:own:1"}), "no permissions")
		a.do("ACL SETUSER app +select|2 -scan")
		a.want(a.begin(watchRequest{database: 2, key: "k:own:1"}), "reset", "synced")
		a.wantError(a.begin(watchRequest{prefix: "k:own:"}), "scan")
		a.want(a.begin(watchRequest{key: "k:own:1"}), "reset", "set k:own:1 a", "synced")
		a.do("ACL SETUSER app -get")
		a.wantError(a.begin(watchRequest{key: "k:own:1"}), "no permissions")
	})
}

func TestWatchFollowsChangedPermissions(t *testing.T) {
	onEachPort(t, func(a accessTest) {
		next := a.begin(watchRequest{prefix: "k:"})
		a.want(next, "reset", "set k:own:1 a", "set k:own:doc", "synced")
		a.do("ACL SETUSER app ~k:secret:* +json.get", "SET k:own:1 b")
		lines := a.untilSynced(next)
		if !lines["set k:secret:1 b"] || !lines["set k:own:doc [1]"] {
			a.t.Fatalf("after a grant, got %v, want the key and the document that were hidden", lines)
		}
		if !lines["set k:own:1 b"] {
			a.want(next, "set k:own:1 b")
		}
		a.do("ACL SETUSER app resetkeys ~k:own:*", "SET k:secret:1 c")
		if a.isGo {
			a.want(next, "deleted k:secret:1", "synced")
		} else {
			a.want(next, "reset", "set k:own:1 b", "set k:own:doc [1]", "synced")
		}
	})
}

func (a accessTest) untilSynced(next nextLine) map[string]bool {
	a.t.Helper()
	lines := map[string]bool{}
	for !lines["synced"] {
		line := strings.TrimSpace(next())
		if lines[line] {
			a.t.Fatalf("got %q twice", line)
		}
		lines[line] = true
	}
	return lines
}

func TestWatchEndsWithItsPermission(t *testing.T) {
	onEachPort(t, func(a accessTest) {
		for _, test := range []struct {
			request    watchRequest
			revocation string
			words      string
		}{
			{watchRequest{prefix: "new"}, "ACL SETUSER app -scan", "scan"},
			{watchRequest{key: "new"}, "ACL SETUSER app resetkeys", "no permissions"},
			{watchRequest{key: "new", database: 2}, "ACL SETUSER app -select", "no permissions"},
			{watchRequest{key: "new"}, "ACL DELUSER app", ""},
		} {
			a.do("ACL SETUSER app ~* +@all", "FLUSHALL")
			next := a.begin(test.request)
			a.want(next, "reset", "synced")
			a.do(test.revocation)
			a.must(a.Client.With(client.Database(test.request.database)).Set(a.ctx, "new", []byte(test.revocation)))
			a.wantError(next, test.words)
		}
	})
}

func TestHTTPWatchEndsWithItsPassword(t *testing.T) {
	w := startWatched(t)
	w.do("ACL SETUSER app on >app ~* +@all")
	next := watchOverHTTP(w, watchRequest{key: "k"})
	for !strings.HasPrefix(next(), "synced") {
	}
	w.do("ACL SETUSER app resetpass >new", "SET k secret")
	if got := next(); !strings.HasPrefix(got, "error: 401") {
		t.Errorf("got %q, want 401", got)
	}
}

// TestUserOfTheGuide has the rules that docs/guides/access.md suggests for an application.
func TestUserOfTheGuide(t *testing.T) {
	w := startWatched(t)
	w.do("ACL SETUSER shop on >shop ~shop:* +@read +@write +@connection")
	config := client.Config{Addresses: []string{w.ClusterAddr}, User: "shop", Password: "shop"}
	_, err := client.Open(w.ctx, config)
	if err == nil || !strings.Contains(err.Error(), "grant +cluster") {
		t.Errorf("on a cluster port, got %v", err)
	}
	config.Addresses = []string{w.RedisAddr}
	c, err := client.Open(w.ctx, config)
	w.must(err)
	defer c.Close()
	for key, isAllowed := range map[string]bool{"shop:receipt": true, "other": false} {
		var b client.Batch
		b.Require(key, client.IfAbsent())
		b.Set("shop:a", []byte("1"))
		done, err := c.Transact(w.ctx, &b)
		if done != isAllowed {
			t.Errorf("with a condition on %s, got %v, %v", key, done, err)
		}
	}
}

func TestObserveAndConnectionState(t *testing.T) {
	w := startWatched(t)
	w.do("SET k 1")
	conn := w.dial("")
	want := func(command, words string) {
		t.Helper()
		reply, err := conn.Do(w.ctx, wordsOf(command)...)
		got := fmt.Sprint(reply, err)
		if strings.HasPrefix(command, "KATA OBSERVE") && err == nil {
			got = strings.Join(linesOfPage(reply), ", ")
		}
		isExact := err != nil || !strings.HasPrefix(command, "KATA OBSERVE") || got == words
		if !strings.Contains(got, words) || !isExact {
			t.Fatalf("%s: got %q, want %q", command, got, words)
		}
	}
	want("KATA OBSERVE k", "reset, set k 1, synced")
	want("SET k 2", "OK")
	want("KATA OBSERVE k", "set k 2")
	want("RESET", "RESET")
	want("KATA OBSERVE k", "reset, set k 2, synced")
	want("SELECT 2", "OK")
	want("KATA OBSERVE k", "reset, synced")
	want("SELECT 0", "OK")
	want("KATA OBSERVE k NOVALUES", "reset, set k , synced")
	want("KATA OBSERVE k EXACT FROM a", "syntax error")
	want("KATA OBSERVE k NOVALUES", "reset, set k , synced")
	want("MULTI", "OK")
	want("KATA OBSERVE k", "not allowed")
	want("EXEC", "EXECABORT")
	want("EVAL return(redis.call('KATA','OBSERVE','k')) 0", "not allowed")
}

func TestObserveWithRESP3(t *testing.T) {
	w := startWatched(t)
	w.do("RPUSH k a")
	kind, err := w.Client.Do(w.ctx, "KATA", "TYPE", "k")
	w.must(err)
	conn, err := net.Dial("tcp", w.RedisAddr)
	w.must(err)
	defer conn.Close()
	w.must(conn.SetDeadline(time.Now().Add(time.Minute)))
	_, err = io.WriteString(conn, "HELLO 3\r\nECHO begin\r\nKATA OBSERVE k EXACT\r\nQUIT\r\n")
	w.must(err)
	replies, err := io.ReadAll(conn)
	w.must(err)
	_, got, _ := strings.Cut(string(replies), "begin\r\n")
	revision := kind.Elems[1].Text()
	want := fmt.Sprintf("*3 :1 :1 *1 *6 $1 k +list $%d %s :1 :-1 _ +OK ", len(revision), revision)
	if got != strings.ReplaceAll(want, " ", "\r\n") {
		t.Errorf("got %q, want the lines %q", got, want)
	}
}
