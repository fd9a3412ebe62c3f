package front

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
)

// server is a web server that says its name, and can be ill.
func server(t *testing.T, name string, ill *bool) string {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("X-Served-By", name)
		if ill != nil && *ill {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	t.Cleanup(s.Close)
	return strings.TrimPrefix(s.URL, "http://")
}

// visit is a visitor with this cookie; it returns who answered, and the cookie that he has then.
func visit(t *testing.T, f *Front, cookie string) (by, kept string) {
	t.Helper()
	r, w := httptest.NewRequest(http.MethodGet, "/", nil), httptest.NewRecorder()
	if cookie != "" {
		r.AddCookie(&http.Cookie{Name: regionCookie, Value: cookie})
	}
	f.ServeHTTP(w, r)
	for _, c := range w.Result().Cookies() {
		cookie = c.Value
	}
	return w.Header().Get("X-Served-By"), cookie
}

func TestNewVisitorsGetARegionByWeightAndKeepItWhileItAnswers(t *testing.T) {
	ill := false
	file := filepath.Join(t.TempDir(), "routes.json")
	regions := []Region{{"north", 70, []string{server(t, "north", &ill)}, ""}, {"south", 30, []string{server(t, "south", nil)}, ""}}
	if err := WriteRoutes(file, regions); err != nil {
		t.Fatal(err)
	}
	f := New(Options{Routes: file, Log: slog.New(slog.NewTextHandler(t.Output(), nil))})
	f.look(t.Context(), http.DefaultClient)
	answered := map[string]int{}
	for range 100 {
		by, cookie := visit(t, f, "")
		if answered[by]++; cookie != by {
			t.Fatalf("served by %s, told to come back to %q", by, cookie)
		}
	}
	if answered["north"] != 70 || answered["south"] != 30 {
		t.Errorf("100 new visitors: %v", answered)
	}
	for range 10 {
		if by, _ := visit(t, f, "south"); by != "south" {
			t.Fatalf("a visitor of the south is served by %s", by)
		}
	}

	regions[0].Weight = 0
	if err := WriteRoutes(file, regions); err != nil {
		t.Fatal(err)
	}
	f.look(t.Context(), http.DefaultClient)
	for _, cookie := range []string{"", "", "north"} {
		if by, kept := visit(t, f, cookie); by != "south" || kept != "south" {
			t.Errorf("while the north has no weight a visitor of %q is served by %s, and kept in %q", cookie, by, kept)
		}
	}

	regions[0].Weight = 70
	if err := WriteRoutes(file, regions); err != nil {
		t.Fatal(err)
	}
	f.look(t.Context(), http.DefaultClient)
	ill = true
	if by, cookie := visit(t, f, "north"); by != "south" || cookie != "south" {
		t.Errorf("while the north is ill its visitor is served by %s, and kept in %q", by, cookie)
	}
}

func TestTheFrontTakesNewRoutesWhileItServes(t *testing.T) {
	file := filepath.Join(t.TempDir(), "routes.json")
	f := New(Options{Routes: file, Log: slog.New(slog.NewTextHandler(t.Output(), nil))})
	if by, _ := visit(t, f, ""); by != "" {
		t.Fatalf("served by %q, and there is nobody", by)
	}
	for _, name := range []string{"first", "second"} {
		if err := WriteRoutes(file, []Region{{name, 1, []string{server(t, name, nil)}, ""}}); err != nil {
			t.Fatal(err)
		}
		f.look(t.Context(), http.DefaultClient)
		if by, cookie := visit(t, f, ""); by != name || cookie != "" {
			t.Errorf("served by %q and told to stay in %q, want %s and nothing", by, cookie, name)
		}
	}
}

// TestAPageWhoseServerEndsIsAskedOfOneThatHasComeMeanwhile: the only server was replaced
// while it made the page.
func TestAPageWhoseServerEndsIsAskedOfOneThatHasComeMeanwhile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "routes.json")
	route := func(addr string) {
		if err := WriteRoutes(file, []Region{{"1", 1, []string{addr}, ""}}); err != nil {
			t.Error(err)
		}
	}
	var f *Front
	old := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		route(server(t, "new", nil))
		f.read()
		panic(http.ErrAbortHandler)
	}))
	defer old.Close()
	route(strings.TrimPrefix(old.URL, "http://"))
	f = New(Options{Routes: file, Log: slog.New(slog.NewTextHandler(t.Output(), nil))})
	if by, _ := visit(t, f, ""); by != "new" {
		t.Errorf("served by %q", by)
	}
}
