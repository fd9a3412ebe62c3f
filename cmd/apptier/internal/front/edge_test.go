package front

import (
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestAssetsGoToTheEdgeAndFallBackToTheOrigin(t *testing.T) {
	edge := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, "edge")
		if r.URL.Path == "/img/cut" {
			w.(http.Flusher).Flush()
			panic(http.ErrAbortHandler)
		}
	}))
	defer edge.Close()
	origin := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "origin") }))
	defer origin.Close()
	f := New(Options{Log: slog.New(slog.DiscardHandler)})
	f.use([]Region{{Servers: []string{origin.Listener.Addr().String()}, Edge: edge.Listener.Addr().String()}})
	f.look(t.Context(), edge.Client())
	for _, c := range [][3]string{
		{"GET", "/img/1", "edge"}, {"GET", "/static/a", "edge"}, {"GET", "/photo/1", "origin"}, {"PURGE", "/img/1", "origin"},
		{"GET", "/img/cut", "origin"}, {"GET", "/img/1", "origin"},
	} {
		w := httptest.NewRecorder()
		if f.ServeHTTP(w, httptest.NewRequest(c[0], c[1], nil)); w.Body.String() != c[2] {
			t.Errorf("%s %s was answered by %q, want %s", c[0], c[1], w.Body, c[2])
		}
	}
}
