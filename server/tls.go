package server

import (
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/cachedserver/cached/server/config"
)

// nodeAuthorities are those that may have signed the certificate of another node: of their own, if
// there are any, so that clients' certificates let nobody into the cluster.
func nodeAuthorities(cfg *config.Config) (*x509.CertPool, error) {
	const setting = "tls-cluster-ca-cert-file"
	if f := cfg.String(setting); f != "" {
		pool, found, err := poolOf(setting, f)
		if err == nil && !found {
			err = fmt.Errorf("server: %s: the file %s has no certificate", setting, f)
		}
		return pool, err
	}
	return authorities(cfg)
}

// authorities are those that may have signed the certificate of a client, or of a server that
// this one connects to: the file, the files of the directory, or both.
func authorities(cfg *config.Config) (*x509.CertPool, error) {
	var files []string
	if f := cfg.String("tls-ca-cert-file"); f != "" {
		files = append(files, f)
	}
	if dir := cfg.String("tls-ca-cert-dir"); dir != "" {
		more, err := filepath.Glob(filepath.Join(dir, "*"))
		if err != nil {
			return nil, fmt.Errorf("server: tls-ca-cert-dir: %w", err)
		}
		files = append(files, more...)
	}
	pool, found, err := poolOf("tls-ca-cert-file", files...)
	if err != nil {
		return nil, err
	}
	if !found {
		return nil, errors.New("server: tls-auth-clients, tls-cluster and tls-replication need a CA to verify peers: set tls-ca-cert-file or tls-ca-cert-dir")
	}
	return pool, nil
}

// poolOf has the certificates of some files; found: there are any.
func poolOf(setting string, files ...string) (pool *x509.CertPool, found bool, err error) {
	pool = x509.NewCertPool()
	for _, f := range files {
		pem, err := os.ReadFile(f)
		if err != nil {
			return nil, false, fmt.Errorf("server: %s: %w", setting, err)
		}
		found = pool.AppendCertsFromPEM(pem) || found
	}
	return pool, found, nil
}
