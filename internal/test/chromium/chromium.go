// Package chromium drives a headless Chromium for tests, through the DevTools protocol on a pipe.
package chromium

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
)

// timeout limits each command and each Wait.
const timeout = 30 * time.Second

// Params are the parameters of a DevTools command.
type Params = map[string]any

// Page is a browser with one tab. Its methods fail the test on any error, so call them from the test's goroutine.
type Page struct {
	t        testing.TB
	commands *os.File
	pipe     *os.File
	replies  *bufio.Reader
	session  string
	lastID   int
}

// Open starts the browser, which runs until the test ends. It skips the test if chromium is not on the PATH.
func Open(t testing.TB) *Page {
	t.Helper()
	bin, err := exec.LookPath("chromium")
	if err != nil {
		t.Skip("Chromium is not installed: make peers")
	}
	args := []string{
		"--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking",
		"--disable-component-update", "--disable-sync", "--remote-debugging-pipe", "--user-data-dir=" + t.TempDir(),
	}
	if os.Geteuid() == 0 { // it refuses to start otherwise
		args = append(args, "--no-sandbox")
	}

	p := &Page{t: t}
	in, commands, err := os.Pipe()
	p.check(err)
	defer in.Close()
	replies, out, err := os.Pipe()
	p.check(err)
	defer out.Close()
	p.commands, p.pipe, p.replies = commands, replies, bufio.NewReader(replies)

	cmd := suite.EndWithParent(exec.Command(bin, append(args, "about:blank")...))
	cmd.ExtraFiles = []*os.File{in, out}
	cmd.Stderr, cmd.WaitDelay = io.Discard, timeout // Wait then also waits for the children, which write to the profile
	p.check(cmd.Start())
	t.Cleanup(func() {
		commands.Close() // the browser exits when its pipe closes
		defer time.AfterFunc(timeout, func() { _ = cmd.Process.Kill() }).Stop()
		_ = cmd.Wait()
		replies.Close()
	})

	var tab struct{ TargetID, SessionID string }
	p.Call("Target.createTarget", Params{"url": "about:blank"}, &tab)
	p.Call("Target.attachToTarget", Params{"targetId": tab.TargetID, "flatten": true}, &tab)
	p.session = tab.SessionID
	return p
}

// For reports failures to a subtest until that ends, so that subtests which run in turn can share the browser.
func (p *Page) For(t testing.TB) *Page {
	parent := p.t
	p.t = t
	t.Cleanup(func() { p.t = parent })
	return p
}

func (p *Page) check(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}

// Call runs a DevTools command, and decodes its result into result unless that is nil.
func (p *Page) Call(method string, params Params, result any) {
	p.t.Helper()
	p.check(p.call(method, params, result))
}

func (p *Page) call(method string, params Params, result any) error {
	p.lastID++
	command := Params{"id": p.lastID, "method": method, "params": params}
	if p.session != "" {
		command["sessionId"] = p.session
	}
	b, err := json.Marshal(command)
	if err == nil {
		_, err = p.commands.Write(append(b, 0))
	}
	if err == nil {
		err = p.pipe.SetReadDeadline(time.Now().Add(timeout))
	}

	for err == nil {
		if b, err = p.replies.ReadBytes(0); err != nil {
			break
		}
		var reply struct {
			ID            int
			Result, Error json.RawMessage
		}
		switch err = json.Unmarshal(b[:len(b)-1], &reply); {
		case reply.ID != p.lastID: // an event
		case reply.Error != nil:
			return fmt.Errorf("%s: %s", method, reply.Error)
		case result == nil:
			return nil
		default:
			return json.Unmarshal(reply.Result, result)
		}
	}
	return fmt.Errorf("%s: %w", method, err)
}

// Eval returns the value of a JavaScript expression as encoding/json decodes it. It awaits a promise.
func (p *Page) Eval(js string) any {
	p.t.Helper()
	v, err := p.eval(js)
	p.check(err)
	return v
}

