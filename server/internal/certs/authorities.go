package certs

import (
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/cachedserver/cached/internal/dirlist"
	"github.com/cachedserver/cached/internal/textfile"
	"github.com/cachedserver/cached/server/config"
)

// nodeAuthorities returns the CAs that may sign another node's certificate. With a separate
// tls-cluster-ca-cert-file, a client's certificate does not grant access to the cluster.
func nodeAuthorities(cfg *config.Config) (*x509.CertPool, error) {
	const setting = "tls-cluster-ca-cert-file"
	if f := cfg.String(setting); f != "" {
		pool, found, err := readPool(setting, f)
		if err == nil && !found {
			err = fmt.Errorf("%s %s contains no certificate in PEM format", setting, f)
		}
		return pool, err
	}
	return authorities(cfg)
}

// authorities returns the CAs that may sign the certificate of a client, or of a server that this node dials.
func authorities(cfg *config.Config) (*x509.CertPool, error) {
	files, err := authorityFiles(cfg)
	if err != nil {
		return nil, err
	}
	pool, found, err := readPool("tls-ca-cert-file or tls-ca-cert-dir", files...)
	if err != nil {
		return nil, err
	}
	if !found {
		return nil, errors.New("no CA certificate found for verifying TLS peers. Point tls-ca-cert-file or tls-ca-cert-dir to a CA certificate in PEM format")
	}
	return pool, nil
}

func authorityFiles(cfg *config.Config) ([]string, error) {
	var files []string
	if f := cfg.String("tls-ca-cert-file"); f != "" {
		files = append(files, f)
	}
	if dir := cfg.String("tls-ca-cert-dir"); dir != "" {
		more, err := dirlist.Match(dir, "", "")
		if err != nil && len(files) == 0 { // tls-ca-cert-file is sufficient by itself
			return nil, fmt.Errorf("cannot read tls-ca-cert-dir: %w", err)
		}
		files = append(files, slices.DeleteFunc(more, isDirectory)...)
	}
	return files, nil
}

func isDirectory(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

// readPool reads PEM files and reports whether they contain any certificate.
func readPool(setting string, files ...string) (pool *x509.CertPool, found bool, err error) {
	pool = x509.NewCertPool()
	for _, f := range files {
		pem, err := textfile.ReadFile(f)
		if err != nil {
			return nil, false, fmt.Errorf("cannot read a CA certificate from %s: %w", setting, err)
		}
		found = pool.AppendCertsFromPEM(pem) || found
	}
	return pool, found, nil
}

// verifyChain verifies a chain that starts with the peer's own certificate. It ignores host names.
func verifyChain(pool *x509.CertPool, chain []*x509.Certificate, usage x509.ExtKeyUsage) error {
	if len(chain) == 0 {
		return errors.New("the peer presented no certificate")
	}
	intermediates := x509.NewCertPool()
	for _, c := range chain[1:] {
		intermediates.AddCert(c)
	}
	_, err := chain[0].Verify(x509.VerifyOptions{Roots: pool, Intermediates: intermediates, KeyUsages: []x509.ExtKeyUsage{usage}})
	return err
}
