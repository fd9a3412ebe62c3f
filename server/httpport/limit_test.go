package httpport

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

func TestHealthChecksAnswerWhateverOtherClientsDo(t *testing.T) {
	certified := httptest.NewTLSServer(nil)
	certified.Close()
	get := func(path, headers string) string {
		return "GET " + path + " HTTP/1.1\r\nHost: x\r\n" + headers + "\r\n"
	}
	large := strings.Repeat("x", 1<<20)
	for name, request := range map[string]string{
		"idle":          get("/livez", ""),
		"silent":        "",
		"slow header":   "GET /livez HT",
		"slow body":     get("/livez", "Content-Length: 9\r\n"),
		"slow reader":   strings.Repeat(get("/api/v1/large", ""), 20),
		"slow handler":  get("/api/v1/slow", ""),
		"failed login":  get("/login", "Authorization: Basic YTpi\r\n"),
		"TLS handshake": "\x16\x03\x01",
	} {
		t.Run(name, func(t *testing.T) {
			release := make(chan struct{})
			defer close(release)
			o := Options{
				Login: func(_, _, _ string) bool { <-release; return false },
				Views: []View{
					{Name: "slow", Look: func(context.Context, Visitor) (any, error) { <-release; return "", nil }},
					{Name: "large", Look: func(context.Context, Visitor) (any, error) { return large, nil }},
				},
			}
			client, scheme := certified.Client(), "http://"
			defer client.CloseIdleConnections()
			if client.Timeout = 30 * time.Second; name == "TLS handshake" {
				o.TLS, scheme = &tls.Config{Certificates: certified.TLS.Certificates}, "https://"
			}
			d := open(t, o)
			for range maxConns + 50 {
				c, err := net.Dial("tcp", d.Addr())
				if err != nil {
					t.Fatal(err)
				}
				defer c.Close()
				if _, err := io.WriteString(c, request); err != nil {
					t.Fatal(err)
				}
			}

			for _, path := range []string{"/livez", "/readyz", "/metrics"} {
				r, err := client.Get(scheme + d.Addr() + path)
				if err != nil {
					t.Fatal(err)
				}
				r.Body.Close()
				if r.StatusCode != http.StatusOK {
					t.Errorf("%s: %s", path, r.Status)
				}
			}
		})
	}
}

func TestConnectionsAreLimited(t *testing.T) {
	inner, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	l := &limited{Listener: inner}
	defer l.Close()
	for state, want := range map[http.ConnState]int{http.StateIdle: keptConns, http.StateActive: maxConns} {
		for range want + 10 {
			client, err := net.Dial("tcp", l.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			client.Close()
			c, err := l.Accept()
			if err != nil {
				t.Fatal(err)
			}
			l.noteState(c, state)
		}
		if len(l.conns) != want {
			t.Errorf("%d %s connections are open, want %d", len(l.conns), state, want)
		}
		for len(l.conns) > 0 {
			l.conns[0].Close()
		}
	}
}

func TestAHundredScrapersAreServed(t *testing.T) {
	d := open(t, Options{})
	var scrapers sync.WaitGroup
	for range 100 {
		scrapers.Go(func() {
			r, err := http.Get("http://" + d.Addr() + "/metrics")
			if err != nil {
				t.Error(err)
				return
			}
			r.Body.Close()
			if r.StatusCode != http.StatusOK {
				t.Error(r.Status)
			}
		})
	}
	scrapers.Wait()
}

func TestShareReusesResultsOnlyForOverlappingCallers(t *testing.T) {
	var calls atomic.Int64
	shared := Share(func() (int64, error) {
		time.Sleep(20 * time.Millisecond)
		return calls.Add(1), nil
	})
	for want := int64(1); want <= 3; want++ {
		if got, _ := shared(); got != want {
			t.Errorf("a lone caller got result %d, want %d", got, want)
		}
	}
	var callers sync.WaitGroup
	for range 100 {
		callers.Go(func() { _, _ = shared() })
	}
	callers.Wait()
	if n := calls.Load() - 3; n > 20 {
		t.Errorf("100 callers caused %d computations", n)
	}
}
