package edge

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/pquerna/cachecontrol/cacheobject"

	"github.com/cachedserver/cached/cmd/apptier/internal/request"
)

const (
	maxBody = 4 << 20
	// staleIfError is how long a stale response may stand in for the origin, unless the origin sets another limit.
	staleIfError = time.Hour
)

// origin is a placeholder. Options.Origin replaces the host.
var origin = url.URL{Scheme: "http", Host: "origin"}

var errUncacheable = errors.New("the response is not cacheable")

// storedHeaders describe the content. Other headers belong to one connection or request.
var storedHeaders = []string{"Cache-Control", "Content-Type", "Content-Encoding", "Content-Security-Policy", "Etag", "Last-Modified", "X-Content-Type-Options"}

// response is a response of the origin that any visitor may receive.
type response struct {
	Status int // 200, or 304 after a revalidation
	Header http.Header
	Body   []byte

	Generated   time.Time
	FreshUntil  time.Time
	UsableUntil time.Time // if the origin is down
}

// retention is how long the cache keeps the response.
func (r response) retention() time.Duration { return max(time.Until(r.UsableUntil), staleIfError) }

// fetch requests a URL without any visitor's cookies or credentials. If stale has an ETag, the request is conditional.
func (e *Edge) fetch(ctx context.Context, u *url.URL, stale http.Header) (response, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, origin.String()+u.RequestURI(), nil)
	if err != nil {
		return response{}, err
	}
	req.Header.Set(request.Header, request.ID(ctx))
	etag := stale.Get("ETag")
	if etag != "" {
		req.Header.Set("If-None-Match", etag)
	}
	e.fetches.Add(1)
	resp, err := e.o.Origin.RoundTrip(req)
	if err != nil {
		return response{}, err
	}
	defer resp.Body.Close()
	header := http.Header{}
	switch {
	case resp.StatusCode >= http.StatusInternalServerError:
		return response{}, fmt.Errorf("the origin returned %s", resp.Status)
	case resp.StatusCode == http.StatusNotModified && etag != "":
		maps.Copy(header, stale)
	case resp.StatusCode != http.StatusOK:
		return response{}, errUncacheable
	}
	maps.Copy(header, resp.Header)
	r, err := newResponse(resp.StatusCode, header)
	if err == nil {
		r.Body, err = io.ReadAll(io.LimitReader(resp.Body, maxBody+1))
	}
	if len(r.Body) > maxBody {
		err = errUncacheable
	}
	return r, err
}

// newResponse applies the rules of RFC 9111 for shared caches. It does not guess a lifetime if the origin gives none.
func newResponse(status int, h http.Header) (response, error) {
	c, err := cacheobject.ParseResponseCacheControl(strings.Join(h.Values("Cache-Control"), ", "))
	if err != nil || c.PrivatePresent || c.NoStore || len(c.NoCache) > 0 || h["Set-Cookie"] != nil || h["Vary"] != nil {
		return response{}, errUncacheable
	}
	fresh, grace := time.Duration(c.MaxAge)*time.Second, staleIfError // the parser returns -1 for absent directives
	switch {
	case c.NoCachePresent:
		fresh = 0
	case c.SMaxAge >= 0:
		fresh = time.Duration(c.SMaxAge) * time.Second
	case c.MaxAge < 0:
		return response{}, errUncacheable
	}
	if c.StaleIfError >= 0 {
		grace = time.Duration(c.StaleIfError) * time.Second
	} else if c.NoCachePresent || c.MustRevalidate || c.ProxyRevalidate || c.SMaxAge >= 0 {
		grace = 0
	}
	age, _ := strconv.ParseUint(h.Get("Age"), 10, 31) // 0 if absent or malformed
	r := response{Status: status, Header: http.Header{}, Generated: time.Now().Add(-time.Duration(age) * time.Second)}
	r.FreshUntil, r.UsableUntil = r.Generated.Add(fresh), r.Generated.Add(fresh+grace)
	for _, name := range storedHeaders {
		if h[name] != nil {
			r.Header[name] = h[name]
		}
	}
	return r, nil
}
