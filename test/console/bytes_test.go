package console

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
)

// open types a key and gets it, which is at a revision.
func open(page *tab, typed, revision string) {
	page.t.Helper()
	page.do("get "+typed[:min(len(typed), 60)], chromedp.SetValue(chromedp.CSS("#key"), typed), chromedp.Click(chromedp.CSS("#find .main")))
	page.wait("its revision", fmt.Sprintf(`document.getElementById('outcome').textContent.startsWith('Revision %s,')`, revision))
}

// store puts what the page shows.
func store(page *tab) {
	page.t.Helper()
	before := evaluate[string](page, `document.getElementById('outcome').textContent`)
	page.do("put it", chromedp.Click(chromedp.CSS("#put")))
	page.wait("it is stored", fmt.Sprintf(`document.getElementById('outcome').textContent.startsWith('Stored') &&
		document.getElementById('outcome').textContent !== %q`, before))
}

// testBytes gets keys and values of all kinds and puts them as they are: not a byte may change.
func testBytes(t *testing.T, page *tab, c *cluster) {
	for _, test := range []struct{ key, shown, value, text string }{
		{"text", `text`, "Grüße\n\t\"C:\\temp\"", "Grüße\n\t\"C:\\temp\""},
		{"", `""`, "\x00\xff\nx\\", `\x00\xff` + "\n" + `x\\`},
		{".", `.`, "a\r\nb\r\n", `a\r` + "\n" + `b\r` + "\n"},
		{"..", `..`, "\ufeffhello", `\xef\xbb\xbfhello`},
		{"a/../b?%2F#+&", `a/../b?%2F#+&`, "", ""},
		{"a\r\nb", `"a\r\nb"`, "\n", "\n"},
		{"\x00\xff é", `"\x00\xff é"`, "a\xe2\x82", `a\xe2\x82`},
		{"a\u200fb", `"a\xe2\x80\x8fb"`, "\u202eevil", `\xe2\x80\xaeevil`},
		{`"C:\temp"`, `"\"C:\\temp\""`, `<img src=x onerror="document.title='taken'">`, `<img src=x onerror="document.title='taken'">`},
		{strings.Repeat("k", 10_000), strings.Repeat("k", 10_000), strings.Repeat("0123456789", 7_000), strings.Repeat("0123456789", 7_000)},
	} {
		what := fmt.Sprintf("key %.20q", test.key)
		quoted := `"`
		for i := range len(test.key) {
			quoted += fmt.Sprintf(`\x%02x`, test.key[i])
		}
		open(page, quoted+`"`, c.nodes[1].put(t, test.key, test.value))
		if got := evaluate[string](page, `document.getElementById('key').value`); got != test.shown {
			t.Errorf("%s is shown as %.100s, want %.100s", what, got, test.shown)
		}
		if got := evaluate[string](page, `document.getElementById('value').value`); got != test.text {
			t.Errorf("%s: the value %.40q is shown as %.100q, want %.100q", what, test.value, got, test.text)
		}
		store(page)
		if got := c.nodes[1].get(t, test.key); got != test.value {
			t.Errorf("%s: the value %.40q became %.40q, though nobody edited it", what, test.value, got)
		}
		if got := evaluate[int64](page, `document.documentElement.scrollWidth`); got > 1280 {
			t.Errorf("%s: the page is %d wide on a screen of 1280", what, got)
		}
		page.picture(fmt.Sprintf("key-%.10x", test.key))
	}

	revision := c.nodes[1].put(t, "binary", "\x00\r\n\xff")
	open(page, "binary", revision)
	page.do("edit it", chromedp.SetValue(chromedp.CSS("#value"), `\x00\r`+"\n"+`\xfe\q`), chromedp.Click(chromedp.CSS("#put")))
	page.wait("the mistake is named", `document.getElementById('outcome').textContent.startsWith('Unknown escape \\q')`)
	page.do("correct it", chromedp.SetValue(chromedp.CSS("#value"), `\x00\r`+"\n"+`\xfeé`))
	store(page)
	if got, want := c.nodes[1].get(t, "binary"), "\x00\r\n\xfeé"; got != want {
		t.Errorf("the edited value is %q, want %q", got, want)
	}

	// Text may be looked at with escapes, and what is more than text cannot be looked at without.
	const value = `document.getElementById('value').value`
	open(page, "binary", c.nodes[1].put(t, "binary", "\ta\\b"))
	page.do("show escapes", chromedp.Click(chromedp.CSS("#escapes")))
	page.wait("they are shown", value+` === '\\ta\\\\b'`)
	page.do("add a byte", chromedp.SetValue(chromedp.CSS("#value"), `\ta\xff`), chromedp.Click(chromedp.CSS("#escapes")))
	page.wait("it is no text", `document.getElementById('escapes').checked && document.getElementById('outcome').textContent.includes('only escapes')`)
	page.do("take it away", chromedp.SetValue(chromedp.CSS("#value"), `\ta`), chromedp.Click(chromedp.CSS("#escapes")))
	page.wait("it is text", value+` === '\ta'`)
	store(page)
}

