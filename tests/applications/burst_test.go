package applications

import (
	"crypto/tls"
	"crypto/x509"
	"net"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
)

// burst opens many TLS connections to the clients' node, which also has a pool of idle connections.
// All of them fit once they are established. A newcomer may have to retry, but the pool must stay open.
func (s *site) burst([]*shop) {
	const idle, newcomers, attempts = 200, 2000, 4
	check(s.t, suite.RaiseOpenFiles(attempts*newcomers+2*idle))
	pool := s.logIn(idle, 0)
	if len(pool) < idle {
		s.t.Fatalf("only %d of %d idle clients logged in", len(pool), idle)
	}

	admitted := 0
	for i := 0; i < attempts && admitted < newcomers; i++ {
		admitted += len(s.logIn(newcomers-admitted, 2*time.Second))
	}

	closed := 0
	for _, c := range pool {
		if _, err := c.Do("PING"); err != nil {
			closed++
		}
	}
	if closed > 0 || admitted < newcomers {
		s.t.Errorf("burst: %d of %d idle clients were closed, and %d of %d newcomers logged in", closed, idle, admitted, newcomers)
	}
}

// logIn connects concurrently, and returns the clients that succeed. No client reads before the delay
// has passed, so that the handshakes overlap on a machine of any speed.
func (s *site) logIn(count int, delay time.Duration) []*peer.Client {
	authority, err := os.ReadFile(s.authority())
	check(s.t, err)
	config := &tls.Config{RootCAs: x509.NewCertPool(), ServerName: s.clients.ID}
	config.RootCAs.AppendCertsFromPEM(authority)
	password, readFrom := s.password(), time.Now().Add(delay)

	var attempts sync.WaitGroup
	clients := make([]*peer.Client, count)
	for i := range clients {
		attempts.Go(func() {
			conn, err := net.DialTimeout("tcp", s.clients.ID+":"+tlsPort, recoveryTime)
			if err != nil {
				return
			}
			s.t.Cleanup(func() { conn.Close() })

			c := peer.NewClient(tls.Client(lateReader{conn, readFrom}, config))
			if _, err := c.Do("AUTH", "app", password); err == nil {
				clients[i] = c
			}
		})
	}
	attempts.Wait()
	return slices.DeleteFunc(clients, func(c *peer.Client) bool { return c == nil })
}

type lateReader struct {
	net.Conn
	from time.Time
}

func (r lateReader) Read(p []byte) (int, error) {
	time.Sleep(time.Until(r.from))
	return r.Conn.Read(p)
}
