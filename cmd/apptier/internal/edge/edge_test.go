package edge

import (
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/client/cachetest"
)

// site is an edge and its origin, which serves one body at every URL.
type site struct {
	t      *testing.T
	edge   *Edge
	body   string
	header []string // "Name: value"
	down   bool
	sent   func() // runs once, after the origin has made a response
}

func newSite(t *testing.T, header ...string) *site {
	c, err := client.Dial(t.Context(), cachetest.NewServer(t).URL())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	s := &site{t: t, body: "first", header: header}
	s.edge = New(Options{Name: "edge", Origin: s, Client: c, Log: slog.New(slog.DiscardHandler)})
	return s
}

func addHeaders(h http.Header, lines []string) {
	for _, line := range lines {
		name, value, _ := strings.Cut(line, ": ")
		h.Add(name, value)
	}
}

func (s *site) RoundTrip(r *http.Request) (*http.Response, error) {
	if s.down {
		return nil, errors.New("connection refused")
	}
	w := httptest.NewRecorder()
	addHeaders(w.Header(), s.header)
	w.Header().Set("ETag", `"`+s.body[:5]+`"`)
	http.ServeContent(w, r, "", time.Time{}, strings.NewReader(s.body+r.Header.Get("Cookie")))
	if sent := s.sent; sent != nil {
		s.sent = nil
		sent()
	}
	return w.Result(), nil
}

func (s *site) get(target string, header ...string) *httptest.ResponseRecorder {
	r, w := httptest.NewRequest(http.MethodGet, target, nil), httptest.NewRecorder()
	addHeaders(r.Header, header)
	s.edge.ServeHTTP(w, r)
	return w
}

func (s *site) expect(w *httptest.ResponseRecorder, code int, body, status string) {
	s.t.Helper()
	if got := w.Header().Get("Cache-Status"); w.Code != code || w.Body.String() != body || !strings.HasPrefix(got, `"edge"; `+status) {
		s.t.Errorf("with %q: got %d %.20q (%s), want %d %.20q (%s)", s.header, w.Code, w.Body, got, code, body, status)
	}
}

func TestConditionalAndRangeRequestsAreServedFromTheCache(t *testing.T) {
	s := newSite(t, "Cache-Control: max-age=9000", "Age: 1000")
	s.expect(s.get("/a", "Range: bytes=0-1", "Cookie: secret"), 206, "fi", "fwd=uri-miss")
	s.expect(s.get("/a"), 200, "first", "hit")
	s.expect(s.get("/a", `If-None-Match: "first"`), 304, "", "hit")
	s.expect(s.get("/a", "Range: bytes=2-", `If-Range: "first"`), 206, "rst", "hit")
	if age := s.get("/a").Header().Get("Age"); len(age) != 4 || age[0] != '1' {
		t.Errorf("Age = %q, want a little over 1000", age)
	}
	if n := s.edge.Stats().Fetches; n != 1 {
		t.Errorf("%d fetches, want 1", n)
	}
}

func TestUncacheableResponsesAreNeverShared(t *testing.T) {
	const public = "Cache-Control: max-age=60"
	s := newSite(t)
	for _, s.header = range [][]string{
		nil, {public + ", PRIVATE"}, {public, "Cache-Control: no-store"}, {public + `, private="X"`}, {public + "x"},
		{public, "Set-Cookie: a=b"}, {public, "Vary: Cookie"},
	} {
		for _, cookie := range []string{"ann", "bob"} {
			s.expect(s.get("/a", "Cookie: "+cookie), 200, "first"+cookie, "fwd=bypass")
		}
	}
	s.header = []string{public}
	s.expect(s.get("/"+strings.Repeat("a", maxURL)), 200, "first", "fwd=bypass")
	s.body = strings.Repeat("x", maxBody+2)
	s.expect(s.get("/a"), 200, s.body, "fwd=bypass")
	if keys, err := s.edge.o.Client.Get(t.Context(), "cdn:/a"); !errors.Is(err, client.ErrNotFound) {
		t.Errorf("the cache holds %.20q, error %v", keys, err)
	}
}

func TestStaleResponsesAreRevalidated(t *testing.T) {
	s := newSite(t, "Cache-Control: no-cache")
	s.expect(s.get("/a"), 200, "first", "fwd=uri-miss")
	s.expect(s.get("/a"), 200, "first", "fwd=stale; fwd-status=304")
	s.body = "other"
	s.expect(s.get("/a"), 200, "other", "fwd=stale")
	s.expect(s.get("/a"), 200, "other", "fwd=uri-miss")
	s.header = []string{"Cache-Control: max-age=0, s-maxage=600"}
	s.expect(s.get("/a"), 200, "other", "fwd=stale; fwd-status=304")
	s.expect(s.get("/a"), 200, "other", "hit")
}

func TestStaleResponsesStandInForTheOriginIfAllowed(t *testing.T) {
	for directives, want := range map[string]int{
		"max-age=60": 200, "max-age=60, stale-if-error=900": 200,
		"max-age=60, stale-if-error=9": 502, "max-age=60, must-revalidate": 502, "s-maxage=60": 502, "no-cache": 502,
	} {
		s := newSite(t, "Cache-Control: "+directives, "Age: 100")
		s.get("/a")
		s.down = true
		if w := s.get("/a"); want == 200 {
			s.expect(w, 200, "first", "fwd=stale; detail=origin-down")
		} else if w.Code != want {
			t.Errorf("%s: status %d, want %d", directives, w.Code, want)
		}
	}
}

func TestAResponseThatTurnedPrivateIsNotServedStale(t *testing.T) {
	s := newSite(t, "Cache-Control: max-age=0")
	s.get("/a")
	s.header = []string{"Cache-Control: private"}
	s.expect(s.get("/a"), 200, "first", "fwd=bypass")
	if s.down = true; s.get("/a").Code != http.StatusBadGateway {
		t.Error("the stored response is still served")
	}
}

func TestPurgeCoversAllVersionsAndFetchesInFlight(t *testing.T) {
	s := newSite(t, "Cache-Control: max-age=600")
	s.get("/a?v=1")
	s.get("/b")
	s.body = "other"
	s.expect(s.get("/a?v=1"), 200, "first", "hit")
	s.expect(s.get("/a?v=2"), 200, "other", "fwd=uri-miss")
	s.sent = func() {
		s.body = "third"
		if err := s.edge.o.Client.InvalidateTags(t.Context(), Tag("/a")); err != nil {
			t.Error(err)
		}
	}
	s.get("/a?v=3")
	for _, target := range []string{"/a?v=1", "/a?v=2", "/a?v=3"} {
		s.expect(s.get(target), 200, "third", "fwd=uri-miss")
	}
	s.expect(s.get("/b"), 200, "first", "hit")
}