// testFiles has a value that is too large to be shown: it can be replaced by a file and by nothing else.
func testFiles(t *testing.T, page *tab, c *cluster) {
	large := strings.Repeat("\x00\r\n\xff", 100_000)
	open(page, "large", c.nodes[1].put(t, "large", large))
	if !evaluate[bool](page, `document.getElementById('put').disabled && document.getElementById('value').readOnly`) {
		t.Error("a value that was not shown can be put")
	}
	page.picture("large")
	page.do("download it", chromedp.Evaluate[chromedp.Void](`fetch(document.getElementById('download').href).then((answer) => answer.arrayBuffer()).then((data) => {
		window.downloaded = data.byteLength;
	}), undefined`))
	page.wait("all of it", fmt.Sprintf(`window.downloaded === %d`, len(large)))
	for content, shown := range map[string]string{
		strings.Repeat("\xff\r\x00", 100_000): `placeholder.startsWith('new.bin, 293 KiB')`,
		"\xff\r\n":                            `value === '\\xff\\r\n'`,
	} {
		path := filepath.Join(t.TempDir(), "new.bin")
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		page.do("take a file", chromedp.SetUploadFiles(chromedp.CSS("#file"), []string{path}))
		page.wait("it is shown, or its name", `document.getElementById('value').`+shown)
		page.do("save it", chromedp.Click(chromedp.CSS("#put")))
		page.answer("Replace a value of", true)
		page.waitText("#outcome", "Stored")
		if got := c.nodes[1].get(t, "large"); got != content {
			t.Errorf("%d bytes of a file became %d others", len(content), len(got))
		}
	}
}

// testList finds a key by a pattern.
func testList(t *testing.T, page *tab, c *cluster) {
	for i := range 201 {
		c.nodes[1].put(t, fmt.Sprintf("list:%03d", i), "x")
	}
	c.nodes[1].put(t, "list:\x00"+strings.Repeat("long ", 2_000), "found")
	page.do("list keys", chromedp.SetValue(chromedp.CSS("#pattern"), "l?st:*"), chromedp.Click(chromedp.CSS("#search .main")))
	page.wait("some", `document.querySelectorAll('#list tbody tr').length === 200 && !document.getElementById('list-more').disabled`)
	page.do("list more", chromedp.Click(chromedp.CSS("#list-more")))
	page.wait("all", `document.querySelectorAll('#list tbody tr').length === 202 && document.getElementById('list-more').disabled`)
	page.picture("list")
	page.do("choose the first", chromedp.Click(chromedp.CSS("#list a")))
	page.wait("its value", `document.getElementById('value').value === 'found'`)
}

// testDatabases edits a key of database 5 and its TTL. The key of the same name in database 0 must not change.
func testDatabases(t *testing.T, page *tab, c *cluster) {
	n := c.nodes[1]
	n.put(t, "twin", "zero")
	n.redis(t, "SELECT 5\r\nHSET twin field five\r\nEXPIRE twin 9000", "+OK\r\n:1\r\n:1\r\n")
	page.do("search database 5", chromedp.SetValue(chromedp.CSS("#pattern"), "*win"), chromedp.SetValue(chromedp.CSS("#database"), "5"))
	page.waitText("#list tbody", "twin", "hash", "1 element", "2h ")
	page.wait("the search has ended", `document.getElementById('list-note').textContent === '1 key'`)
	page.do("open the key", chromedp.Click(chromedp.CSS("#list a")))
	page.waitText("#ttl", "2h ")
	page.wait("its replicas have its revision", outcome+`.includes('Revision ' + document.querySelector('#replicas td:nth-child(3)')?.textContent)`)
	page.do("enter a TTL", chromedp.SetValue(chromedp.CSS("#new-ttl"), "300000"))
	change(page, "#expiry [type=submit]")
	page.waitText("#list tbody", "3d 11h")
	chooseItem(page, 0)
	page.do("edit the field", chromedp.SetValue(chromedp.CSS("#value"), "edited"))
	change(page, "#put")
	page.waitText("#ttl", "3d 11h") // read back with the items
	change(page, "#persist")
	page.waitText("#ttl", "none")
	n.redis(t, "GET twin\r\nSELECT 5\r\nHGET twin field\r\nTTL twin", "$4\r\nzero\r\n+OK\r\n$6\r\nedited\r\n:-1\r\n")
	page.do("select another database", chromedp.SetValue(chromedp.CSS("#database"), "0"))
	page.wait("the key in view cannot be changed", `document.getElementById('delete').disabled && document.getElementById('expiry').hidden`)
}
