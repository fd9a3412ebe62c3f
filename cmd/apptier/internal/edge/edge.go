// Package edge is Darkroom's CDN: an HTTP cache for images and static files that keeps its responses in cached.
//
// The SDK does the hard parts. GetOrLoad makes concurrent requests share one fetch from the origin. Each response
// is tagged with its path, so one InvalidateTags purges all versions of a URL and discards the fetches in flight.
package edge

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/internal/errtext"
)

// maxURL limits the length of cache keys.
const maxURL = 1024

// Tag returns the tag that purges a path, whatever the query string.
func Tag(path string) string { return "cdn:" + url.PathEscape(path) }

// Options configure an Edge.
type Options struct {
	Name   string            // shown in Cache-Status
	Origin http.RoundTripper // chooses a web server for each request
	Client *client.Client
	Space  string // prefix of the cache keys
	Log    *slog.Logger
}

// Edge is an http.Handler for GET and HEAD requests.
type Edge struct {
	o Options

	// responses outlive their max-age, so that they can be revalidated, or served while the origin is down.
	responses *client.Cache[response]
	// revalidations holds the origin's answers to conditional requests, for as long as they are fresh.
	revalidations *client.Cache[response]

	requests, fetches atomic.Int64
}

// New returns an Edge.
func New(o Options) *Edge {
	direct := client.LoadDirect(16)
	return &Edge{
		o:         o,
		responses: client.NewCache(o.Client, o.Space+"cdn", client.Gob[response](), client.Policy{LoadTimeout: 15 * time.Second, OnDown: direct}),
		// The negative default TTL keeps an answer with no freshness left from being stored.
		revalidations: client.NewCache(o.Client, o.Space+"cdn-revalidation", client.Gob[response](),
			client.Policy{TTL: -time.Second, LoadTimeout: 2 * time.Second, OnDown: direct}),
	}
}

// Stats counts the requests that an edge has received, and those that it has sent to the origin.
type Stats struct{ Requests, Fetches int64 }

// Stats returns the counts since the edge started.
func (e *Edge) Stats() Stats { return Stats{e.requests.Load(), e.fetches.Load()} }

// ServeHTTP answers from the cache if it can, and otherwise from the origin.
func (e *Edge) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	e.requests.Add(1)
	switch stored, status, err := e.lookup(r.Context(), r.URL); {
	case errors.Is(err, errUncacheable):
		e.passThrough(w, r)
	case err != nil:
		e.fail(w, r, err)
	default:
		maps.Copy(w.Header(), stored.Header.Clone())
		w.Header().Set("Age", strconv.Itoa(int(max(0, time.Since(stored.Generated).Seconds()))))
		w.Header().Set("Cache-Status", fmt.Sprintf("%q; %s; ttl=%.0f", e.o.Name, status, time.Until(stored.FreshUntil).Seconds()))
		modified, _ := http.ParseTime(stored.Header.Get("Last-Modified")) // ServeContent ignores the zero time
		http.ServeContent(w, r, "", modified, bytes.NewReader(stored.Body))
	}
}

// lookup returns the response for a URL, and the parameters for its Cache-Status header (RFC 9211).
func (e *Edge) lookup(ctx context.Context, u *url.URL) (response, string, error) {
	if len(u.RequestURI()) > maxURL {
		return response{}, "", errUncacheable
	}
	stored, meta, err := e.responses.GetOrLoad(ctx, u.RequestURI(), func(ctx context.Context) (client.Loaded[response], error) {
		r, err := e.fetch(ctx, u, nil)
		return client.Loaded[response]{Value: r, TTL: r.retention(), Tags: []string{Tag(u.Path)}}, err
	})
	switch {
	case err != nil || meta.Source != client.FromServer:
		return stored, "fwd=uri-miss", err
	case time.Now().Before(stored.FreshUntil):
		return stored, "hit", nil
	}
	return e.revalidate(ctx, u, stored)
}

// revalidate asks the origin whether a stale response is still current.
func (e *Edge) revalidate(ctx context.Context, u *url.URL, stale response) (response, string, error) {
	id := u.RequestURI() + " " + stale.Header.Get("ETag")
	answer, meta, err := e.revalidations.GetOrLoad(ctx, id, func(ctx context.Context) (client.Loaded[response], error) {
		r, err := e.fetch(ctx, u, stale.Header)
		return client.Loaded[response]{Value: r, TTL: time.Until(r.FreshUntil), Tags: []string{Tag(u.Path)}}, err
	})
	switch {
	case err != nil && !errors.Is(err, errUncacheable):
		if time.Now().Before(stale.UsableUntil) {
			err = nil
		}
		return stale, "fwd=stale; detail=origin-down", err
	case err != nil || answer.Status != http.StatusNotModified:
		return answer, "fwd=stale", errtext.Join(err, e.responses.Invalidate(ctx, u.RequestURI()))
	}
	if answer.Body = stale.Body; meta.Source == client.FromServer {
		return answer, "hit", nil
	}
	return answer, "fwd=stale; fwd-status=304", nil
}

// passThrough sends the visitor's own request to the origin. The response is not shared with other visitors.
func (e *Edge) passThrough(w http.ResponseWriter, r *http.Request) {
	e.fetches.Add(1)
	w.Header().Set("Cache-Status", fmt.Sprintf("%q; fwd=bypass", e.o.Name))
	proxy := httputil.ReverseProxy{Transport: e.o.Origin, ErrorHandler: e.fail, Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(&origin) }}
	proxy.ServeHTTP(w, r)
}

func (e *Edge) fail(w http.ResponseWriter, r *http.Request, err error) {
	if r.Context().Err() == nil {
		e.o.Log.WarnContext(r.Context(), "cannot serve a file from the cache or the origin", "path", r.URL.Path, "err", err)
	}
	http.Error(w, "The file is temporarily unavailable.", http.StatusBadGateway)
}
