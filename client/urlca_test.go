package client_test

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io"
	"net"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/client/cachetest"
)

func TestURLNamesCAFile(t *testing.T) {
	issuer := httptest.NewTLSServer(nil) // only for its certificate
	issuer.Close()
	ca := filepath.Join(t.TempDir(), "my ca.crt")
	must(t, os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: issuer.Certificate().Raw}), 0o600))

	backend, err := url.Parse(cachetest.NewServer(t).URL())
	must(t, err)
	l, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: issuer.TLS.Certificates})
	must(t, err)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer l.Close()
	wg.Go(func() {
		for {
			in, err := l.Accept()
			if err != nil {
				return
			}
			out, err := net.Dial("tcp", backend.Host)
			if err != nil {
				in.Close()
				continue
			}
			wg.Go(func() { io.Copy(out, in); out.Close() })
			wg.Go(func() { io.Copy(in, out); in.Close() })
		}
	})

	query := "?ssl_ca_certs=" + url.QueryEscape(ca)
	for name, tc := range map[string]struct {
		query   string
		config  *tls.Config
		trusted bool
	}{
		"CA file":                 {query, nil, true},
		"WithTLS without RootCAs": {query, &tls.Config{}, true},
		"WithTLS with RootCAs":    {query, &tls.Config{RootCAs: x509.NewCertPool()}, false},
		"no CA file":              {"", nil, false},
	} {
		c, err := client.Dial(timeout(t), "rediss://"+l.Addr().String()+tc.query, client.WithTLS(tc.config), client.WithTimeouts(time.Minute, time.Minute))
		if err == nil {
			c.Close()
		}
		if _, rejected := errors.AsType[*tls.CertificateVerificationError](err); tc.trusted && err != nil || !tc.trusted && !rejected {
			t.Errorf("%s: %v", name, err)
		}
	}
}
