package front

import (
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
)

// pageThrough asks for a page through a front of two servers. The first that is asked dies after
// cut bytes, unless cut is 0.
func pageThrough(t *testing.T, page string, cut int) string {
	t.Helper()
	var died atomic.Bool
	serve := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/html; charset=utf-8")
		if cut > 0 && !died.Swap(true) {
			_, _ = io.WriteString(w, page[:cut])
			w.(http.Flusher).Flush()
			panic(http.ErrAbortHandler)
		}
		_, _ = io.WriteString(w, page)
	})
	var addrs []string
	for range 2 {
		s := httptest.NewServer(serve)
		defer s.Close()
		addrs = append(addrs, s.Listener.Addr().String())
	}
	w := httptest.NewRecorder()
	New(Options{Servers: addrs, Log: slog.New(slog.DiscardHandler)}).ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil))
	return w.Body.String()
}

func TestAPageThatIsCutOffIsAskedOfAnotherServer(t *testing.T) {
	const page = "<p>the whole page</p>"
	if got := pageThrough(t, page, 6); got != page {
		t.Errorf("the visitor got %q", got)
	}
}

func TestAPageBeyondTheBufferArrivesWhole(t *testing.T) {
	page := strings.Repeat("0123456789", mostPage/5)
	if got := pageThrough(t, page, 0); got != page {
		t.Errorf("the visitor got %d of %d bytes", len(got), len(page))
	}
}
