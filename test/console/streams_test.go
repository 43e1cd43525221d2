package console

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
)

// testStream shows a stream with its groups, adds an entry, and removes all.
func testStream(t *testing.T, page *tab, n node) {
	const markup = `<img src=x onerror="document.title='taken'">`
	n.command(t, "XADD", "stream", "1-0", "a=b", "1\n2", "", "", markup, "\x00\xff=")
	n.command(t, "XADD", "stream", "2-0", "large", strings.Repeat("\x00x\n", 100_000))
	n.command(t, "XGROUP", "CREATE", "stream", markup, "0")
	n.command(t, "XGROUP", "CREATE", "stream", "\xff", "$")
	n.command(t, "XREADGROUP", "GROUP", markup, markup, "COUNT", "1", "STREAMS", "stream", ">")
	openItems(page, "stream", 2)
	chooseItem(page, 0)
	page.wait("the large entry is not shown", `document.getElementById('value').placeholder.includes('too large') && document.getElementById('put').disabled`)
	chooseItem(page, 1)
	const text = `a\x3db=1\n2` + "\n=\n" + markup + `=\x00\xff=`
	want := strings.Replace(text, "<img src=", `<img src\x3d`, 1)
	want = strings.Replace(want, `onerror="document.title='`, `onerror\x3d"document.title\x3d'`, 1)
	if got := evaluate[string](page, `document.getElementById('value').value`); got != want {
		t.Errorf("the fields are shown as %q, want %q", got, want)
	}
	if !evaluate[bool](page, `document.getElementById('put').disabled && document.getElementById('name').readOnly`) {
		t.Error("an entry can be changed")
	}
	page.wait("the groups", `document.querySelectorAll('#groups details').length === 2`)
	page.do("open them", chromedp.Evaluate[chromedp.Void](`document.querySelectorAll('#groups summary').forEach((s) => s.click())`))
	page.wait("the pending entry", `[...document.querySelectorAll('#groups tbody tr')].some((r) => r.textContent.startsWith('1-0<img'))`)
	page.picture("items-XADD")

	page.do("begin a new one", chromedp.Click(chromedp.CSS("#items-new")))
	page.do("write what is no field", chromedp.SetValue(chromedp.CSS("#value"), "none"))
	change(page, "#put")
	if got := evaluate[string](page, outcome); !strings.Contains(got, "name=value") {
		t.Errorf("text without a field: %s", got)
	}
	page.click("#escapes")
	page.do("write the fields of an entry", chromedp.SetValue(chromedp.CSS("#value"), want))
	change(page, "#put")
	page.wait("it is the newest", itemRows+`.length === 3`)
	added, old := n.command(t, "XREVRANGE", "stream", "+", "-", "COUNT", "1"), n.command(t, "XRANGE", "stream", "1-0", "1-0")
	if fields := func(reply any) any { return reply.([]any)[0].([]any)[1] }; !reflect.DeepEqual(fields(added), fields(old)) {
		t.Errorf("the same text made %.300q, want %.300q", fmt.Sprint(fields(added)), fmt.Sprint(fields(old)))
	}
	for left := 2; left >= 0; left-- {
		chooseItem(page, 0)
		change(page, "#remove")
		if got := n.command(t, "XLEN", "stream"); got != float64(left) {
			t.Fatalf("%v entries are left, want %d: %s", got, left, evaluate[string](page, outcome))
		}
	}
}
