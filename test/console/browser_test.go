package console

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"
)

// patience bounds every wait: far longer than anything takes on a busy machine.
const patience = time.Minute

// tab is a page in a browser.
type tab struct {
	t   *testing.T
	ctx context.Context

	mu     sync.Mutex
	errors []string // of the browser's log
}

// newBrowser starts a headless Chromium with an empty profile, which ends with the test.
func newBrowser(t *testing.T, more ...chromedp.ExecAllocatorOption) context.Context {
	t.Helper()
	path, err := exec.LookPath("chromium")
	if err != nil {
		if os.Getenv("KATAKV_REQUIRE") == "1" {
			t.Fatal("chromium is not installed, and KATAKV_REQUIRE=1 forbids to skip")
		}
		t.Skip("chromium is not installed")
	}
	options := []chromedp.ExecAllocatorOption{
		chromedp.ExecPath(path), chromedp.UserDataDir(t.TempDir()), chromedp.Headless, chromedp.DisableGPU,
		chromedp.NoFirstRun, chromedp.WSURLReadTimeout(patience),
	}
	for _, flag := range []string{
		"disable-quic", "disable-background-networking", "disable-component-update", "disable-sync", "disable-dev-shm-usage", "hide-scrollbars",
	} {
		options = append(options, chromedp.Flag(flag, true))
	}
	if os.Geteuid() == 0 { // Chromium does not start as root with its sandbox
		options = append(options, chromedp.NoSandbox)
	}
	allocator, cancel := chromedp.NewExecAllocator(context.Background(), append(options, more...)...)
	t.Cleanup(cancel)
	browser, cancel := chromedp.NewContext(allocator)
	t.Cleanup(cancel)
	if err := chromedp.Do(browser); err != nil {
		t.Fatalf("start chromium: %v", err)
	}
	return browser
}

// newTab opens a tab that notes errors of the browser's log.
func newTab(t *testing.T, browser context.Context) *tab {
	t.Helper()
	ctx, cancel := chromedp.NewContext(browser)
	t.Cleanup(cancel)
	page := &tab{t: t, ctx: ctx}
	err := chromedp.Listen(ctx, func(e any) { // it makes the tab
		switch e := e.(type) {
		case *runtime.EventExceptionThrown:
			details := e.ExceptionDetails
			page.recordError(fmt.Sprintf("%s:%d: %s", details.URL, details.LineNumber+1, details.Text))
		case *runtime.EventConsoleAPICalled:
			if e.Type == runtime.ConsoleAPICalledTypeError || e.Type == runtime.ConsoleAPICalledTypeWarning {
				page.recordError(fmt.Sprintf("the page wrote %v", e.Args))
			}
		case *log.EventEntryAdded:
			if e.Entry.Level == log.EntryLevelError || e.Entry.Level == log.EntryLevelWarning {
				page.recordError(e.Entry.Text + " " + e.Entry.URL)
			}
		}
	})
	if err == nil {
		_, err = chromedp.Call(ctx, log.Enable, cdp.Empty{})
	}
	if err != nil {
		t.Fatalf("open a tab: %v", err)
	}
	return page
}

func (p *tab) recordError(text string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.errors = append(p.errors, text)
}

// log returns what the browser complained about.
func (p *tab) log() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return strings.Join(p.errors, "\n")
}

// do runs actions that must succeed.
func (p *tab) do(what string, actions ...chromedp.Action[chromedp.Void]) {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.ctx, patience)
	defer cancel()
	if err := chromedp.Do(ctx, actions...); err != nil {
		p.t.Fatalf("%s: %v\n%s", what, err, p.log())
	}
}

// run runs an action that must succeed, and returns what it found.
func run[T any](p *tab, what string, action chromedp.Action[T]) T {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.ctx, patience)
	defer cancel()
	value, err := chromedp.Run(ctx, action)
	if err != nil {
		p.t.Fatalf("%s: %v\n%s", what, err, p.log())
	}
	return value
}

// evaluate returns what a JavaScript expression comes to.
func evaluate[T any](p *tab, expression string) T {
	p.t.Helper()
	return run(p, expression, chromedp.Evaluate[T](expression))
}

// isTrue reports whether a JavaScript expression is true. While the tab goes to another page, nothing is.
func (p *tab) isTrue(expression string) bool {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.ctx, patience)
	defer cancel()
	value, err := chromedp.Run(ctx, chromedp.Evaluate[bool]("Boolean("+expression+")"))
	if err != nil && !strings.Contains(err.Error(), "navigated or closed") {
		p.t.Fatalf("%s: %v\n%s", expression, err, p.log())
	}
	return err == nil && value
}

// wait waits until a JavaScript expression is true.
func (p *tab) wait(what, expression string) {
	p.t.Helper()
	for began := time.Now(); !p.isTrue(expression); time.Sleep(50 * time.Millisecond) { // real time: polling interval
		if time.Since(began) > patience {
			p.t.Fatalf("not within %v: %s\nThe page says:\n%s\n%s", patience, what, evaluate[string](p, "document.body.innerText"), p.log())
		}
	}
}

// show navigates to a page of the console.
func (p *tab) show(name string) {
	p.t.Helper()
	p.do("go to "+name, chromedp.Evaluate[chromedp.Void](fmt.Sprintf(`document.querySelector('nav a[href$=%s]').click()`, name)))
	p.wait("the page "+name, fmt.Sprintf(`!document.getElementById(%q).hidden`, name))
}

// waitText waits until the first element that matches a selector is visible and contains all texts.
func (p *tab) waitText(selector string, texts ...string) {
	p.t.Helper()
	for _, text := range texts {
		p.wait(selector+" shows "+text, fmt.Sprintf(`((e) => e?.checkVisibility() && e.textContent.includes(%q))(document.querySelector(%q))`, text, selector))
	}
}

// answer waits for the question that begins with a text, and agrees or cancels.
func (p *tab) answer(question string, agrees bool) {
	p.t.Helper()
	p.wait("the question "+question, fmt.Sprintf(
		`document.getElementById('loss').open && document.getElementById('loss-title').textContent.startsWith(%q)`, question))
	button := "#loss-leave"
	if agrees {
		button = "#loss-agree"
	}
	p.click(button)
}

// click clicks the first element that matches a selector, once that is enabled.
func (p *tab) click(selector string) {
	p.t.Helper()
	p.wait(selector+" is enabled", fmt.Sprintf(`document.querySelector(%q)?.matches(':not(:disabled, [inert] *)')`, selector))
	p.script(fmt.Sprintf(`document.querySelector(%q).click()`, selector))
}

// fill replaces the text of the field with an id, as typing would.
func (p *tab) fill(id, text string) {
	p.t.Helper()
	p.script(fmt.Sprintf(`const field = document.getElementById(%q); field.value = %q;
		for (const kind of ['input', 'change']) field.dispatchEvent(new Event(kind, {bubbles: true}))`, id, text))
}

// script runs statements in a block of their own.
func (p *tab) script(statements string) {
	p.t.Helper()
	p.do(statements, chromedp.Evaluate[chromedp.Void]("{"+statements+"}; undefined"))
}
