package server

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"

	"github.com/cachedserver/cached/server/config"
)

// dial connects to another server, a master or one that MIGRATE names: from the
// address, and with the certificate, that the settings name.
func (srv *Server) dial(ctx context.Context, addr string) (net.Conn, error) {
	var dialer net.Dialer
	if from := srv.config.String("bind-source-addr"); from != "" {
		local, err := net.ResolveTCPAddr("tcp", net.JoinHostPort(from, "0"))
		if err != nil {
			return nil, fmt.Errorf("server: bind-source-addr: %w", err)
		}
		dialer.LocalAddr = local
	}
	if !srv.config.Bool("tls-replication") {
		return dialer.DialContext(ctx, "tcp", addr)
	}
	c, err := outgoingTLS(srv.config)
	if err != nil {
		return nil, err
	}
	return (&tls.Dialer{NetDialer: &dialer, Config: c}).DialContext(ctx, "tcp", addr)
}

// outgoingTLS is how this node shows itself to other servers, and whom it takes them
// for: as in Redis any whose certificate the authorities signed, whatever its name,
// since servers are mostly named by their addresses.
func outgoingTLS(cfg *config.Config) (*tls.Config, error) {
	cert, key := cfg.String("tls-client-cert-file"), cfg.String("tls-client-key-file")
	if cert == "" {
		cert, key = cfg.String("tls-cert-file"), cfg.String("tls-key-file")
	}
	c := &tls.Config{MinVersion: tls.VersionTLS12, InsecureSkipVerify: true}
	if cert != "" {
		pair, err := tls.LoadX509KeyPair(cert, key)
		if err != nil {
			return nil, fmt.Errorf("server: cannot load the client certificate for outgoing connections: %w", err)
		}
		c.Certificates = []tls.Certificate{pair}
	}
	pool, err := authorities(cfg)
	if err != nil {
		return nil, err
	}
	c.VerifyConnection = func(state tls.ConnectionState) error {
		return signedBy(pool, state.PeerCertificates, x509.ExtKeyUsageServerAuth)
	}
	return c, nil
}
