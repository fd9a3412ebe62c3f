package server

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"

	"github.com/cachedserver/cached/server/config"
)

// credentials are what this node shows to other nodes, and whom it believes.
type credentials struct {
	own     tls.Certificate
	trusted *x509.CertPool
}

// readCredentials reads the certificate for tls-cluster and the authorities.
func readCredentials(cfg *config.Config) (*credentials, error) {
	cert, key := "tls-cluster-cert-file", "tls-cluster-key-file"
	if cfg.String(cert) == "" {
		cert, key = "tls-cert-file", "tls-key-file"
	}
	own, err := tls.LoadX509KeyPair(cfg.String(cert), cfg.String(key))
	if err != nil {
		return nil, fmt.Errorf("server: tls-cluster: %s and %s: %w", cert, key, err)
	}
	trusted, err := nodeAuthorities(cfg)
	return &credentials{own, trusted}, err
}

// busTLS is how nodes speak to each other, nil: in the clear. Both sides show a
// certificate that the authorities signed; names in it are not compared, as nodes
// change their addresses. Connections to come take what CONFIG SET has had read.
func (srv *Server) busTLS() (*tls.Config, error) {
	if !srv.config.Bool("tls-cluster") {
		return nil, nil
	}
	if err := srv.reloadCredentials(); err != nil {
		return nil, err
	}
	return &tls.Config{
		MinVersion: tls.VersionTLS13, ClientAuth: tls.RequireAnyClientCert, InsecureSkipVerify: true, // VerifyConnection verifies
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return &srv.certificates.nodes.Load().own, nil },
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return &srv.certificates.nodes.Load().own, nil
		},
		VerifyConnection: func(state tls.ConnectionState) error {
			return signedBy(srv.certificates.nodes.Load().trusted, state.PeerCertificates, x509.ExtKeyUsageAny)
		},
	}, nil
}

func (srv *Server) reloadCredentials() error {
	p, err := readCredentials(srv.config)
	if err == nil {
		srv.certificates.nodes.Store(p)
	}
	return err
}

// signedBy checks a chain, which begins with the other side's own certificate.
func signedBy(pool *x509.CertPool, chain []*x509.Certificate, usage x509.ExtKeyUsage) error {
	if len(chain) == 0 {
		return errors.New("server: the peer presented no certificate")
	}
	between := x509.NewCertPool()
	for _, c := range chain[1:] {
		between.AddCert(c)
	}
	_, err := chain[0].Verify(x509.VerifyOptions{Roots: pool, Intermediates: between, KeyUsages: []x509.ExtKeyUsage{usage}})
	return err
}
