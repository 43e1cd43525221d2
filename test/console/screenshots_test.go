package console

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
)

// screenshotsEnv names a directory for pictures.
const screenshotsEnv = "KATAKV_SCREENSHOTS"

// picture keeps what the page looks like, if pictures are wanted.
func (p *tab) picture(name string) {
	p.t.Helper()
	dir := os.Getenv(screenshotsEnv)
	if dir == "" {
		return
	}
	data := run(p, "take a picture", chromedp.FullScreenshot(100))
	if err := os.WriteFile(filepath.Join(dir, name+".png"), data, 0o600); err != nil {
		p.t.Fatal(err)
	}
}

// inspect checks in both widths and themes that nothing is wider than the screen, and keeps pictures if wanted.
func (p *tab) inspect(name string) {
	p.t.Helper()
	for _, width := range []int64{1280, 390} {
		for _, theme := range []string{"light", "dark"} {
			p.do("change the width", chromedp.EmulateViewport(width, screenHeight))
			media := emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: theme}}}
			if _, err := chromedp.Call(p.ctx, emulation.SetEmulatedMedia, media); err != nil {
				p.t.Fatal(err)
			}
			if got := evaluate[int64](p, `document.documentElement.scrollWidth`); got > width {
				p.t.Errorf("%s is %d wide on a screen of %d", name, got, width)
			}
			p.picture(fmt.Sprintf("%s-%s-%d", name, theme, width))
		}
	}
	p.do("go back", chromedp.EmulateViewport(1280, screenHeight))
}

// exercise runs a workload for a minute if pictures are wanted, so that the charts have something to show. The top
// of healthy-light-1280 and healthy-dark-1280 is in the README.
func exercise(page *tab, c *cluster) {
	if os.Getenv(screenshotsEnv) == "" {
		return
	}
	ctx, cancel := context.WithCancel(page.t.Context())
	defer work(ctx, c)()
	defer cancel()
	time.Sleep(time.Minute) // real time: the time span of the charts
	page.do("open the console", chromedp.Navigate("http://"+c.nodes[0].HTTP+"/"))
	page.waitText("#tile-ops", "ops/s")
	page.inspect("healthy")
}

// work keeps the cluster busy. The function that it returns waits for the end.
func work(ctx context.Context, c *cluster) func() {
	var group sync.WaitGroup
	for worker := range 6 {
		n := c.nodes[worker%len(c.nodes)]
		group.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				method, url := http.MethodGet, fmt.Sprintf("http://%s/v1/kv/user:%d", n.HTTP, i*i%100)
				if i%4 == 0 {
					method = http.MethodPut
				}
				r, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader("Alice"))
				if err != nil {
					return
				}
				if response, err := http.DefaultClient.Do(r); err == nil {
					_, _ = io.Copy(io.Discard, response.Body)
					_ = response.Body.Close()
				}
				time.Sleep(time.Duration(20+10*worker) * time.Millisecond) // real time: paces the load
			}
		})
	}
	return group.Wait
}
