package provision

import (
	"bytes"
	"cmp"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/cachedserver/cached/internal/textfile"
)

const (
	caDays    = 3650
	clockSkew = time.Hour // certificates are backdated by this much
)

// authority is a CA that can sign certificates.
type authority struct {
	chain []*x509.Certificate // the signing certificate, followed by its issuers
	key   crypto.PrivateKey
}

func (r *run) loadAuthority() (err error) {
	saved := r.path(CACertFile)
	switch {
	case r.Update: // signs nothing
		return nil
	case r.first && r.CACert == "" && r.CAKey == "":
		return r.newAuthority()
	case r.first && (r.CACert == "" || r.CAKey == ""):
		return errors.New("to use your own CA, pass both --ca-cert and --ca-key")
	}
	if r.ca, err = readAuthority(cmp.Or(r.CACert, saved), cmp.Or(r.CAKey, r.path(caKeyFile))); err != nil {
		return err
	}
	if r.first && !exists(saved) {
		if err := checkRoot(r.CACert, r.ca.chain[0], r.ca.chain); err != nil {
			return err
		}
		r.add(saved, encodeCerts(r.ca.chain), public) // not a copy, because the user's file may contain the key
		return nil
	}
	trusted, err := readCerts(saved)
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(trusted, r.ca.chain[0].Equal) {
		return fmt.Errorf("clients would not trust the CA in %s; first append its certificate to %s and give that file to all clients", r.CACert, saved)
	}
	if err = checkRoot(saved, r.ca.chain[0], trusted); err != nil && !r.first {
		r.warn("%v", err) // an existing cluster must still be able to renew its certificates
		return nil
	}
	return err
}

// checkRoot returns an error unless the certificates of a file link ca to a root, as OpenSSL requires.
func checkRoot(file string, ca *x509.Certificate, certs []*x509.Certificate) error {
	for range certs {
		if bytes.Equal(ca.RawSubject, ca.RawIssuer) {
			return nil
		}
		i := slices.IndexFunc(certs, func(c *x509.Certificate) bool { return ca.CheckSignatureFrom(c) == nil })
		if i < 0 {
			break
		}
		ca = certs[i]
	}
	return fmt.Errorf("%s contains an intermediate CA without its root, so OpenSSL clients such as redis-cli cannot verify the nodes; append the certificate of %q to the file", file, ca.Issuer)
}

func (r *run) newAuthority() error {
	key, keyPEM, err := newKey()
	if err != nil {
		return err
	}
	template := &x509.Certificate{
		Subject:   pkix.Name{CommonName: "cached CA " + rand.Text()[:8]}, // a client may trust several clusters
		NotBefore: time.Now().Add(-clockSkew), NotAfter: time.Now().AddDate(0, 0, caDays),
		IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true,
		KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}
	cert, err := sign(template, template, key.Public(), key)
	if err != nil {
		return err
	}
	r.ca = &authority{[]*x509.Certificate{cert}, key}
	r.add(r.path(caKeyFile), keyPEM, private)
	r.add(r.path(CACertFile), encodeCerts(r.ca.chain), public)
	return nil
}

func readAuthority(certFile, keyFile string) (*authority, error) {
	chain, err := readCerts(certFile)
	if err != nil {
		return nil, err
	}
	if !chain[0].IsCA {
		return nil, fmt.Errorf("%s is not a CA certificate", certFile)
	}
	keyPEM, err := textfile.ReadFile(keyFile)
	if err != nil {
		return nil, fmt.Errorf("cannot read the CA's key: %w; pass its path with --ca-key", err)
	}
	pair, err := tls.X509KeyPair(encodeCerts(chain), keyPEM)
	if err != nil {
		return nil, fmt.Errorf("%s must be the unencrypted key of the first certificate in %s: %w", keyFile, certFile, err)
	}
	return &authority{chain, pair.PrivateKey}, nil
}

// issue returns a server certificate for host, names and --names, followed by any intermediate CAs.
func (r *run) issue(host string, key crypto.PublicKey, names []string) ([]byte, error) {
	ca := r.ca.chain[0]
	template := &x509.Certificate{
		Subject:   pkix.Name{CommonName: "cached node"},
		NotBefore: time.Now().Add(-clockSkew), NotAfter: time.Now().AddDate(0, 0, r.Days),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
		BasicConstraintsValid: true,
	}
	if ca.NotAfter.Before(template.NotAfter) {
		template.NotAfter = ca.NotAfter
	}
	for _, name := range union([]string{host}, names, r.Names) {
		if ip := net.ParseIP(name); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, name)
		}
	}
	cert, err := sign(template, ca, key, r.ca.key)
	if err == nil { // the CA may have expired, or be restricted to other names
		roots := x509.NewCertPool()
		roots.AddCert(ca)
		_, err = cert.Verify(x509.VerifyOptions{Roots: roots, DNSName: host})
	}
	if err != nil {
		return nil, fmt.Errorf("the CA cannot issue a valid certificate for %s: %w", host, err)
	}
	r.result.Expires = cert.NotAfter
	chain := []*x509.Certificate{cert}
	for _, c := range r.ca.chain {
		if !bytes.Equal(c.RawSubject, c.RawIssuer) {
			chain = append(chain, c)
		}
	}
	return encodeCerts(chain), nil
}

func namesIn(cert *x509.Certificate) []string {
	names := slices.Clone(cert.DNSNames)
	for _, ip := range cert.IPAddresses {
		names = append(names, ip.String())
	}
	return names
}

func sign(template, issuer *x509.Certificate, key crypto.PublicKey, issuerKey crypto.PrivateKey) (*x509.Certificate, error) {
	der, err := x509.CreateCertificate(rand.Reader, template, issuer, key, issuerKey)
	if err != nil {
		return nil, err
	}
	return x509.ParseCertificate(der)
}

func newKey() (key *ecdsa.PrivateKey, keyPEM []byte, err error) {
	if key, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader); err != nil {
		return nil, nil, err
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	return key, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), err
}

// readCerts returns the certificates in a PEM file, which must contain at least one.
func readCerts(path string) ([]*x509.Certificate, error) {
	text, err := textfile.ReadFile(path)
	if err != nil {
		return nil, err
	}
	var der []byte
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "CERTIFICATE" {
			der = append(der, block.Bytes...)
		}
	}
	certs, err := x509.ParseCertificates(der)
	if err != nil || len(certs) == 0 {
		return nil, fmt.Errorf("%s: %w", path, cmp.Or(err, errors.New("no PEM certificate found")))
	}
	return certs, nil
}

// ReadCertsPEM returns the certificates in a PEM file, without any key that the file also contains.
func ReadCertsPEM(path string) (string, error) {
	certs, err := readCerts(path)
	return string(encodeCerts(certs)), err
}

func encodeCerts(certs []*x509.Certificate) (text []byte) {
	for _, c := range certs {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})...)
	}
	return text
}
