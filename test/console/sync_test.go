package console

import (
	"cmp"
	"testing"

	"github.com/chromedp/chromedp"
)

// TestSyncMode checks that the overview of a single node shows the sync mode in force.
func TestSyncMode(t *testing.T) {
	if testing.Short() {
		t.Skip("starts nodes and a browser")
	}
	browser, c := newBrowser(t), newCluster(t)
	for _, mode := range []string{"", "everysec"} {
		t.Run(cmp.Or(mode, "default"), func(t *testing.T) {
			if mode != "" {
				t.Setenv("KATAKV_SYNC", mode)
			}
			n := c.serve(t, "--single")
			page := newTab(t, browser)
			page.do("open the console", chromedp.Navigate("http://"+n.HTTP+"/"))
			page.waitText("#settings", "Disk sync"+cmp.Or(mode, "always")) // the term, then its value
		})
	}
}
