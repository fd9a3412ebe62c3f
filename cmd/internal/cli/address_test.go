package cli

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestParseEndpoint(t *testing.T) {
	for text, want := range map[string]endpoint{
		"7000":                   {port: "7000"},
		":7000":                  {port: "7000"},
		"cache":                  {host: "cache"},
		"fe80::1%eth0":           {host: "fe80::1%eth0"},
		"redis://[::1]/":         {host: "::1"},
		"REDISS://u:p@h:1/2":     {host: "h", port: "1", user: "u", password: "p", tls: true, database: 2, hasDatabase: true},
		"redis://p@h":            {host: "h", password: "p"},
		"redis://:a/#?@+:%25b@h": {host: "h", password: "a/#?@+:%b"},
	} {
		if got, err := parseEndpoint(text); err != nil || got != want {
			t.Errorf("parseEndpoint(%q) = %+v, %v; want %+v", text, got, err, want)
		}
	}
}

func TestConnectionFlagsAuthenticateAndHidePasswords(t *testing.T) {
	t.Chdir(t.TempDir())
	p := startProcess(t, "--http-port", "0", "--requirepass", "hunter2", "--user", "ops", "on", ">hunter3", "+@all")
	p.say("PING")
	t.Setenv("CACHED_PASSWORD", "overridden")
	expand := strings.NewReplacer("PORT", p.port, "ADDR", "127.0.0.1:"+p.port)
	for line, want := range map[string]int{
		"status -p PORT -a hunter2 --strict":                 0,
		"-p PORT -a hunter2 status":                          0,
		"-p PORT -a hunter2 config show":                     0,
		"status --port PORT --addr 127.0.0.1 --pass hunter2": 0,
		"status -u redis://ops:hunter3@ADDR/":                0,
		"status -u redis://ops:hunter3@ADDR/0":               2,
		"status -u redis://:wrong@ADDR -a hunter2":           0,
		"backup saved --addr redis://hunter2@ADDR":           0,
		"status --addr redis://:hunter3@ADDR":                1,
		"doctor --addr redis://:hunter3@ADDR":                3,
		"status --addr redis://:hunter%@ADDR":                2,
		"status --addr redis://:hunter2":                     2,
		"status --addr redis://ADDR?password=hunter2":        2,
		"status --addr http://:hunter2@ADDR":                 2,
		"status --addr :hunter2@ADDR":                        2,
		"status redis://:hunter2@ADDR":                       2,
		"status -p redis://:hunter2@ADDR":                    2,
		"restore saved -u redis://:hunter2@ADDR/1 --db 0:2":  2,

		"bench -p PORT -a hunter2 --keys 1 --against redis://:hunter%@ADDR": 2,
		"bench -u redis://:hunter2@ADDR --keys 1 --against ADDR":            1, // a URL's password is for that server only
	} {
		exit, out, stderr := tool(strings.Fields(expand.Replace(line))...)
		if exit != want || strings.Contains(out+stderr, "hunter") {
			t.Errorf("cached %s: exit %d, want %d and no password in:\n%s%s", line, exit, want, out, stderr)
		}
	}
}

func TestTLSWithoutHostVerifiesLoopbackNames(t *testing.T) {
	for _, c := range []struct {
		names x509.Certificate
		valid bool
	}{
		{x509.Certificate{IPAddresses: []net.IP{{127, 0, 0, 1}}}, true},
		{x509.Certificate{DNSNames: []string{"localhost"}}, true},
		{x509.Certificate{DNSNames: []string{"cache.example"}}, false},
	} {
		port, ca := serveEmptyStatusOverTLS(t, &c.names)
		for _, flags := range []string{"--tls --addr :", "--tls -p ", "--addr rediss://:"} {
			exit, _, stderr := tool(append([]string{"status", "--cacert", ca}, strings.Fields(flags+port)...)...)
			if (exit == 0) != c.valid {
				t.Errorf("%sPORT with a certificate for %v%v: exit %d: %s", flags, c.names.DNSNames, c.names.IPAddresses, exit, stderr)
			}
		}
	}
}

func TestPinAcceptsOneCertificateWhateverItsNames(t *testing.T) {
	port, own := serveEmptyStatusOverTLS(t, &x509.Certificate{DNSNames: []string{"cache.example"}})
	_, other := serveEmptyStatusOverTLS(t, &x509.Certificate{IPAddresses: []net.IP{{127, 0, 0, 1}}})
	for file, want := range map[string]string{own: "", other: "is not the one in the --pin file", "address_test.go": "contains no PEM certificate"} {
		exit, _, stderr := tool("status", "--tls", "-p", port, "--pin", file)
		if (exit == 0) != (want == "") || !strings.Contains(stderr, want) {
			t.Errorf("--pin %s: exit %d: %s", file, exit, stderr)
		}
	}
}

// serveEmptyStatusOverTLS starts a server with a self-signed certificate, and returns the certificate's file.
func serveEmptyStatusOverTLS(t *testing.T, template *x509.Certificate) (port, caFile string) {
	t.Helper()
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	template.NotAfter = time.Now().Add(time.Hour)
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	caFile = filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(caFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o600); err != nil {
		t.Fatal(err)
	}
	l, port := taken(t)
	l = tls.NewListener(l, &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}})
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			io.WriteString(conn, strings.Repeat("$2\r\n{}\r\n", 2)) // NODE STATUS and NODE ADVICE
			io.Copy(io.Discard, conn)
			conn.Close()
		}
	}()
	return port, caFile
}
