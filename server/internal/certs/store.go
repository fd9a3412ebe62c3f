// Package certs turns the tls-* settings into TLS configurations and keeps them current.
//
// A Store serves the client ports, the HTTP port and the cluster bus. Its configurations look up the
// certificates at each handshake, so a reload affects new connections without reopening a listener.
// Outgoing connections to other servers (Dial) read the files each time.
package certs

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cluster/expiry"
	"github.com/cachedserver/cached/internal/textfile"
	"github.com/cachedserver/cached/server/config"
)

// Store holds a node's certificates.
type Store struct {
	cfg    *config.Config
	logger *slog.Logger

	clients atomic.Pointer[tls.Config]     // loaded if tls-port is set
	http    atomic.Pointer[tls.Config]     // loaded if http-tls is yes
	bus     atomic.Pointer[busCredentials] // loaded if tls-cluster is yes
	expiry  atomic.Pointer[expiry.Set]

	mu        sync.Mutex // guards the following fields
	lastCheck time.Time
	current   string // fingerprint of the files when they were last handled; empty before the first check
	failed    string // fingerprint of files that have failed to load once
}

// busCredentials are the certificate that a node presents to other nodes, and the CAs that it trusts.
type busCredentials struct {
	own     tls.Certificate
	trusted *x509.CertPool
}

// New returns a Store. It reads no files until they are needed.
func New(cfg *config.Config, logger *slog.Logger) *Store {
	return &Store{cfg: cfg, logger: logger}
}

// Settings returns the names of the settings whose change requires a Load.
func Settings() []string {
	return []string{
		"tls-cert-file", "tls-key-file", "tls-ca-cert-file", "tls-ca-cert-dir",
		"tls-cluster-cert-file", "tls-cluster-key-file", "tls-cluster-ca-cert-file",
		"tls-auth-clients", "tls-protocols", "tls-session-caching",
	}
}

// Load reads the certificates of the bus, the HTTP port and the client ports, where those use TLS.
// It stops at the first error.
func (s *Store) Load() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.load()
}

// load must be called with s.mu held. Otherwise a reload of the old files could finish after that of the new ones.
func (s *Store) load() error {
	set := readExpiry(s.cfg)
	err := s.loadPorts()
	if err == nil {
		s.expiry.Store(&set)
	}
	return err
}

func (s *Store) loadPorts() error {
	if s.cfg.Bool("tls-cluster") {
		if err := s.loadBus(); err != nil {
			return err
		}
	}
	if s.cfg.Bool("http-tls") {
		c, err := serverConfig(s.cfg)
		if err != nil {
			return err
		}
		s.http.Store(c)
	}
	if s.cfg.Int("tls-port") == 0 {
		return nil
	}
	c, err := clientPortConfig(s.cfg)
	if err == nil {
		s.clients.Store(c)
	}
	return err
}

// ForClients returns the configuration of a listener for Redis clients. Load must succeed before the first handshake.
func (s *Store) ForClients() *tls.Config { return following(&s.clients) }

// ForHTTP loads the certificates and returns the configuration of the HTTP port, or nil if http-tls is no.
func (s *Store) ForHTTP() (*tls.Config, error) {
	if !s.cfg.Bool("http-tls") {
		return nil, nil
	}
	if err := s.Load(); err != nil {
		return nil, err
	}
	return following(&s.http), nil
}

// ForBus loads the bus's certificates and returns its configuration, or nil if tls-cluster is no.
// Both sides present a certificate that a trusted CA signed. Host names are not verified, because
// nodes change their addresses.
func (s *Store) ForBus() (*tls.Config, error) {
	if !s.cfg.Bool("tls-cluster") {
		return nil, nil
	}
	if err := s.loadBus(); err != nil {
		return nil, err
	}
	return &tls.Config{
		MinVersion:           tls.VersionTLS13,
		ClientAuth:           tls.RequireAnyClientCert,
		InsecureSkipVerify:   true, // VerifyConnection verifies the chain
		GetCertificate:       func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return &s.bus.Load().own, nil },
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &s.bus.Load().own, nil },
		VerifyConnection: func(state tls.ConnectionState) error {
			return verifyChain(s.bus.Load().trusted, state.PeerCertificates, x509.ExtKeyUsageAny)
		},
	}, nil
}

func (s *Store) loadBus() error {
	cert, key := "tls-cluster-cert-file", "tls-cluster-key-file"
	if s.cfg.String(cert) == "" {
		cert, key = "tls-cert-file", "tls-key-file"
	}
	own, err := textfile.LoadX509KeyPair(s.cfg.String(cert), s.cfg.String(key))
	if err != nil {
		return fmt.Errorf("cannot load the cluster's TLS certificate and key from %s and %s: %w", cert, key, err)
	}
	trusted, err := nodeAuthorities(s.cfg)
	if err != nil {
		return err
	}
	s.bus.Store(&busCredentials{own, trusted})
	return nil
}

// following returns a listener's configuration that uses the latest value of current for each handshake.
func following(current *atomic.Pointer[tls.Config]) *tls.Config {
	return &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
		return current.Load(), nil
	}}
}

// clientPortConfig extends serverConfig with the verification of clients that tls-auth-clients asks for.
func clientPortConfig(cfg *config.Config) (*tls.Config, error) {
	c, err := serverConfig(cfg)
	if err != nil {
		return nil, err
	}
	c.ClientAuth = map[string]tls.ClientAuthType{
		"no": tls.NoClientCert, "optional": tls.VerifyClientCertIfGiven, "yes": tls.RequireAndVerifyClientCert,
	}[cfg.String("tls-auth-clients")]
	if c.ClientAuth == tls.NoClientCert {
		return c, nil
	}
	c.ClientCAs, err = authorities(cfg)
	return c, err
}

// serverConfig presents this node's certificate and requests none from the client.
func serverConfig(cfg *config.Config) (*tls.Config, error) {
	cert, err := textfile.LoadX509KeyPair(cfg.String("tls-cert-file"), cfg.String("tls-key-file"))
	if err != nil {
		return nil, fmt.Errorf("cannot load tls-cert-file and tls-key-file: %w", err)
	}
	c := &tls.Config{Certificates: []tls.Certificate{cert}, MinVersion: tls.VersionTLS12,
		SessionTicketsDisabled: !cfg.Bool("tls-session-caching")}
	if protocols := cfg.Words("tls-protocols"); len(protocols) > 0 {
		if c.MinVersion, c.MaxVersion, err = versionRange(protocols); err != nil {
			return nil, err
		}
	}
	return c, nil
}

func versionRange(words []string) (lowest, highest uint16, err error) {
	for _, w := range words {
		v := map[string]uint16{"tlsv1.2": tls.VersionTLS12, "tlsv1.3": tls.VersionTLS13}[strings.ToLower(w)]
		if v == 0 {
			return 0, 0, fmt.Errorf("tls-protocols does not support %s: use TLSv1.2, TLSv1.3 or both", w)
		}
		if lowest == 0 || v < lowest {
			lowest = v
		}
		highest = max(highest, v)
	}
	return lowest, highest, nil
}
