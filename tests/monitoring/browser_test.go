package monitoring

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/chromium"
	"github.com/cachedserver/cached/tests/internal/harness"
)

// recordScript runs in each document. It records the requests and the uncaught errors.
const recordScript = `{
	const send = fetch;
	window.requests = [];
	window.fetch = (url, options) => (requests.push(url), send(url, options));
	for (const kind of ['error', 'unhandledrejection']) addEventListener(kind, (e) => { sessionStorage.uncaught = e.message ?? e.reason; });
}`

// startBrowser returns a browser in a time zone other than UTC.
func startBrowser(t *testing.T) *chromium.Page {
	b := chromium.Open(t)
	b.Call("Page.enable", chromium.Params{}, nil)
	b.Call("Page.addScriptToEvaluateOnNewDocument", chromium.Params{"source": recordScript}, nil)
	b.Call("Emulation.setTimezoneOverride", chromium.Params{"timezoneId": "Asia/Kolkata"}, nil)
	return b
}

// page is the console in a browser that subtests share.
type page struct {
	*chromium.Page
	t *testing.T
}

// openConsole loads a URL at desktop width. When the test ends, it reports an uncaught error and leaves the page.
func openConsole(t *testing.T, b *chromium.Page, url string) page {
	t.Helper()
	p := page{b.For(t), t}
	p.Resize(1280, 800)
	p.Go(url)
	t.Cleanup(func() {
		if e := p.Eval("sessionStorage.uncaught"); e != nil {
			t.Errorf("uncaught error: %v", e)
		}
		p.Eval("sessionStorage.clear()")
		p.Go("about:blank")
	})
	return p
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func visibleText(selector string) string {
	return fmt.Sprintf("((e) => e?.checkVisibility() ? e.innerText : '')(document.querySelector(%q))", selector)
}

func (p page) text(selector string) string {
	p.t.Helper()
	return harness.Text(p.Eval(visibleText(selector)))
}

// await waits until the visible text of an element matches all patterns, which are JavaScript regular expressions.
func (p page) await(selector string, patterns ...string) {
	p.t.Helper()
	for _, pattern := range patterns {
		p.Wait(fmt.Sprintf("new RegExp(%q).test(%s)", pattern, visibleText(selector)))
	}
}

func (p page) click(selector string) {
	p.t.Helper()
	p.await(selector, ".")
	p.Click(selector)
}

// lacks fails if the page contains a text, even in a hidden part.
func (p page) lacks(text string) {
	p.t.Helper()
	if html := harness.Text(p.Eval("document.body.outerHTML")); strings.Contains(html, text) {
		p.t.Errorf("the page contains %q:\n%s", text, html)
	}
}

// selectText drags the mouse over the first 100 pixels of an element.
func (p page) selectText(selector string) {
	p.t.Helper()
	p.Center(selector)
	at := p.Eval(fmt.Sprintf("((r) => [r.x + 1, r.y + r.height / 2])(document.querySelector(%q).getClientRects()[0])", selector)).([]any)
	p.Mouse("mousePressed", "left", at[0], at[1])
	p.Mouse("mouseMoved", "left", at[0].(float64)+100, at[1])
	p.Mouse("mouseReleased", "left", at[0].(float64)+100, at[1])
}

// requestsDuring returns the URLs that the page requests in a period.
func (p page) requestsDuring(d time.Duration) []any {
	p.t.Helper()
	p.Eval("requests.length = 0")
	time.Sleep(d)
	return p.Eval("requests").([]any)
}

// fits checks at four widths that an element matches the patterns, and that nothing needs to be scrolled sideways.
func (p page) fits(name, selector string, patterns ...string) {
	p.t.Helper()
	for _, size := range []struct {
		width, height int
		scheme        string
	}{{390, 1300, "light"}, {740, 800, "light"}, {900, 800, "dark"}, {1280, 800, "light"}} {
		p.Resize(size.width, size.height)
		p.Call("Emulation.setEmulatedMedia", chromium.Params{"features": []chromium.Params{{"name": "prefers-color-scheme", "value": size.scheme}}}, nil)
		p.await(selector, patterns...)
		const tooWide = "[...document.querySelectorAll('html, section')].filter((e) => e.scrollWidth > e.clientWidth + 1).map((e) => e.innerText).join()"
		if text := p.Eval(tooWide); text != "" {
			p.t.Errorf("%s is too wide for %d pixels:\n%s", name, size.width, text)
		}
		p.lacks("undefined")
		p.lacks("NaN")
		p.Screenshot(fmt.Sprintf("console-%s-%d", name, size.width))
	}
}
