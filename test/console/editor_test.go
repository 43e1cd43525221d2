package console

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/chromedp/chromedp"
)

// editor is the page of keys, and a node through which a test sees and changes them.
type editor struct {
	*tab
	node node
}

// TestEditor checks that the editor destroys nothing without a question.
func TestEditor(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a cluster and a browser")
	}
	browser, c := newBrowser(t), startCluster(t, 3)
	for name, test := range map[string]func(editor){
		"additions": testAdditions, "collisions": testCollisions, "whole values": testWholeValues, "field TTLs": testFieldTTLs,
		"slow saves": testSlowSaves, "busy keys": testBusyKeys, "drafts": testDrafts, "backslashes": testBackslashes,
		"changed items": testChangedItems,
	} {
		t.Run(name, func(t *testing.T) {
			e := editor{newTab(t, browser), c.nodes[1]}
			e.node.command(t, "DEL", "k")
			e.do("open the console", chromedp.EmulateViewport(1280, 1000), chromedp.Navigate("http://"+c.nodes[0].HTTP+"/console/#/keys"))
			e.waitText("#state", "Healthy")
			test(e)
		})
	}
	t.Run("users", func(t *testing.T) { testUsers(editor{newTab(t, browser), c.nodes[0]}) })
}

// get reads a key, and waits for a text in the result.
func (e editor) get(key, result string) {
	e.t.Helper()
	e.script(outcome + ` = ''`)
	e.fill("key", key)
	e.click("#find .main")
	e.waitText("#outcome", result)
}

// submit fills the form and sends it.
func (e editor) submit(name, value string) {
	e.t.Helper()
	e.fill("name", name)
	e.fill("value", value)
	e.click("#put")
}

// want checks the reply to a command.
func (e editor) want(want string, command ...string) {
	e.t.Helper()
	if got := fmt.Sprint(e.node.command(e.t, command...)); got != want {
		e.t.Errorf("%q: got %s, want %s", command, got, want)
	}
}

func (e editor) waitValue(text string) {
	e.t.Helper()
	e.wait("the form has "+text, fmt.Sprintf(`document.getElementById('value').value === %q`, text))
}

func testAdditions(e editor) {
	for kind, count := range map[string]string{"hash": "HLEN", "set": "SCARD", "zset": "ZCARD", "list": "LLEN"} {
		e.node.command(e.t, "DEL", "k")
		e.get("k", "not found")
		e.fill("type", kind)
		for _, text := range []string{"1", "2"} {
			e.wait("a blank form adds nothing", `document.getElementById('put').disabled`)
			e.waitText("#store-title", "New")
			e.submit(text, text)
			e.script(`document.getElementById('store').requestSubmit()`) // a second click
			e.waitText("#outcome", "Stored")
			e.waitValue("")
			e.script(`document.getElementById('store').requestSubmit()`) // and a late one
		}
		e.want("2", count, "k")
		e.waitText("#list", "k", kind, "2 elements")
		chooseItem(e.tab, 0)
		e.waitText("#store-title", "Edit")
		e.waitText("#put", "Save")
	}
	e.picture("editing")
}

func testCollisions(e editor) {
	e.node.command(e.t, "HSET", "k", "a", "1", "b", "2")
	e.get("k", "hash")
	e.submit("b", "added")
	e.answer("Overwrite an existing field", false)
	e.waitText("#outcome", "Nothing was changed")
	e.waitValue("added")
	e.script(itemRows + `[0].querySelector('button').click()`)
	e.answer("Discard", true)
	e.waitValue("1")
	e.submit("b", "renamed")
	e.answer("Overwrite an existing field", false)
	e.want("[a 1 b 2]", "HGETALL", "k")
	e.click("#put")
	e.answer("Overwrite an existing field", true)
	e.waitText("#outcome", "Stored")
	e.want("[b renamed]", "HGETALL", "k")

	e.node.command(e.t, "DEL", "k")
	e.node.command(e.t, "ZADD", "k", "0", "m")
	e.get("k", "zset")
	e.submit("5", "m")
	e.answer("Overwrite the score", false)
	e.want("0", "ZSCORE", "k", "m")
}

