package main

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/client/cachetest"
	"github.com/cachedserver/cached/cmd/apptier/internal/database"
	"github.com/cachedserver/cached/cmd/apptier/internal/files"
	"github.com/cachedserver/cached/cmd/apptier/internal/metrics"
	"github.com/cachedserver/cached/cmd/apptier/internal/picture"
	"github.com/cachedserver/cached/cmd/apptier/internal/session"
	"github.com/cachedserver/cached/cmd/apptier/internal/shop"
	"github.com/cachedserver/cached/cmd/apptier/internal/stack"
	"github.com/cachedserver/cached/cmd/apptier/internal/web"
	"github.com/cachedserver/cached/internal/test/suite"
)

// site is the database of web servers that run in the test's process.
type site struct {
	t        *testing.T
	db       *database.DB
	pictures string
}

func newSite(t *testing.T) site {
	db, err := database.Open(t.Context(), database.Options{File: filepath.Join(t.TempDir(), "db")})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	if err := db.Seed(t.Context(), 30, session.HashPassword(stack.Password)); err != nil {
		t.Fatal(err)
	}
	return site{t, db, t.TempDir()}
}

// serve starts a web server. cache may be nil, as in stage 1.
func (s site) serve(cache *cachetest.Server) *darkroom {
	var c *client.Client
	if cache != nil {
		c = cache.Client(client.WithNearCache(nearBytes, shop.MaxStale))
	}
	clients, log := shop.Clients{Cache: c, State: c}, slog.New(slog.DiscardHandler)
	srv := &web.Server{Metrics: metrics.New(), DB: s.db, Client: c, Log: log, Faults: true,
		Shop:     shop.New(s.db, clients, files.Folder(s.pictures), log, "", nil),
		Sessions: web.NewSessions(clients, nil, time.Hour), Signer: session.Signer{Key: []byte("key"), TTL: time.Hour}}
	h, err := srv.Handler()
	if err != nil {
		s.t.Fatal(err)
	}
	listener := httptest.NewServer(h)
	s.t.Cleanup(listener.Close)
	return &darkroom{t: s.t, site: listener.URL}
}

// publish adds a photo without a picture, and without an invalidation.
func (s site) publish(artist int64, title, place string) int64 {
	u := database.Upload{ID: title, Artist: artist, Title: title, Place: place}
	if _, err := s.db.Publish(s.t.Context(), u, 3, 2, nil); err != nil {
		s.t.Fatal(err)
	}
	return u.PhotoID()
}

// submit posts a form, which must succeed with a redirect.
func (d *darkroom) submit(path, cookie string, form url.Values) *http.Response {
	d.t.Helper()
	resp, body := d.send(http.MethodPost, path, cookie, "application/x-www-form-urlencoded", strings.NewReader(form.Encode()))
	if resp.StatusCode != http.StatusSeeOther || strings.HasPrefix(resp.Header.Get("Location"), "/login?") {
		d.t.Fatalf("POST %s: status %d, %v: %s", path, resp.StatusCode, resp.Header, body)
	}
	return resp
}

// signInAs returns the Cookie header of a new session, which replaces the old one.
func (d *darkroom) signInAs(handle, old string) string {
	c := d.submit("/login", old, url.Values{"handle": {handle}, "password": {stack.Password}}).Cookies()[0]
	return c.Name + "=" + c.Value
}

var formToken = regexp.MustCompile(`name="request" value="\w+"`)

// view returns the status and body of a page, without the parts that differ in every response.
func (d *darkroom) view(path, cookie string, header ...string) string {
	resp, body := d.send(http.MethodGet, path, cookie, "", nil, header...)
	return resp.Status + "\n" + formToken.ReplaceAllString(body, "")
}

// checkFresh fails if a page differs from the uncached one later than shop.MaxStale after a write.
func (d *darkroom) checkFresh(path, cookie string, written time.Time) {
	d.t.Helper()
	for ; ; time.Sleep(20 * time.Millisecond) {
		late := time.Since(written) > shop.MaxStale
		cached, uncached := d.view(path, cookie), d.view(path, cookie, "X-Bypass", "1")
		if cached == uncached && !strings.HasPrefix(cached, "5") {
			return
		}
		if late {
			d.t.Fatalf("%s is stale or fails:\n%s\nwithout the cache:\n%s", path, cached, uncached)
		}
	}
}

