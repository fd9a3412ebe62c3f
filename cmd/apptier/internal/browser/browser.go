// Package browser is a visitor's browser without a window: it keeps the site's cookies,
// signs in, and sends pictures. The operations page and the drills have such visitors.
package browser

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"mime/multipart"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"strings"
	"time"
)

// ErrAnswer: the site answered something else than it does when all is well.
var ErrAnswer = errors.New("unexpected response")

// Browser is that of one visitor.
type Browser struct {
	site string
	http http.Client
}

// New makes a browser that looks at site, an http://host:port. Several may share a transport.
func New(site string, t http.RoundTripper) *Browser {
	jar, _ := cookiejar.New(nil) // without options it does not fail
	return &Browser{site, http.Client{Transport: t, Jar: jar, Timeout: 30 * time.Second,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}}
}

// Cookie is the value of one that the site has set, or "".
func (b *Browser) Cookie(name string) string {
	u, err := url.Parse(b.site)
	if err != nil {
		return ""
	}
	for _, c := range b.http.Jar.Cookies(u) {
		if c.Name == name {
			return c.Value
		}
	}
	return ""
}

// Answer is what the site said.
type Answer struct {
	Status int
	Header http.Header
	Took   time.Duration
}

// Get asks for a page.
func (b *Browser) Get(ctx context.Context, path string) (Answer, error) {
	return b.send(ctx, http.MethodGet, path, "", nil)
}

// Post sends a form.
func (b *Browser) Post(ctx context.Context, path string, form url.Values) (Answer, error) {
	return b.send(ctx, http.MethodPost, path, "application/x-www-form-urlencoded", strings.NewReader(form.Encode()))
}

func (b *Browser) send(ctx context.Context, method, path, kind string, body io.Reader) (Answer, error) {
	r, err := http.NewRequestWithContext(ctx, method, b.site+path, body)
	if err != nil {
		return Answer{}, err
	}
	if kind != "" {
		r.Header.Set("Content-Type", kind)
	}
	began := time.Now()
	resp, err := b.http.Do(r)
	if err != nil {
		return Answer{}, err
	}
	defer resp.Body.Close()
	_, err = io.Copy(io.Discard, resp.Body)
	return Answer{resp.StatusCode, resp.Header, time.Since(began)}, err
}

// SignIn begins a session.
func (b *Browser) SignIn(ctx context.Context, handle, password string) error {
	a, err := b.Post(ctx, "/login", url.Values{"handle": {handle}, "password": {password}})
	if err == nil && a.Status != http.StatusSeeOther {
		err = fmt.Errorf("cannot sign in as %s: %w (HTTP status %d)", handle, ErrAnswer, a.Status)
	}
	return err
}

// SendPicture sends a picture, to be cropped, sharpened and blurred. When it is taken, the answer's status is 202.
func (b *Browser) SendPicture(ctx context.Context, title, place string, jpeg []byte) (Answer, error) {
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	part, err := form.CreateFormFile("picture", "picture.jpg")
	if err != nil {
		return Answer{}, err
	}
	part.Write(jpeg) //nolint:errcheck // into memory
	for _, field := range [][2]string{{"request", rand.Text()}, {"title", title}, {"place", place}, {"price", "24"},
		{"crop", "3:2"}, {"sharpen", "1"}, {"blur", "1"}} {
		form.WriteField(field[0], field[1]) //nolint:errcheck // into memory
	}
	form.Close() //nolint:errcheck // into memory
	return b.send(ctx, http.MethodPost, "/upload", form.FormDataContentType(), &body)
}

// Upload sends a picture, and looks at what becomes of it until it is a photo. It returns
// how long the longest answer took.
func (b *Browser) Upload(ctx context.Context, title, place string, jpeg []byte) (longest time.Duration, err error) {
	a, err := b.SendPicture(ctx, title, place, jpeg)
	for want := http.StatusAccepted; err == nil; want = http.StatusOK {
		if a.Status != want {
			return longest, fmt.Errorf("%w to a photo upload (HTTP status %d)", ErrAnswer, a.Status)
		}
		longest = max(longest, a.Took)
		_, next, more := strings.Cut(a.Header.Get("Refresh"), "url=")
		if !more {
			return longest, nil
		}
		select {
		case <-ctx.Done():
			return longest, ctx.Err()
		case <-time.After(100 * time.Millisecond):
		}
		a, err = b.Get(ctx, next)
	}
	return longest, err
}
