package console

import (
	"testing"

	"github.com/chromedp/chromedp"
)

// testFilters lists and shows a Bloom filter.
func testFilters(t *testing.T, page *tab, n node) {
	n.command(t, "BF.MADD", "filter:seen", "a", "b")
	page.do("list it", chromedp.SetValue(chromedp.CSS("#pattern"), "filter:*"), chromedp.Evaluate[chromedp.Void](`document.getElementById('search').requestSubmit()`))
	page.waitText("#list", "Bloom filter", "2 items")
	page.do("get it", chromedp.SetValue(chromedp.CSS("#key"), "filter:seen"), chromedp.Click(chromedp.CSS("#find .main")))
	page.waitText("#outcome", "Bloom filter of 2 items")
	page.wait("it can be deleted, but not edited", `!document.getElementById('delete').disabled && document.getElementById('put').disabled`)
}
