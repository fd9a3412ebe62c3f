package server

import (
	"crypto/tls"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
)

func TestReloadPutsTheFilesNewSettingsInForce(t *testing.T) {
	file := filepath.Join(t.TempDir(), "c.conf")
	write := func(text string) {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("timeout 100\nslowlog-max-len 5\n")
	srv := start(t, "--include", file)
	c := dial(t, srv)
	c.Expect("CONFIG SET slowlog-max-len 9", "OK")
	write("timeout 200\nslowlog-max-len 5\n")
	srv.Reload()
	if cfg := srv.config; cfg.Int("timeout") != 200 || cfg.Int("slowlog-max-len") != 9 {
		t.Errorf("timeout %d, slowlog-max-len %d", cfg.Int("timeout"), cfg.Int("slowlog-max-len"))
	}
	write("timeout 300\nno-such-setting 1\n")
	srv.Reload()
	if got := srv.config.Int("timeout"); got != 200 {
		t.Errorf("a faulty file has set timeout to %d", got)
	}
}

func TestRenewedCertificatesAreTaken(t *testing.T) {
	dir := t.TempDir()
	peer.Authority(t, dir)
	cert, key := filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem")
	srv := start(t, "--tls-port", "1", "--tls-cert-file", cert, "--tls-key-file", key, "--tls-auth-clients", "no")
	shown := func() string {
		t.Helper()
		c, err := tls.Dial("tcp", srv.AddrTLS(), &tls.Config{InsecureSkipVerify: true})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		return string(c.ConnectionState().PeerCertificates[0].Raw)
	}
	now := time.Now()
	later := func() time.Time { now = now.Add(time.Hour); return now }
	srv.certs.Tick(later())
	before := shown()

	if err := os.WriteFile(key, []byte("half of"), 0o600); err != nil {
		t.Fatal(err)
	}
	srv.certs.Tick(later())
	if shown() != before {
		t.Error("a torn file took the certificate away")
	}
	peer.Authority(t, dir)
	srv.certs.Tick(later())
	if shown() == before {
		t.Error("new connections are shown the old certificate")
	}
}
