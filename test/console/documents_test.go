package console

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
)

// testDocuments shows, saves, queries, deletes and creates JSON documents.
func testDocuments(t *testing.T, page *tab, n node) {
	const document = `{"name":"<img src=x onerror=\"document.title='taken'\">","9":9223372036854775807,"1":[1.0,{},[]],` +
		`"text":"a,{b}:\\","rtl":"` + "\u202e" + `é"}`
	get := func(key, result string) {
		page.do("get "+key, chromedp.SetValue(chromedp.CSS("#key"), key), chromedp.Click(chromedp.CSS("#find .main")))
		page.waitText("#outcome", result)
	}
	shows := func(text string, editable bool) {
		t.Helper()
		page.wait("the box has "+text, fmt.Sprintf(`document.getElementById('value').value.includes(%q) &&
			document.getElementById('put').disabled !== %v`, text, editable))
	}
	n.command(t, "JSON.SET", "doc:small", "$", document)
	n.command(t, "EXPIRE", "doc:small", "1000")
	n.command(t, "JSON.SET", "doc:large", "$", `{"items":[`+strings.Repeat(`{"sku":"tea"},`, 80_000)+`{"sku":"last"}]}`)
	page.do("list them", chromedp.SetValue(chromedp.CSS("#pattern"), "doc:*"), chromedp.Evaluate[chromedp.Void](`document.getElementById('search').requestSubmit()`))
	page.waitText("#list", "JSON", "1.1 MiB")
	get("doc:small", "of JSON")
	shows("  \"9\": 9223372036854775807,\n  \"1\": [\n    1.0,\n    {},", true)
	shows(`\u202e`, true)
	page.inspect("document")
	store(page)
	if got := n.command(t, "JSON.GET", "doc:small"); got != document || n.command(t, "TTL", "doc:small") == -1.0 {
		t.Errorf("saving has removed the TTL or changed the document: %s", got)
	}
	n.command(t, "JSON.SET", "doc:small", "$.name", "1")
	change(page, "#put")
	page.waitText("#outcome", "Another client")

	get("doc:large", "of JSON")
	shows(`"sku": "tea"`, false)
	page.picture("document-large")
	page.do("select a path", chromedp.SetValue(chromedp.CSS("#path"), "$.items[-1]"), chromedp.Click(chromedp.CSS("#select button")))
	shows(`"sku": "last"`, false)

	get("doc:new", "not found")
	page.do("create one", chromedp.SetValue(chromedp.CSS("#type"), "ReJSON-RL"), chromedp.SetValue(chromedp.CSS("#value"), `{"a": 1}`))
	store(page)
	if got := n.command(t, "JSON.GET", "doc:new"); got != `{"a":1}` {
		t.Errorf("the new document is %v", got)
	}
	page.wait("it can be deleted", `!document.getElementById('delete').disabled`)
	change(page, "#delete")
	if n.command(t, "EXISTS", "doc:new") != 0.0 || evaluate[string](page, `document.title`) == "taken" {
		t.Error("the document was not deleted, or one was taken for HTML")
	}
}
