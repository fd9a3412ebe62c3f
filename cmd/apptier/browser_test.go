package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/client/cachetest"
	"github.com/cachedserver/cached/cmd/apptier/internal/picture"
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

// widths are those of a desktop and a phone, in pixels.
var widths = []int{1280, 390}

// TestDarkroomInABrowser checks the behaviour that depends on a browser, on a desktop and on a phone.
func TestDarkroomInABrowser(t *testing.T) {
	suite.Long(t)
	page := chromium.Open(t)
	for _, width := range widths {
		t.Run(fmt.Sprint("Shop", width), func(t *testing.T) { useTheShop(t, page.For(t), width) })
	}

	w := window{Page: page, darkroom: startUp(t, "--stage", "3")}
	o := openOperations(t, w.site)
	o.mustPress("visitors", "0")
	w.signInWithForm()

	for _, w.width = range widths {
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

// useTheShop runs on a database of its own, because simulated visitors would change the totals.
func useTheShop(t *testing.T, page *chromium.Page, width int) {
	s := newSite(t)
	w := window{page, s.serve(nil), width} // stage 1
	w.Resize(width, 800)
	w.signOutRevokesTheCookie()

	w.darkroom = s.serve(cachetest.NewServer(t)) // stage 2
	w.signInWithForm()
	w.uploadIsPublishedAfterLeaving()
	w.searchFollowsARename()
	w.totalsFollowAPurchase()
	w.listsHavePages(s)
	w.Go("about:blank") // stops loading images before the servers close
}

func (w window) signInWithForm() {
	w.Go(w.site + "/login?next=/settings")
	w.Fill("[name=handle]", "ingrid")
	w.Fill("[name=password]", stack.Password)
	w.follow("main button")
	w.WaitText("h1", "Your profile")
}

// chooseFile puts a file with this content into the upload form.
func (w window) chooseFile(content []byte) {
	file := filepath.Join(w.t.TempDir(), "picture.jpg")
	if err := os.WriteFile(file, content, 0o600); err != nil {
		w.t.Fatal(err)
	}
	var field struct{ Result struct{ ObjectID string } }
	w.Call("Runtime.evaluate", chromium.Params{"expression": "document.querySelector('[type=file]')"}, &field)
	w.Call("DOM.setFileInputFiles", chromium.Params{"objectId": field.Result.ObjectID, "files": []string{file}}, nil)
}

// texts returns the text of every element that matches a CSS selector.
func (w window) texts(selector string) (texts []string) {
	for _, text := range w.Eval(fmt.Sprintf("Array.from(document.querySelectorAll(%q), e => e.textContent)", selector)).([]any) {
		texts = append(texts, text.(string))
	}
	return texts
}

// reloadUntil reloads the page until an element contains text. Its timeout is far below the TTL of cached values, so
// only an invalidation can satisfy it. TestEveryPageEqualsTheUncachedPageAfterAWrite checks the exact bound.
func (w window) reloadUntil(selector, text string) {
	w.t.Helper()
	for end := time.Now().Add(10 * time.Second); ; {
		got := strings.Join(w.texts(selector), "\n")
		if strings.Contains(got, text) {
			return
		}
		if time.Now().After(end) {
			w.t.Fatalf("%s: %s shows %q, want %q", w.Eval("location.href"), selector, got, text)
		}
		w.Load(func() { w.Call("Page.reload", chromium.Params{}, nil) })
	}
}

// search types text into the search field of the header, and presses Enter.
func (w window) search(text string) {
	w.Fill(".find input", "")
	w.Click(".find input")
	w.Call("Input.insertText", chromium.Params{"text": text}, nil)
	w.Load(func() { w.Call("Input.dispatchKeyEvent", chromium.Params{"type": "char", "text": "\r"}, nil) })
	w.WaitText("h1", text)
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

func (w window) signOutRevokesTheCookie() {
	w.signInWithForm()
	var saved struct{ Cookies []chromium.Params }
	w.Call("Network.getCookies", chromium.Params{}, &saved)
	reuse := func(want string) {
		w.Call("Network.clearBrowserCookies", chromium.Params{}, nil)
		w.Call("Network.setCookies", chromium.Params{"cookies": saved.Cookies}, nil)
		w.Go(w.site + "/settings")
		w.WaitText("h1", want)
	}

	reuse("Your profile") // shows that the copy works
	w.follow("[action='/logout'] button")
	reuse("Sign in")
}

// uploadTitle is the title of the photo that the later steps search for and buy.
const uploadTitle = "Left alone"

func (w window) uploadIsPublishedAfterLeaving() {
	jpeg, err := picture.JPEG("sea", 1, 300, 200)
	if err != nil {
		w.t.Fatal(err)
	}
	w.Go(w.site + "/") // caches the gallery without the photo
	w.follow(".top [href='/upload']")
	w.Fill("[name=title]", uploadTitle)
	w.Fill("[name=place]", "Österreich")
	w.chooseFile(jpeg)
	w.follow("main button")

	w.follow(".brand")
	w.reloadUntil(".card b", uploadTitle)
	w.checkLayout("published")
}

func (w window) searchFollowsARename() {
	w.search("Österreich")
	w.reloadUntil(".card", uploadTitle+"Ingrid") // caches the old name
	w.search("Åsa")
	w.WaitText(".empty", "Nothing") // caches the empty result

	w.follow(".top .face")
	w.Fill("[name=name]", "Åsa Berg")
	w.follow("main button")
	for _, text := range []string{"Åsa", "åsa", "Österreich"} {
		w.search(text)
		w.reloadUntil(".card", uploadTitle+"Åsa Berg")
	}
	w.checkLayout("search")
}

func (w window) totalsFollowAPurchase() {
	const soldOnProfile, leftOnPhoto = ".profile dl div:last-child dd", ".buy b"
	number := func(selector string) int {
		n, err := strconv.Atoi(strings.Join(w.texts(selector), " "))
		if err != nil {
			w.t.Fatalf("%s: %v", selector, err)
		}
		return n
	}
	w.Go(w.site + "/u/ingrid")
	sold := number(soldOnProfile)
	w.follow(".card")
	left := number(leftOnPhoto)
	w.follow(".buy button")

	w.WaitText(".orders", uploadTitle)
	w.follow(".orders a")
	w.reloadUntil(".buy", fmt.Sprint(left-1, " of "))
	w.reloadUntil(".artist", fmt.Sprintf("· %d licence", sold+1))
	w.follow(".artist")
	w.reloadUntil(soldOnProfile, fmt.Sprint(sold+1))
	w.checkLayout("totals")
}

// listsHavePages signs in as a user whose pages are not cached yet, because site.publish invalidates nothing.
func (w window) listsHavePages(s site) {
	const count = 53
	cookie := w.signInAs("mateo", "")
	var want []string
	for i := range count {
		want = append(want, fmt.Sprintf("Item %02d", i))
		w.buy(fmt.Sprint(s.publish(2, want[i], "Oslo")), cookie, 1)
	}
	name, value, _ := strings.Cut(cookie, "=")
	w.Call("Network.setCookie", chromium.Params{"url": w.site, "name": name, "value": value}, nil)

	const older = ".pages a:last-child"
	for list, path := range map[string]string{"licences": "/orders", "profile": "/u/mateo"} {
		w.Go(w.site + path)
		got := w.texts("main a b")
		for page := 1; page < count && len(w.texts(older)) > 0; page++ {
			w.follow(older)
			got = append(got, w.texts("main a b")...)
		}
		got = slices.DeleteFunc(got, func(title string) bool { return !strings.HasPrefix(title, "Item ") })
		if slices.Sort(got); !slices.Equal(got, want) {
			w.t.Errorf("the pages of %s show %q, want each of %d items once", path, got, count)
		}
		w.checkLayout(list)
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
		w.Go(w.site + "/upload")
		for name, value := range input {
			w.Fill("[name="+name+"]", value)
		}
		w.chooseFile(make([]byte, size))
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
