package server

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"math/big"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
)

// issuer signs certificates of clients.
type issuer struct {
	t  *testing.T
	ca tls.Certificate
}

// dial connects with a certificate that has a common name and URIs.
func (i issuer) dial(srv *Server, name string, uris ...string) *client {
	i.t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		i.t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(2), Subject: pkix.Name{CommonName: name}, NotAfter: time.Now().Add(time.Hour),
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
	for _, text := range uris {
		u, err := url.Parse(text)
		if err != nil {
			i.t.Fatal(err)
		}
		template.URIs = append(template.URIs, u)
	}
	der, err := x509.CreateCertificate(rand.Reader, template, i.ca.Leaf, &key.PublicKey, i.ca.PrivateKey)
	if err != nil {
		i.t.Fatal(err)
	}
	conn, err := tls.Dial("tcp", srv.AddrTLS(), &tls.Config{
		InsecureSkipVerify: true, Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}},
	})
	if err != nil {
		i.t.Fatal(err)
	}
	return newClient(i.t, conn)
}

func TestACertificateLogsItsUserIn(t *testing.T) {
	dir := t.TempDir()
	peer.Authority(t, dir)
	cert, key := dir+"/cert.pem", dir+"/key.pem"
	ca, err := tls.LoadX509KeyPair(cert, key)
	if err != nil {
		t.Fatal(err)
	}
	srv := start(t, "--tls-port", "1", "--tls-cert-file", cert, "--tls-key-file", key, "--tls-ca-cert-file", cert,
		"--tls-auth-clients-user", "CN", "--requirepass", "root")
	admin := dial(t, srv)
	admin.Expect("AUTH root", "OK", "ACL SETUSER alice on +@all ~*", "OK", "ACL SETUSER dave off nopass +@all ~*", "OK",
		"ACL SETUSER spiffe://x/carol on +acl", "OK")
	i := issuer{t, ca}

	const none = "NOAUTH Authentication required."
	i.dial(srv, "alice", "spiffe://x/carol").Expect("ACL WHOAMI", "alice", "SET k v", "OK", "RESET", "RESET", "ACL WHOAMI", none, "AUTH root", "OK")
	for _, name := range []string{"bob", "dave", "alice\x00.example", "Alice"} {
		i.dial(srv, name).Expect("ACL WHOAMI", none, "AUTH root", "OK", "ACL WHOAMI", "default")
	}
	i.dial(srv, "").Expect("ACL WHOAMI", none)
	if info := admin.Text("INFO stats"); !strings.Contains(info, "acl_access_denied_tls_cert:4\r\n") {
		t.Errorf("INFO stats: %s", info)
	}
	if log := admin.Text("ACL LOG"); !strings.Contains(log, "tls-cert") || !strings.Contains(log, "dave") {
		t.Errorf("ACL LOG: %s", log)
	}

	admin.Expect("CONFIG SET tls-auth-clients-user uri", "OK", "CONFIG GET tls-auth-clients-user", "1) \"tls-auth-clients-user\"\n2) \"URI\"")
	i.dial(srv, "alice", "spiffe://x/nobody", "spiffe://x/carol").Expect("ACL WHOAMI", "spiffe://x/carol")
	i.dial(srv, "alice").Expect("ACL WHOAMI", none)
	admin.Expect("CONFIG SET tls-auth-clients-user off", "OK")
	i.dial(srv, "alice").Expect("ACL WHOAMI", none)
}

func TestAResumedSessionKeepsItsUserUntilItsAuthorityIsRemoved(t *testing.T) {
	dir, other := t.TempDir(), t.TempDir()
	pool, own := peer.Authority(t, dir)
	peer.Authority(t, other)
	srv := start(t, "--tls-port", "1", "--tls-cert-file", dir+"/cert.pem", "--tls-key-file", dir+"/key.pem", "--tls-ca-cert-file", dir+"/cert.pem",
		"--tls-auth-clients-user", "CN")
	admin := dial(t, srv)
	admin.Expect("ACL SETUSER test on +@all", "OK")
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		config := &tls.Config{RootCAs: pool, ServerName: "localhost", Certificates: []tls.Certificate{own},
			MaxVersion: version, ClientSessionCache: tls.NewLRUClientSessionCache(1)}
		for _, step := range []struct {
			setting string
			resumes bool
		}{{"tls-session-caching no", false}, {"tls-session-caching yes", false}, {"tls-key-file " + dir + "/./key.pem", true}} {
			admin.Expect("CONFIG SET tls-ca-cert-file "+dir+"/cert.pem "+step.setting, "OK")
			conn, err := tls.Dial("tcp", srv.AddrTLS(), config)
			if err != nil {
				t.Fatal(err)
			}
			if newClient(t, conn).Expect("ACL WHOAMI", "test"); conn.ConnectionState().DidResume != step.resumes {
				t.Errorf("%s after %s: resumed is not %v", tls.VersionName(version), step.setting, step.resumes)
			}
		}
		admin.Expect("CONFIG SET tls-ca-cert-file "+other+"/cert.pem", "OK")
		if conn, err := tls.Dial("tcp", srv.AddrTLS(), config); err == nil {
			if conn.ConnectionState().DidResume {
				t.Errorf("%s resumed the session of a certificate that is not trusted", tls.VersionName(version))
			}
			_ = conn.Close()
		}
	}
}
