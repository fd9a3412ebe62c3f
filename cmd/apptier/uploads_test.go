package main

import (
	"bytes"
	"fmt"
	"io"
	"mime/multipart"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/cmd/apptier/internal/access"
	"github.com/cachedserver/cached/cmd/apptier/internal/picture"
	"github.com/cachedserver/cached/cmd/apptier/internal/request"
	"github.com/cachedserver/cached/internal/test/suite"
)

// TestAnUploadIsSoldAndFollowed sends a picture, buys it, and follows the requests through logs, metrics and the
// cache's list of clients.
func TestAnUploadIsSoldAndFollowed(t *testing.T) {
	suite.Long(t)
	d := startUp(t, "--stage", "5")
	session := d.signIn()
	seller := session.Name + "=" + session.Value
	d.refuseUploads(seller)
	photo, id := d.upload(seller)
	d.logged(id, "front", `"method":"POST","path":"/upload","status":202`)
	d.logged(id, "web-", `"method":"POST","path":"/upload","status":202`)
	d.logged(id, "worker-", "upload published")
	d.buy(photo, seller, 3)
	for _, web := range []string{"web-1", "web-2"} {
		d.measured(web, "darkroom_revenue_cents 3600") // three licences at 12 euros
		d.measured(web, "darkroom_users_today [1-5]")  // the seller, and up to four photographers of /ops
	}
	d.findCall(seller)
	d.end()
}

// visitor is a browser that follows no redirect.
var visitor = &http.Client{Timeout: 30 * time.Second, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}

// send asks for a page with a session's cookie, and returns the answer with its body read.
func (d *darkroom) send(method, path, cookie, kind string, body io.Reader, header ...string) (*http.Response, string) {
	d.t.Helper()
	r, err := http.NewRequest(method, d.site+path, body)
	if err != nil {
		d.t.Fatal(err)
	}
	r.Header.Set("Cookie", cookie)
	r.Header.Set("Content-Type", kind)
	r.Header.Set(request.Header, "made-up-by-a-visitor")
	for i := 0; i+1 < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	resp, err := visitor.Do(r)
	if err != nil {
		d.t.Fatal(err)
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		d.t.Fatal(err)
	}
	return resp, string(b)
}

// sendPicture fills in the form of an upload.
func (d *darkroom) sendPicture(cookie, token, title string, file []byte) (*http.Response, string) {
	d.t.Helper()
	var b bytes.Buffer
	form := multipart.NewWriter(&b)
	part, err := form.CreateFormFile("picture", "../../<b>.html")
	if err != nil {
		d.t.Fatal(err)
	}
	part.Write(file)
	for name, value := range map[string]string{"request": token, "title": title, "place": "Oslo", "price": "12", "crop": "square", "sharpen": "1"} {
		form.WriteField(name, value)
	}
	form.Close()
	return d.send(http.MethodPost, "/upload", cookie, form.FormDataContentType(), &b)
}

func (d *darkroom) refuseUploads(cookie string) {
	d.t.Helper()
	for _, c := range []struct {
		cookie string
		file   []byte
		status int
		want   string
	}{
		{"", []byte("x"), http.StatusSeeOther, ""},
		{cookie, nil, http.StatusBadRequest, "neither a JPEG nor a PNG"},
		{cookie, []byte("<script>alert(1)</script>"), http.StatusBadRequest, "neither a JPEG nor a PNG"},
		{cookie, make([]byte, picture.MostBytes+100_000), http.StatusRequestEntityTooLarge, "larger than 12 MiB"},
		{cookie, make([]byte, 14<<20), http.StatusRequestEntityTooLarge, "larger than 12 MiB"}, // more than the front buffers
	} {
		resp, body := d.sendPicture(c.cookie, "a-request-of-the-test", "<i>Title", c.file)
		if resp.StatusCode != c.status || !strings.Contains(body, c.want) || strings.Contains(body, "<i>Title") {
			d.t.Errorf("%.20q: status %d, want %d and %q in %.3000s", c.file, resp.StatusCode, c.status, c.want, body)
		}
	}
}

// upload returns the photo that a picture became, and the ID of the request by which it was sent.
func (d *darkroom) upload(cookie string) (photo, id string) {
	d.t.Helper()
	file, err := picture.JPEG("sea", 3, 900, 600)
	if err != nil {
		d.t.Fatal(err)
	}
	resp, body := d.sendPicture(cookie, "a-request-of-the-test", "Pier <i>at</i> noon", file)
	id = resp.Header.Get(request.Header)
	_, progress, waits := strings.Cut(resp.Header.Get("Refresh"), "url=")
	if resp.StatusCode != http.StatusAccepted || !waits || !request.Valid(id) || id == "made-up-by-a-visitor" {
		d.t.Fatalf("an upload was answered %d, %v: %s", resp.StatusCode, resp.Header, body)
	}
	for range 300 {
		if _, body = d.send(http.MethodGet, progress, cookie, "", nil); strings.Contains(body, "See its page") {
			break
		}
		time.Sleep(100 * time.Millisecond)
	}
	link := regexp.MustCompile(`href="/photo/(\d+)"`).FindStringSubmatch(body)
	if link == nil {
		d.t.Fatalf("the upload became no photo: %s", body)
	}
	if resp, _ := d.send(http.MethodGet, progress, "", "", nil); resp.StatusCode != http.StatusSeeOther {
		d.t.Errorf("who is not signed in sees an upload's progress: %d", resp.StatusCode)
	}
	resp, body = d.send(http.MethodGet, "/img/"+link[1]+"/l.jpg", "", "", nil)
	if kind := resp.Header.Get("Content-Type"); resp.StatusCode != 200 || kind != "image/jpeg" || body == string(file) || !strings.HasPrefix(body, "\xff\xd8") {
		d.t.Errorf("the photo's image is answered %d, as %s", resp.StatusCode, kind)
	}
	if _, page := d.send(http.MethodGet, "/photo/"+link[1], "", "", nil); !strings.Contains(page, "Pier &lt;i&gt;at&lt;/i&gt; noon") {
		d.t.Errorf("the photo's page has no title: %s", page)
	}
	return link[1], id
}

