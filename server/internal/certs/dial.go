package certs

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"

	"github.com/cachedserver/cached/internal/textfile"
	"github.com/cachedserver/cached/server/config"
)

// Dial connects to another server, such as a master or the target of MIGRATE. It binds to bind-source-addr,
// and uses TLS if tls-replication is yes.
func (s *Store) Dial(ctx context.Context, addr string) (net.Conn, error) {
	if !s.cfg.Bool("tls-replication") {
		return s.dial(ctx, addr, nil)
	}
	c, err := dialConfig(s.cfg)
	if err != nil {
		return nil, err
	}
	return s.dial(ctx, addr, c)
}

// DialTrusting is like Dial, but always uses TLS, and trusts only the CA certificates in the PEM text authority.
// The server's certificate must be valid for the host in addr.
func (s *Store) DialTrusting(ctx context.Context, addr, authority string) (net.Conn, error) {
	c, err := clientConfig(s.cfg)
	if err != nil {
		return nil, err
	}

	c.RootCAs = x509.NewCertPool()
	if !c.RootCAs.AppendCertsFromPEM([]byte(authority)) {
		return nil, errors.New("no CA certificate found for verifying the server")
	}
	return s.dial(ctx, addr, c)
}

// dial uses TLS unless c is nil.
func (s *Store) dial(ctx context.Context, addr string, c *tls.Config) (net.Conn, error) {
	var dialer net.Dialer
	if from := s.cfg.String("bind-source-addr"); from != "" {
		local, err := net.ResolveTCPAddr("tcp", net.JoinHostPort(from, "0"))
		if err != nil {
			return nil, fmt.Errorf("cannot resolve bind-source-addr: %w", err)
		}
		dialer.LocalAddr = local
	}
	if c == nil {
		return dialer.DialContext(ctx, "tcp", addr)
	}
	return (&tls.Dialer{NetDialer: &dialer, Config: c}).DialContext(ctx, "tcp", addr)
}

// clientConfig returns a configuration with this node's client certificate, if it has one.
func clientConfig(cfg *config.Config) (*tls.Config, error) {
	cert, key := cfg.String("tls-client-cert-file"), cfg.String("tls-client-key-file")
	if cert == "" {
		cert, key = cfg.String("tls-cert-file"), cfg.String("tls-key-file")
	}
	c := &tls.Config{MinVersion: tls.VersionTLS12}
	if cert != "" {
		pair, err := textfile.LoadX509KeyPair(cert, key)
		if err != nil {
			return nil, fmt.Errorf("this node's client certificate is unusable (%w)", err)
		}
		c.Certificates = []tls.Certificate{pair}
	}
	return c, nil
}

// dialConfig accepts any server certificate that a trusted CA signed. Like Redis, it does not verify
// the host name, because servers are usually identified by IP address.
func dialConfig(cfg *config.Config) (*tls.Config, error) {
	c, err := clientConfig(cfg)
	if err != nil {
		return nil, err
	}
	pool, err := authorities(cfg)
	if err != nil {
		return nil, err
	}
	c.InsecureSkipVerify = true
	c.VerifyConnection = func(state tls.ConnectionState) error {
		return verifyChain(pool, state.PeerCertificates, x509.ExtKeyUsageServerAuth)
	}
	return c, nil
}