func (p *Page) eval(js string) (any, error) {
	var r struct {
		Result           struct{ Value any }
		ExceptionDetails json.RawMessage
	}
	err := p.call("Runtime.evaluate", Params{"expression": js, "returnByValue": true, "awaitPromise": true}, &r)
	if err == nil && r.ExceptionDetails != nil {
		err = fmt.Errorf("%s: %s", js, r.ExceptionDetails)
	}
	return r.Result.Value, err
}

// Wait polls until a JavaScript expression is truthy. It ignores errors meanwhile, because the page may be loading.
func (p *Page) Wait(js string) {
	p.t.Helper()
	for end := time.Now().Add(timeout); ; time.Sleep(25 * time.Millisecond) {
		v, err := p.eval("!!(" + js + ")")
		if v == true {
			return
		}
		if time.Now().After(end) {
			text, _ := p.eval("document.body.innerText")
			p.t.Fatalf("timed out waiting for %s (last error: %v); the page shows:\n%v", js, err, text)
		}
	}
}

// WaitText waits until the first element that matches a CSS selector shows text.
func (p *Page) WaitText(selector, text string) {
	p.t.Helper()
	p.Wait(fmt.Sprintf("document.querySelector(%q).innerText.includes(%q)", selector, text))
}

// Go loads a URL. The URL must differ from the current one in more than its fragment, or not at all.
func (p *Page) Go(url string) {
	p.t.Helper()
	p.Load(func() { p.Call("Page.navigate", Params{"url": url}, nil) })
}

// Load runs an action that leads to another document, and waits until that is parsed and its deferred scripts have run.
func (p *Page) Load(action func()) {
	p.t.Helper()
	p.Eval("window.left = true")
	action()
	p.Wait("!window.left && performance.getEntriesByType('navigation')[0].domContentLoadedEventEnd")
}

// Resize sets the size of the window. Below 600 pixels it emulates a phone with a touch screen.
func (p *Page) Resize(width, height int) {
	p.t.Helper()
	p.Call("Emulation.setDeviceMetricsOverride", Params{"width": width, "height": height, "deviceScaleFactor": 1, "mobile": width < 600}, nil)
	p.Call("Emulation.setTouchEmulationEnabled", Params{"enabled": width < 600}, nil)
}

// Center scrolls an element into view, and returns the position of its center.
func (p *Page) Center(selector string) (x, y any) {
	p.t.Helper()
	p.Wait(fmt.Sprintf("document.querySelector(%q)", selector))
	at := p.Eval(fmt.Sprintf(`(e => {
		e.scrollIntoView({block: "center"});
		const r = e.getBoundingClientRect();
		return [r.x + r.width / 2, r.y + r.height / 2];
	})(document.querySelector(%q))`, selector)).([]any)
	return at[0], at[1]
}

// Mouse sends an event such as "mousePressed" for the "left", "middle" or "right" button.
func (p *Page) Mouse(event, button string, x, y any) {
	p.t.Helper()
	p.Call("Input.dispatchMouseEvent", Params{"type": event, "button": button, "x": x, "y": y, "clickCount": 1}, nil)
}

// Click clicks an element with the left mouse button.
func (p *Page) Click(selector string) {
	p.t.Helper()
	x, y := p.Center(selector)
	p.Mouse("mousePressed", "left", x, y)
	p.Mouse("mouseReleased", "left", x, y)
}

// Fill sets the value of a form field.
func (p *Page) Fill(selector, value string) {
	p.t.Helper()
	p.Eval(fmt.Sprintf("document.querySelector(%q).value = %q", selector, value))
}

// Screenshot saves the window as name.png in the directory that the variable SCREENSHOTS names, if it is set.
func (p *Page) Screenshot(name string) {
	p.t.Helper()
	if dir := os.Getenv("SCREENSHOTS"); dir != "" {
		var shot struct{ Data []byte }
		p.Call("Page.captureScreenshot", Params{}, &shot)
		p.check(os.WriteFile(filepath.Join(dir, name+".png"), shot.Data, 0o600))
	}
}
