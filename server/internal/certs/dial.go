package certs

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"

	"github.com/cachedserver/cached/server/config"
)

// Dial connects to another server, such as a master or the target of MIGRATE. It binds to bind-source-addr,
// and uses TLS if tls-replication is yes.
func (s *Store) Dial(ctx context.Context, addr string) (net.Conn, error) {
	var dialer net.Dialer
	if from := s.cfg.String("bind-source-addr"); from != "" {
		local, err := net.ResolveTCPAddr("tcp", net.JoinHostPort(from, "0"))
		if err != nil {
			return nil, fmt.Errorf("cannot resolve bind-source-addr: %w", err)
		}
		dialer.LocalAddr = local
	}
	if !s.cfg.Bool("tls-replication") {
		return dialer.DialContext(ctx, "tcp", addr)
	}
	c, err := dialConfig(s.cfg)
	if err != nil {
		return nil, err
	}
	return (&tls.Dialer{NetDialer: &dialer, Config: c}).DialContext(ctx, "tcp", addr)
}

// dialConfig accepts any server certificate that a trusted CA signed. Like Redis, it does not verify
// the host name, because servers are usually identified by IP address.
func dialConfig(cfg *config.Config) (*tls.Config, error) {
	cert, key := cfg.String("tls-client-cert-file"), cfg.String("tls-client-key-file")
	if cert == "" {
		cert, key = cfg.String("tls-cert-file"), cfg.String("tls-key-file")
	}
	c := &tls.Config{MinVersion: tls.VersionTLS12, InsecureSkipVerify: true}
	if cert != "" {
		pair, err := tls.LoadX509KeyPair(cert, key)
		if err != nil {
			return nil, fmt.Errorf("this node's client certificate is unusable (%w)", err)
		}
		c.Certificates = []tls.Certificate{pair}
	}
	pool, err := authorities(cfg)
	if err != nil {
		return nil, err
	}
	c.VerifyConnection = func(state tls.ConnectionState) error {
		return verifyChain(pool, state.PeerCertificates, x509.ExtKeyUsageServerAuth)
	}
	return c, nil
}
