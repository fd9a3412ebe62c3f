package request

import (
	"log/slog"
	"net/http"
	"time"
)

// Observe calls done for each request that next has answered.
func Observe(next http.Handler, done func(r *http.Request, status int, took time.Duration)) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		began, seen := time.Now(), &observed{w, http.StatusOK}
		defer func() { done(r, seen.status, time.Since(began)) }()
		next.ServeHTTP(seen, r)
	})
}

// Log logs a request that has changed something or was slow. Metrics say enough about the others.
func Log(log *slog.Logger, r *http.Request, status int, took time.Duration) {
	const slow = time.Second
	if r.Method != http.MethodGet && r.Method != http.MethodHead || took >= slow {
		log.InfoContext(r.Context(), "request", "method", r.Method, "path", r.URL.Path, "status", status, "took", took.String())
	}
}

// observed notes the status of an answer.
type observed struct {
	http.ResponseWriter
	status int
}

func (o *observed) WriteHeader(status int) {
	if status >= http.StatusOK { // not one that another follows
		o.status = status
	}
	o.ResponseWriter.WriteHeader(status)
}

// Unwrap is for http.ResponseController.
func (o *observed) Unwrap() http.ResponseWriter { return o.ResponseWriter }

// Begin gives each request an ID of its own, whatever its sender says, and tells it in the answer. It stands at
// the front.
func Begin(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		id := New()
		r = r.WithContext(With(r.Context(), id))
		r.Header.Set(Header, id)
		w.Header().Set(Header, id)
		next.ServeHTTP(w, r)
	})
}

// Continue takes the ID that the front has given, or begins where there is no front.
func Continue(next http.Handler) http.Handler {
	begin := Begin(next)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		id := r.Header.Get(Header)
		if !Valid(id) {
			begin.ServeHTTP(w, r)
			return
		}
		next.ServeHTTP(w, r.WithContext(With(r.Context(), id)))
	})
}