// TestEveryPageEqualsTheUncachedPageAfterAWrite makes every kind of write in random order through two web servers. The
// check after one write also fills the caches for the next.
func TestEveryPageEqualsTheUncachedPageAfterAWrite(t *testing.T) {
	random := rand.New(rand.NewPCG(suite.Seed(t), 0))
	s, cache := newSite(t), cachetest.NewServer(t)
	for i := range shop.PerPage + 1 {
		s.publish(1, fmt.Sprint("Old ", i), "Oslo")
	}
	photos := []int64{s.publish(1, "First", "Oslo"), s.publish(2, "Second", "Lima")}
	jpeg, err := picture.JPEG("sea", 1, 200, 200)
	if err != nil {
		t.Fatal(err)
	}
	for _, photo := range photos { // puts them on the leaderboard
		if _, err := cache.Client().Do(t.Context(), "ZADD", "board:photos", 1, photo); err != nil {
			t.Fatal(err)
		}
	}

	// One session is a signed cookie from stage 1, and the other is in the cache.
	stage1, webs := s.serve(nil), []*darkroom{s.serve(cache), s.serve(cache)}
	signIn := func(user int, old string) string {
		return []*darkroom{stage1, webs[0]}[user].signInAs(database.HandleOf(user), old)
	}
	cookies := []string{signIn(0, ""), signIn(1, "")}
	words := []string{"Åsa", "Berg", "Österreich"}
	paths := []string{"/", "/?page=2", "/u/ingrid", "/u/ingrid?page=2", "/u/mateo", "/login", "/settings", "/upload", "/orders", "/me",
		"/search?q=oslo", "/search?q=oslo&page=2"}
	for _, word := range words {
		paths = append(paths, "/search?q="+url.QueryEscape(word))
	}
	for _, photo := range photos {
		paths = append(paths, fmt.Sprint("/photo/", photo), fmt.Sprint("/api/photo/", photo))
	}
	check := func(user int) {
		written := time.Now()
		for _, d := range webs {
			for _, path := range paths {
				d.checkFresh(path, cookies[user], written)
			}
		}
	}
	check(0)

	writes := []string{"/settings", "/upload", "/buy", "/logout", "/logout-everywhere"}
	for round := range suite.Generated(1, 20) {
		for _, n := range random.Perm(len(writes) * len(cookies)) {
			write, user := writes[n/len(cookies)], n%len(cookies)
			d, word := webs[random.IntN(len(webs))], words[random.IntN(len(words))]
			request := fmt.Sprintf("request-of-round-%d-%d", round, n)
			t.Logf("%s by user %d with %q", write, user, word)
			switch write {
			case "/upload":
				if resp, body := d.sendPicture(cookies[user], request, word, jpeg); resp.StatusCode != http.StatusAccepted {
					t.Fatalf("upload: status %d: %s", resp.StatusCode, body)
				}
			case "/buy":
				d.submit(fmt.Sprintf("/photo/%d/buy", photos[random.IntN(len(photos))]), cookies[user], url.Values{"request": {request}})
			default:
				d.submit(write, cookies[user], url.Values{"name": {word}, "city": {request}})
			}
			check(user)
			if strings.HasPrefix(write, "/logout") {
				cookies[user] = signIn(user, "")
			}
		}
	}
}

func TestSigningOutRevokesOnlyThatSignedCookie(t *testing.T) {
	s := newSite(t)
	stage1, stage2 := s.serve(nil), s.serve(cachetest.NewServer(t))
	for _, d := range []*darkroom{stage1, stage2} {
		kept, ended, replaced := stage1.signInAs("ingrid", ""), stage1.signInAs("ingrid", ""), stage1.signInAs("ingrid", "")
		d.view("/me", ended) // caches that it is valid
		d.submit("/logout", ended, nil)
		d.signInAs("mateo", replaced)
		for cookie, want := range map[string]string{kept: "200", ended: "401", replaced: "401"} {
			if got := d.view("/me", cookie); !strings.HasPrefix(got, want) {
				t.Errorf("got %s, want status %s", got, want)
			}
		}
	}
}

func TestSearchIgnoresCaseInEveryAlphabet(t *testing.T) {
	s := newSite(t)
	d := s.serve(nil)
	const many = "АБВГДЕЖЗИЙКЛМНОПРСТУФХЦЧШЩЪЫЬЭЮЯΑΒΓΔΕΖΗΘΙΚΛΜΝΞΟΠΡΣΤΥΦΧΨΩÀÁÂÃÄÅÆÇÈÉÊËÌÍÎÏÐÑÒÓÔÕÖØ"
	link := fmt.Sprintf(`href="/photo/%d"`, s.publish(1, "İstanbul "+many, "Österreich"))
	d.submit("/settings", d.signInAs("ingrid", ""), url.Values{"name": {"Åsa"}})
	for _, text := range []string{"Österreich", "österreich", "ÖSTERREICH", "Åsa", "åsa", "İstanbul", many, strings.ToLower(many)} {
		if !strings.Contains(d.view("/search?q="+url.QueryEscape(text), ""), link) {
			t.Errorf("a search for %q does not find the photo", text)
		}
	}
}

func TestPagesOfAListShowEveryItemOnce(t *testing.T) {
	s := newSite(t)
	d := s.serve(nil)
	cookie := d.signInAs("ingrid", "")
	item, older := regexp.MustCompile(`<b>Item \d+</b>`), regexp.MustCompile(`page=(\d+)">Older`)
	for count := 1; count <= 53; count++ {
		d.buy(fmt.Sprint(s.publish(1, fmt.Sprint("Item ", count), "Oslo")), cookie, 1)
		if count != 2*shop.PerPage && count != 53 {
			continue
		}
		for _, path := range []string{"/orders?page=", "/u/ingrid?page=", "/search?q=item&page="} {
			shown, distinct := 0, map[string]bool{}
			for next := []string{"", "1"}; next != nil; {
				page := d.view(path+next[1], cookie)
				if !strings.Contains(page, `href="/photo/`) {
					t.Fatalf("%s%s is empty", path, next[1])
				}
				for _, title := range item.FindAllString(page, -1) {
					shown, distinct[title] = shown+1, true
				}
				next = older.FindStringSubmatch(page)
			}
			if shown != count || len(distinct) != count {
				t.Errorf("%s shows %d items, %d of them distinct; want %d", path, shown, len(distinct), count)
			}
		}
	}
}

func TestAnUploadIsPublishedWithoutWorkersOrFurtherRequests(t *testing.T) {
	jpeg, err := picture.JPEG("sea", 1, 200, 200)
	if err != nil {
		t.Fatal(err)
	}
	for _, cache := range []*cachetest.Server{nil, cachetest.NewServer(t)} {
		d := newSite(t).serve(cache)
		d.sendPicture(d.signInAs("ingrid", ""), "a-request-of-the-test", "Left alone", jpeg)
		if !strings.Contains(d.view("/", ""), "Left alone") {
			t.Errorf("with a cache: %t: the upload is not on the home page", cache != nil)
		}
	}
}
