package peer

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// Authority makes a certificate that signed itself, for localhost, and writes it as
// cert.pem and key.pem into dir.
func Authority(t testing.TB, dir string) (*x509.CertPool, tls.Certificate) {
	t.Helper()
	return AuthorityUntil(t, dir, time.Now().Add(lifetime))
}

// lifetime is long enough to cause no warning about expiry.
const lifetime = 365 * 24 * time.Hour

// AuthorityUntil is Authority with a given expiry.
func AuthorityUntil(t testing.TB, dir string, notAfter time.Time) (*x509.CertPool, tls.Certificate) {
	t.Helper()
	pool, cert, err := writeAuthority(dir, notAfter)
	if err != nil {
		t.Fatal(err)
	}
	return pool, cert
}

// WriteAuthority is Authority for callers that are not tests.
func WriteAuthority(dir string) (*x509.CertPool, tls.Certificate, error) {
	return writeAuthority(dir, time.Now().Add(lifetime))
}

func writeAuthority(dir string, notAfter time.Time) (*x509.CertPool, tls.Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, tls.Certificate{}, err
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "test"}, DNSNames: []string{"localhost"},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: notAfter,
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		return nil, tls.Certificate{}, err
	}
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, tls.Certificate{}, err
	}
	certPEM := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	keyPEM := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER})
	for name, b := range map[string][]byte{"cert.pem": certPEM, "key.pem": keyPEM} {
		if err := os.WriteFile(filepath.Join(dir, name), b, 0o600); err != nil {
			return nil, tls.Certificate{}, err
		}
	}
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(certPEM)
	cert, err := tls.X509KeyPair(certPEM, keyPEM)
	if err != nil {
		return nil, tls.Certificate{}, err
	}
	return pool, cert, nil
}