func testWholeValues(e editor) {
	for question, create := range map[string][]string{
		"Delete a value": {"SET", "k", "v"}, "Delete a JSON document": {"JSON.SET", "k", "$", "{}"},
		"Delete a stream": {"XADD", "k", "*", "f", "v"},
	} {
		e.node.command(e.t, create...)
		e.get("k", "Revision")
		e.click("#delete")
		e.answer(question, false)
		e.waitText("#outcome", "Nothing was changed")
		e.want("1", "DEL", "k")
	}
	path := filepath.Join(e.t.TempDir(), "file")
	err := os.WriteFile(path, []byte("content"), 0o600)
	if err != nil {
		e.t.Fatal(err)
	}
	e.node.command(e.t, "BF.ADD", "k", "item")
	e.get("k", "Bloom filter")
	e.do("choose a file", chromedp.SetUploadFiles(chromedp.CSS("#file"), []string{path}))
	e.click("#put")
	e.answer("Replace a Bloom filter of 1 item", false)
	e.want("1", "BF.CARD", "k")
}

func testFieldTTLs(e editor) {
	const expiry = "4000000000"
	e.node.command(e.t, "HSETEX", "k", "EXAT", expiry, "FIELDS", "1", "a", "1")
	e.get("k", "hash")
	e.waitText("#items", "TTL")
	e.wait("the TTL is shown", `document.querySelector('#items [data-expires="`+expiry+`000"]')`)
	chooseItem(e.tab, 0)
	for _, field := range []string{"a", "renamed"} {
		e.submit(field, "edited")
		e.waitText("#outcome", "Stored")
		e.want("["+field+" edited]", "HGETALL", "k")
		e.want("[4e+09]", "HEXPIRETIME", "k", "FIELDS", "1", field)
	}
}

func testSlowSaves(e editor) {
	e.node.put(e.t, "k", "old")
	e.get("k", "Revision")
	e.script(`const send = fetch, held = Promise.withResolvers(); window.release = held.resolve;
		window.fetch = async (url, options) => (options.method === 'PUT' && await held.promise, send(url, options))`)
	e.submit("", "first")
	e.wait("the form takes no input", `document.getElementById('value').matches('[inert] *') && `+outcome+` === ''`)
	e.script(`window.release()`)
	e.waitText("#outcome", "Stored")
	e.want("first", "GET", "k")
	e.fill("value", "second")
	e.wait("the page no longer says that it is stored", outcome+` === ''`)
}

func testBusyKeys(e editor) {
	insist := func(result string) {
		e.waitText("#outcome[data-mood=critical]", "Another client changed the key")
		e.click("#insist")
		e.waitText("#outcome[data-mood=good]", result)
	}
	e.node.put(e.t, "k", "old")
	e.get("k", "Revision")
	e.node.put(e.t, "k", "theirs")
	e.fill("new-ttl", "1000")
	e.click("#set-ttl")
	insist("TTL set")
	e.submit("", "mine")
	e.waitText("#outcome", "Copy your edit")
	e.want("theirs", "GET", "k")
	e.want("1", "PERSIST", "k")
	e.click("#delete")
	e.answer("Delete", true)
	insist("Deleted")
	e.want("0", "EXISTS", "k")

	e.node.command(e.t, "HSET", "k", "a", "1", "b", "2")
	e.get("k", "hash")
	e.node.command(e.t, "HSET", "k", "c", "3")
	chooseItem(e.tab, 0)
	e.click("#remove")
	e.answer("Remove", true)
	e.waitText("#insist", "remove anyway")
	chooseItem(e.tab, 1)
	e.wait("the offer does not pass to another item", `!document.getElementById('insist')`)
}