// logged waits for a line about a request in the logs of some processes.
func (d *darkroom) logged(id, processes, text string) {
	d.t.Helper()
	files, err := filepath.Glob(filepath.Join(d.at("files"), processes+"*.log"))
	if err != nil || len(files) == 0 {
		d.t.Fatalf("logs of %s: %q, %v", processes, files, err)
	}
	for range 100 {
		for _, file := range files {
			b, err := os.ReadFile(file)
			if err != nil {
				d.t.Fatal(err)
			}
			for line := range strings.Lines(string(b)) {
				if strings.Contains(line, text) && strings.Contains(line, `"request":"`+id) {
					return
				}
			}
		}
		time.Sleep(50 * time.Millisecond)
	}
	d.t.Errorf("no line of %s has request %s and %q", processes, id, text)
}

// buy buys so many licences.
func (d *darkroom) buy(photo, cookie string, licences int) {
	d.t.Helper()
	for i := range licences {
		form := url.Values{"request": {fmt.Sprint("a-licence-of-photo-", photo, "-", i)}}
		resp, _ := d.send(http.MethodPost, "/photo/"+photo+"/buy", cookie, "application/x-www-form-urlencoded", strings.NewReader(form.Encode()))
		if to := resp.Header.Get("Location"); !strings.HasPrefix(to, "/orders") {
			d.t.Errorf("licence %d: status %d, to %q", i, resp.StatusCode, to)
		}
	}
}

// measured waits for a line of a process's metrics.
func (d *darkroom) measured(process, line string) {
	d.t.Helper()
	body := ""
	for range 100 {
		if _, body = fetch(d.t, d.at(process)+"/metrics"); regexp.MustCompile("(?m)^" + line + "$").MatchString(body) {
			return
		}
		time.Sleep(50 * time.Millisecond)
	}
	d.t.Errorf("%s does not measure %q, but %q", process, line, regexp.MustCompile(`(?m)^darkroom_[ru]\w+ .*`).FindAllString(body, -1))
}

// findCall holds a page up, and finds its request in a node's list of clients.
func (d *darkroom) findCall(cookie string) {
	d.t.Helper()
	const key = "darkroom:profile:nobody" // which no simulated visitor asks for
	admin, err := access.Dir(filepath.Join(d.at("files"), "access")).Options(access.Admin)
	if err != nil {
		d.t.Fatal(err)
	}
	var nodes []*client.Client
	for _, name := range []string{"cache-1", "cache-2", "cache-3"} {
		c, err := client.Dial(d.t.Context(), d.at(name), append(admin, client.WithRouting(client.Single), client.WithDatabase(1))...)
		if err != nil {
			d.t.Fatal(err)
		}
		defer c.Close()
		nodes = append(nodes, c)
	}
	do := func(c *client.Client, args ...any) client.Value {
		v, err := c.Do(d.t.Context(), args...)
		if err != nil {
			d.t.Fatal(err)
		}
		return v
	}
	do(nodes[0], "INVALIDATE", key)
	lease, err := do(nodes[0], "LEASE", key, "FOR", 20_000).Array()
	if err != nil || len(lease) < 3 {
		d.t.Fatalf("LEASE: %v, %v", lease, err)
	}
	token, err := lease[2].Text()
	if err != nil {
		d.t.Fatal(err)
	}
	answered := make(chan string, 1)
	go func() {
		resp, _ := d.send(http.MethodGet, "/u/nobody", cookie, "", nil)
		answered <- resp.Header.Get(request.Header)
	}()
	call, found := regexp.MustCompile(` name=web-\d:(\S+) .* cmd=lease `), map[string]bool{}
	for range 200 { // simulated visitors wait for other leases, so the first match may not be this request
		for _, c := range nodes {
			text, _ := do(c, "CLIENT", "LIST").Text()
			for _, match := range call.FindAllStringSubmatch(text, -1) {
				found[match[1]] = true
			}
		}
		if len(answered) > 0 {
			break
		}
		time.Sleep(20 * time.Millisecond)
	}
	do(nodes[0], "LEASEGIVEUP", key, token)
	if id := <-answered; !found[id] {
		d.t.Errorf("CLIENT LIST has %v for request %s", found, id)
	}
}
