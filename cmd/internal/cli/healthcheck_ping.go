package cli

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/cachedserver/cached/internal/textfile"
	"github.com/cachedserver/cached/server/config"
)

// pingNode checks a node that has no HTTP port. It sends no password, because an error reply
// also shows that the node is alive.
func pingNode(cfg *config.Config) error {
	socket, port := cfg.String("unixsocket"), int(cmp.Or(cfg.Int("port"), cfg.Int("tls-port")))
	if socket != "" && cfg.Int("port") == 0 {
		return pingAt("unix", socket, nil)
	}
	var secure *tls.Config
	if cfg.Int("port") == 0 {
		secure = healthTLS(cfg)
	}
	err := errors.New("the bind setting lists no address")
	for _, bind := range cfg.Words("bind") {
		// The machine may lack an optional address.
		if err = pingAt("tcp", localAddr(bind, port), secure); err == nil || bind[0] != '-' {
			break
		}
	}
	return err
}

// healthTLS presents the node's own certificate, so that the node does not count a failed handshake.
func healthTLS(cfg *config.Config) *tls.Config {
	c := &tls.Config{InsecureSkipVerify: true} //nolint:gosec // only PING is sent
	pair, err := textfile.LoadX509KeyPair(cmp.Or(cfg.String("tls-client-cert-file"), cfg.String("tls-cert-file")),
		cmp.Or(cfg.String("tls-client-key-file"), cfg.String("tls-key-file")))
	if err == nil && cfg.String("tls-auth-clients") == "yes" {
		c.Certificates = []tls.Certificate{pair}
	}
	return c
}

// pingAt succeeds if the server replies to PING, or rejects the connection with a TLS alert.
func pingAt(network, addr string, secure *tls.Config) error {
	conn, err := net.DialTimeout(network, addr, healthTimeout)
	if err != nil {
		return fmt.Errorf("cannot connect to %s: %w", addr, networkError{err})
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(healthTimeout)) //nolint:errcheck // it fails only on a closed connection
	if secure != nil {
		client := tls.Client(conn, secure)
		if conn, err = client, client.Handshake(); err != nil && !isTLSAlert(err) {
			return fmt.Errorf("TLS connection to %s failed: %w", addr, networkError{err})
		}
	}
	io.WriteString(conn, "PING\r\n") //nolint:errcheck // the read reports the failure, or the alert that caused it
	if _, err := conn.Read(make([]byte, 256)); err != nil && !isTLSAlert(err) {
		return fmt.Errorf("no response from %s: %w", addr, networkError{err})
	}
	return nil
}
