package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/cmd/apptier/internal/stack"
	"github.com/cachedserver/cached/internal/test/chromium"
	"github.com/cachedserver/cached/internal/test/suite"
)

// window is a browser that looks at a Darkroom.
type window struct {
	*chromium.Page
	*darkroom
	width int
}

// TestDarkroomInABrowser checks the behaviour that depends on a browser, on a desktop and on a phone.
func TestDarkroomInABrowser(t *testing.T) {
	suite.Long(t)
	w := window{Page: chromium.Open(t), darkroom: startUp(t, "--stage", "3")}
	o := openOperations(t, w.site)
	o.mustPress("visitors", "0")
	w.Go(w.site + "/login?next=/settings")
	w.Fill("[name=handle]", "ingrid")
	w.Fill("[name=password]", stack.Password)
	w.follow("main button")

	for _, w.width = range []int{1280, 390} {
		w.Resize(w.width, 800)
		w.avatarFollowsTheName()
		w.refusedUploadKeepsItsInput()
		w.Go(w.site + "/ops")
		w.onlyAClickKills()
		w.nextNamesTheKilledProcess()
		w.logSearchFindsACopiedRow()
	}

	o.mustPress("next", "4")
	if o.press("kill", "web-1") < 400 {
		t.Error("a process was killed while a stage was being added")
	}
	w.WaitText("#stages h2", "4 of")
	w.end()
}

// follow clicks an element that loads another page.
func (w window) follow(selector string) { w.Load(func() { w.Click(selector) }) }

// checkLayout fails if the page is wider than the window.
func (w window) checkLayout(name string) {
	w.Screenshot(fmt.Sprint("darkroom-", name, "-", w.width))
	if got := w.Eval("document.documentElement.scrollWidth").(float64); got > float64(w.width) {
		w.t.Errorf("%s: the page is %v pixels wide in a window of %d", name, got, w.width)
	}
}

func (w window) avatarFollowsTheName() {
	for _, initial := range []string{"Z", "Å"} {
		w.Go(w.site + "/settings")
		w.Fill("[name=name]", initial+"sa Berg")
		w.follow("main button")
		w.WaitText(".top .face", initial)
	}
	w.checkLayout("renamed")
}

func (w window) refusedUploadKeepsItsInput() {
	input := map[string]string{"title": "Pier", "place": "Österreich", "price": "31", "crop": "16:9", "sharpen": "2", "blur": "3"}
	for size, message := range map[int]string{15e6: "larger than 12 MiB", 100: "neither a JPEG nor a PNG"} {
		file := filepath.Join(w.t.TempDir(), "picture.jpg")
		if err := os.WriteFile(file, make([]byte, size), 0o600); err != nil {
			w.t.Fatal(err)
		}
		w.Go(w.site + "/upload")
		for name, value := range input {
			w.Fill("[name="+name+"]", value)
		}
		var field struct{ Result struct{ ObjectID string } }
		w.Call("Runtime.evaluate", chromium.Params{"expression": "document.querySelector('[type=file]')"}, &field)
		w.Call("DOM.setFileInputFiles", chromium.Params{"objectId": field.Result.ObjectID, "files": []string{file}}, nil)
		w.follow("main button")

		w.WaitText("[role=alert]", message)
		for name, want := range input {
			if got := w.Eval("document.querySelector('[name=" + name + "]').value"); got != want {
				w.t.Errorf("after a file of %d bytes, the %s is %q, want %q", size, name, got, want)
			}
		}
		w.checkLayout(fmt.Sprint("upload-", size))
	}
}

const (
	killButton  = "[data-action=kill][data-target=web-2]"
	startButton = "[data-action=restart][data-target=web-2].on"
)

func (w window) onlyAClickKills() {
	w.Eval("window.sent = 0; { const send = fetch; window.fetch = (...args) => (sent++, send(...args)) }")
	x, y := w.Center(killButton)
	for _, button := range []string{"right", "middle"} {
		w.Mouse("mousePressed", button, x, y)
		w.Mouse("mouseReleased", button, x, y)
	}
	w.Call("Input.synthesizeScrollGesture", chromium.Params{"x": x, "y": y, "yDistance": 100}, nil) // by touch on a phone
	if sent := w.Eval("sent"); sent != 0.0 {
		w.t.Fatalf("other buttons and scrolling sent %v requests", sent)
	}

	// A slow click must survive the update of its panel, which comes once per second.
	x, y = w.Center(killButton)
	w.Mouse("mousePressed", "left", x, y)
	time.Sleep(1200 * time.Millisecond)
	w.Mouse("mouseReleased", "left", x, y)
	w.Center(startButton)
	w.checkLayout("killed")
}

func (w window) nextNamesTheKilledProcess() {
	w.Click("[data-action=next]")
	w.WaitText("#stages", "start web-2 first")
	w.checkLayout("next")
	w.Click(startButton)
	w.Center(killButton)
}

func (w window) logSearchFindsACopiedRow() {
	w.Fill("#search [name=text]", "/upload")
	w.Click("#search button")
	w.WaitText("#logs", "path=/upload")
	row := w.Eval("document.querySelector('#logs tr:last-child').innerText").(string)
	w.Fill("#search [name=text]", strings.ReplaceAll(row, "\n", " ")) // as pasting does
	w.Click("#search button")
	w.Wait("document.querySelectorAll('#logs tr').length == 2") // the heading and that row
	w.Center("#logs")
	w.checkLayout("logs")
}