// testChangedItems insists on edits of items that have changed meanwhile.
func testChangedItems(e editor) {
	hash, zset := []string{"HSET", "k", "a", "1", "b", "2"}, []string{"ZADD", "k", "1", "a", "2", "b"}
	for _, test := range []struct {
		create, change []string
		question       string
	}{
		{hash, []string{"HSET", "k", "a", "new"}, "Overwrite the change"},
		{hash, []string{"HPEXPIRE", "k", "0", "FIELDS", "1", "a"}, "Recreate a field"},
		{hash, []string{"DEL", "k"}, "Recreate a key"},
		{hash, []string{"HSET", "k", "b", "new"}, ""},
		{zset, []string{"ZINCRBY", "k", "100", "a"}, "Overwrite the change"},
		{zset, []string{"ZINCRBY", "k", "100", "b"}, ""},
	} {
		e.node.command(e.t, "DEL", "k")
		e.node.command(e.t, test.create...)
		e.get("k", "of 2 items")
		chooseItem(e.tab, 0)
		e.node.command(e.t, test.change...)
		e.submit("7", "renamed")
		e.click("#insist")
		if test.question != "" {
			e.answer(test.question, true)
		}
		e.waitText("#outcome[data-mood=good]", "Stored")
	}
}

func testBackslashes(e editor) {
	e.get("k", "not found")
	e.fill("type", "stream")
	e.submit("1-1", `path=C:\new\dir`)
	e.waitText("#outcome", "Stored")
	e.want(`[[1-1 [path C:\new\dir]]]`, "XRANGE", "k", "-", "+")

	e.node.command(e.t, "DEL", "k")
	e.get("k", "not found")
	e.fill("value", `{"a":"x\ny"}`)
	e.click("#escapes")
	e.fill("type", "ReJSON-RL")
	e.click("#put")
	e.waitText("#outcome", "Stored")
	e.want(`{"a":"x\ny"}`, "JSON.GET", "k")
}

func testDrafts(e editor) {
	e.node.put(e.t, "other", "value")
	e.get("k", "not found")
	e.fill("value", "typed")
	e.fill("type", "list")
	e.waitValue("typed")
	e.script(`location.hash = '#/keys?database=0&key=other'`)
	e.answer("Discard your edit", false)
	e.wait("the key stays", `document.getElementById('key').value === 'k' && location.hash.endsWith('key=k')`)
	e.waitValue("typed")
	const asksBeforeLeaving = `!dispatchEvent(new Event('beforeunload', {cancelable: true}))`
	e.wait("a reload would ask", asksBeforeLeaving)
	e.click("#put")
	e.waitText("#outcome", "Stored")
	e.wait("a reload would not ask", "!"+asksBeforeLeaving)
	e.do("reload", chromedp.Reload())
	e.waitText("#items", "typed")
}

// testUsers follows a link to a key as users with usual permissions.
func testUsers(e editor) {
	e.node.command(e.t, "DEL", "k")
	e.node.command(e.t, "HSET", "k", "a", "1")
	e.node.redis(e.t, "ACL SETUSER app on >secret ~* +@read +@write +@connection\r\n"+
		"ACL SETUSER reader on >secret ~* +@read +@connection +info\r\nCONFIG SET requirepass hush", "+OK\r\n+OK\r\n+OK\r\n")
	signIn := func(user string) {
		e.wait("it asks for a password", `location.pathname === '/console/signin.html' && document.getElementById('password')`)
		e.fill("user", user)
		e.enter("password", "secret")
		e.waitText("#outcome", "hash of")
	}
	e.do("follow a link", chromedp.Navigate("http://"+e.node.HTTP+"/console/#/keys?database=0&key=k"))
	signIn("app")
	e.submit("b", "2")
	e.waitText("#outcome", "Stored")
	e.fill("new-ttl", "1000")
	e.click("#set-ttl")
	e.waitText("#outcome", "TTL set")

	e.fill("name", "typed")
	e.script(`fetch('../v1/session', {method: 'DELETE', headers: {'X-Requested-With': 'console'}})
		.then(() => document.getElementById('put').click())`)
	e.waitText("#notice", "Your session has ended")
	e.waitText("#outcome", "not signed in")
	e.script(`fetch('../v1/session', {
		method: 'POST', headers: {'X-Requested-With': 'console'}, body: '{"user": "app", "password": "secret"}',
	}).then(() => document.getElementById('put').click())`)
	e.waitText("#items", "typed")

	e.click("#user")
	signIn("reader")
	e.waitText("#read-only", "not change it")
	e.wait("nothing can be changed", `document.querySelectorAll('.node button').length === 3 &&
		!document.querySelector(':is(#put, #delete, #remove, #set-ttl, #persist, #items-new, #hold, .node button):enabled')`)
}
