package applications

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"
)

// website is a web server and a job worker of one framework, and its visitors. Every route takes
// a parameter n:
//
//	/login    stores n in a new session
//	/user     returns the value in the session
//	/enqueue  queues the job n, which behaves as the type jobs describes
//	/fill     writes fillEntries cache entries of entrySize bytes
//	/has      reports whether the cache has the first entry that /fill wrote for n
//	/clear    clears the cache
//	/lock     reports whether it acquired the lock n
//
// A route replies 503 if it lost its connection to the cluster, and 500 after any other error.
type website struct {
	name, url   string
	work        jobs
	worker      *program
	startWorker func() *program
	supervised  bool // whether the manual tells users to restart the worker

	disconnects int // replies with the status 503

	// Visit n has been acknowledged with sessions[n], and has queued the job n.
	sessions [][]*http.Cookie
}

// An entry fits in one TLS record. Otherwise redis-rb 4.8 waits 40 ms for each write, with Redis too.
const fillEntries, entrySize = 32, 15000

// browser opens a connection per request, because two of the web servers serve one connection at a time.
var browser = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: patience}

// get requests a route. It retries while the web server starts or cannot reach the cluster.
func (w *website) get(route string, n int, cookies ...*http.Cookie) (body string, set []*http.Cookie, err error) {
	// The websites share the databases, so only jobs, which have a queue per website, can be plain numbers.
	id := w.name + strconv.Itoa(n)
	if route == "enqueue" {
		id = strconv.Itoa(n)
	}
	request, err := http.NewRequest(http.MethodGet, fmt.Sprintf("%s/%s?n=%s", w.url, route, id), nil)
	if err != nil {
		return "", nil, err
	}
	for _, cookie := range cookies {
		request.AddCookie(cookie)
	}

	for end := time.Now().Add(patience); ; time.Sleep(100 * time.Millisecond) {
		response, err := browser.Do(request)
		if err == nil {
			text, readErr := io.ReadAll(response.Body)
			response.Body.Close()
			if response.StatusCode == http.StatusOK {
				return string(text), response.Cookies(), readErr
			}
			err = fmt.Errorf("/%s: %s: %s", route, response.Status, text)
			if response.StatusCode != http.StatusServiceUnavailable {
				return "", nil, err
			}
			w.disconnects++
		}
		if time.Now().After(end) {
			return "", nil, err
		}
	}
}

// expect requests a route and compares its reply.
func (w *website) expect(route string, n int, want string) error {
	got, _, err := w.get(route, n)
	if err == nil && got != want {
		return fmt.Errorf("/%s of %d returned %q, want %q", route, n, got, want)
	}
	return err
}

// visit makes count visits, each of which writes to the cache, logs in and queues a job.
func (w *website) visit(count int) error {
	for range count {
		n := len(w.sessions)
		for _, route := range []string{"fill", "enqueue"} {
			if _, _, err := w.get(route, n); err != nil {
				return err
			}
		}
		_, cookies, err := w.get("login", n)
		if err != nil {
			return err
		}
		w.sessions = append(w.sessions, cookies)
	}
	return nil
}

// clearCache checks that the framework's own call removes a cache entry.
func (w *website) clearCache() error {
	const n = -1
	if _, _, err := w.get("fill", n); err != nil {
		return err
	}
	if _, _, err := w.get("clear", n); err != nil {
		return err
	}
	if err := w.expect("has", n, "false"); err != nil {
		return err
	}

	// The cache is empty now, so this entry cannot be evicted.
	if _, _, err := w.get("fill", n); err != nil {
		return err
	}
	return w.expect("has", n, "true")
}

// checkSessions checks that every visitor is still logged in.
func (w *website) checkSessions() error {
	for n, cookies := range w.sessions {
		got, _, err := w.get("user", n, cookies...)
		if err != nil {
			return err
		}
		if want := w.name + strconv.Itoa(n); got != want {
			return fmt.Errorf("session %d of %d has the user %q, want %q", n, len(w.sessions), got, want)
		}
	}
	return nil
}

// holdWorker makes the worker wait inside its next job.
func (w *website) holdWorker(t *testing.T) {
	t.Helper()
	check(t, os.RemoveAll(filepath.Join(string(w.work), "held")))
	w.work.hold(t)
}

func (w *website) releaseWorker(t *testing.T) {
	t.Helper()
	check(t, os.Remove(filepath.Join(string(w.work), "hold")))
}

// awaitJobs waits until the worker has run the job of every visit.
func (w *website) awaitJobs(t *testing.T) {
	t.Helper()
	for end := time.Now().Add(patience); ; time.Sleep(20 * time.Millisecond) {
		done := len(w.work.runs(t, "done"))
		if done == len(w.sessions) {
			return
		}
		if time.Now().After(end) {
			t.Fatalf("%s ran %d of %d jobs", w.name, done, len(w.sessions))
		}

		select {
		case <-w.worker.done:
			if !w.supervised {
				t.Fatalf("the worker of %s exited: %v", w.name, w.worker.err)
			}
			w.worker = w.startWorker()
		default:
		}
	}
}

// concurrently runs a step on all websites at the same time. The result waits for them.
func concurrently(t *testing.T, sites []*website, step func(*website) error) (wait func()) {
	results := make(chan error, len(sites))
	for _, w := range sites {
		go func() {
			err := step(w)
			if err != nil {
				err = fmt.Errorf("%s: %w", w.name, err)
			}
			results <- err
		}()
	}
	return func() {
		t.Helper()
		var err error
		for range sites {
			err = errors.Join(err, <-results)
		}
		check(t, err)
	}
}
