package certs

import (
	"bytes"
	"crypto/tls"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/server/config"
)

// fixture is a Store whose self-signed certificate is also its only CA.
type fixture struct {
	*Store
	dir string
	log bytes.Buffer
}

func newFixture(t *testing.T, args ...string) *fixture {
	t.Helper()
	f := &fixture{dir: t.TempDir()}
	peer.Authority(t, f.dir)
	cert, key := filepath.Join(f.dir, "cert.pem"), filepath.Join(f.dir, "key.pem")
	cfg := config.New()
	args = append(args, "--dir", f.dir, "--tls-port", "1", "--tls-cert-file", cert, "--tls-key-file", key, "--tls-ca-cert-file", cert)
	if err := cfg.Load(args, nil, nil); err != nil {
		t.Fatal(err)
	}
	f.Store = New(cfg, slog.New(slog.NewTextHandler(&f.log, nil)))
	return f
}

// serve accepts TLS connections on loopback until the test ends, and returns the address.
func serve(t *testing.T, c *tls.Config) string {
	t.Helper()
	l, err := tls.Listen("tcp", "127.0.0.1:0", c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			conn.Write([]byte{1}) // completes the handshake
			conn.Close()
		}
	}()
	return l.Addr().String()
}

// accepted returns the error of a dial, or the server's refusal of the connection.
func accepted(conn net.Conn, err error) error {
	if err != nil {
		return err
	}
	defer conn.Close()
	_, err = conn.Read(make([]byte, 1))
	return err
}

func TestTickLogsAFailureOnlyIfItPersists(t *testing.T) {
	f := newFixture(t)
	now := time.Now()
	tick := func(after time.Duration, wantErrors int) {
		t.Helper()
		now = now.Add(after)
		if f.Tick(now); strings.Count(f.log.String(), "cannot reload") != wantErrors {
			t.Fatalf("want %d errors in the log:\n%s", wantErrors, &f.log)
		}
	}
	tick(0, 0)
	before := f.clients.Load()
	if err := os.WriteFile(filepath.Join(f.dir, "key.pem"), []byte("truncated"), 0o600); err != nil {
		t.Fatal(err)
	}
	tick(checkInterval, 0)
	tick(checkInterval/2, 0)
	tick(checkInterval/2, 1)
	tick(checkInterval, 1)
	if before == nil || f.clients.Load() != before {
		t.Error("the valid certificate was not kept")
	}
	peer.Authority(t, f.dir)
	if tick(checkInterval, 1); f.clients.Load() == before {
		t.Error("the new certificate was not loaded")
	}
}

func TestDialVerifiesTheServer(t *testing.T) {
	f, other := newFixture(t, "--tls-replication", "yes"), newFixture(t, "--tls-replication", "yes")
	if err := f.Load(); err != nil {
		t.Fatal(err)
	}
	addr := serve(t, f.ForClients())
	if err := accepted(f.Dial(t.Context(), addr)); err != nil {
		t.Errorf("same CA: %v", err)
	}
	if _, err := other.Dial(t.Context(), addr); err == nil {
		t.Error("a server with an unknown CA was accepted")
	}
}

func TestBusRequiresACertificateFromATrustedCA(t *testing.T) {
	bus := func() *tls.Config {
		c, err := newFixture(t, "--tls-cluster", "yes").ForBus()
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	own, other := bus(), bus()
	addr := serve(t, own)
	if err := accepted(tls.Dial("tcp", addr, own)); err != nil {
		t.Errorf("same CA: %v", err)
	}
	other.VerifyConnection = nil // leaves the decision to the listener
	if accepted(tls.Dial("tcp", addr, other)) == nil {
		t.Error("a node with an unknown CA was accepted")
	}
}

func TestVersionRange(t *testing.T) {
	if lowest, highest, err := versionRange([]string{"TLSv1.3", "tlsv1.2"}); lowest != tls.VersionTLS12 || highest != tls.VersionTLS13 || err != nil {
		t.Errorf("got %x to %x, %v", lowest, highest, err)
	}
	if _, _, err := versionRange([]string{"TLSv1.1"}); err == nil {
		t.Error("TLSv1.1 was accepted")
	}
}

// Kubernetes mounts a Secret as links into a subdirectory.
func TestCADirectoryMayContainSubdirectories(t *testing.T) {
	dir, data := t.TempDir(), t.TempDir()
	peer.Authority(t, data)
	for name, target := range map[string]string{"..data": data, "ca.crt": filepath.Join("..data", "cert.pem")} {
		if err := os.Symlink(target, filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	cfg := config.New()
	if err := cfg.Load([]string{"--tls-ca-cert-dir", dir}, nil, nil); err != nil {
		t.Fatal(err)
	}
	if _, err := authorities(cfg); err != nil {
		t.Fatal(err)
	}
}

func TestCADirectoryNameMayContainBrackets(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "ca[1]")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	peer.Authority(t, dir)
	cfg := config.New()
	if err := cfg.Load([]string{"--tls-ca-cert-dir", dir}, nil, nil); err != nil {
		t.Fatal(err)
	}
	if _, err := authorities(cfg); err != nil {
		t.Fatal(err)
	}
}
