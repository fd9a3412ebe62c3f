package client

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strconv"
	"strings"
)

// target is what a URL says: where, as whom, which database.
type target struct {
	addrs      []string
	user, pass string
	db         int
	tls        bool
	unix       bool     // addrs holds the path of a socket
	options    []Option // from the query

	roots          *x509.CertPool // from the CA file; nil for the system's
	skipVerify     bool           // accept any certificate
	verifyNodeHost bool           // verify each node's certificate against its own host, not the URL's first host
}

// network returns the network of addr, which is the URL's or a cluster node's address.
func (t *target) network(addr string) string {
	if t.unix && addr == t.addrs[0] {
		return "unix"
	}
	return "tcp"
}

// tlsConfig returns the configuration for a rediss:// URL.
func (t *target) tlsConfig() *tls.Config {
	config := &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: t.roots, InsecureSkipVerify: t.skipVerify}
	if !t.verifyNodeHost {
		config.ServerName, _, _ = net.SplitHostPort(t.addrs[0])
	}
	return config
}

// addRoots returns config with the URL's CA certificates, unless it has its own.
func (t *target) addRoots(config *tls.Config) *tls.Config {
	if t.roots != nil && config.RootCAs == nil {
		config = config.Clone()
		config.RootCAs = t.roots
	}
	return config
}

// parseURL reads a URL in one of the forms that Dial documents.
// net/url refuses several hosts, so only their names and the password go
// through it.
func parseURL(raw string) (target, error) {
	t, err := splitURL(raw)
	if err != nil {
		// The text of the URL is left out: it may hold a password.
		return target{}, fmt.Errorf("client: invalid URL: %w", err)
	}
	return t, nil
}

func splitURL(raw string) (t target, err error) {
	scheme, rest, ok := strings.Cut(raw, "://")
	if !ok {
		return t, errors.New("missing scheme; use redis://host[:port], rediss://host[:port] or unix:///path")
	}
	switch strings.ToLower(scheme) {
	case "redis":
	case "rediss":
		t.tls = true
	case "unix":
		t.unix = true
	default:
		return t, fmt.Errorf("unsupported scheme %q; use redis://, rediss:// or unix://", scheme)
	}
	rest, query := cutQuery(rest)
	if rest, err = t.readCredentials(rest); err != nil {
		return t, err
	}
	if t.unix {
		err = t.readSocket(rest)
	} else {
		err = t.readHosts(rest, query != "")
	}
	if err != nil {
		return t, err
	}
	return t, t.readQuery(query)
}

// cutQuery splits off the options. A password may contain an unescaped "?", and an option's
// value an unescaped "@". Before the last "@", a "?" therefore counts only if an option follows it.
func cutQuery(s string) (before, query string) {
	at := strings.LastIndexByte(s, '@')
	for i := range len(s) {
		if s[i] != '?' {
			continue
		}
		if name, _, ok := strings.Cut(s[i+1:], "="); i > at || ok && knownURLOption(name) {
			return s[:i], s[i+1:]
		}
	}
	return s, ""
}

// readCredentials reads the part before "@", if there is one, and returns the rest.
func (t *target) readCredentials(s string) (rest string, err error) {
	i := strings.LastIndexByte(s, '@')
	if t.unix { // the socket's path may contain "@"
		authority, _, _ := strings.Cut(s, "/")
		i = strings.LastIndexByte(authority, '@')
	}
	if i >= 0 {
		t.user, t.pass, err = credentials(s[:i])
	}
	return s[i+1:], err
}

// readSocket reads /path. Like go-redis, it accepts localhost before the path.
func (t *target) readSocket(s string) error {
	path, err := url.PathUnescape(strings.TrimPrefix(s, "localhost"))
	if err != nil || len(path) < 2 || path[0] != '/' {
		return errors.New("missing or invalid socket path; use unix:///path/to/socket")
	}
	t.addrs = []string{path}
	return nil
}

// readHosts reads host[:port][,host[:port]...][/db]. The host may be omitted if a database or options follow.
func (t *target) readHosts(s string, hasQuery bool) (err error) {
	hosts, db, _ := strings.Cut(s, "/")
	if db = strings.Trim(db, "/"); db != "" {
		if t.db, err = database(db); err != nil {
			return err
		}
	}
	if hosts == "" && (db != "" || hasQuery) {
		hosts = defaultHost
	}
	for h := range strings.SplitSeq(hosts, ",") {
		addr, err := address(h)
		if err != nil {
			return err
		}
		t.addrs = append(t.addrs, addr)
	}
	return nil
}

func database(s string) (int, error) {
	db, err := strconv.Atoi(s)
	if err != nil || db < 0 {
		return 0, fmt.Errorf("database %q is not a non-negative integer", s)
	}
	return db, nil
}

// credentials reads user:password; a part alone is the password's, as in
// redis-cli's URLs with ":password", or the user's.
func credentials(s string) (user, pass string, err error) {
	u, p, _ := strings.Cut(s, ":")
	if user, err = url.PathUnescape(u); err != nil {
		return "", "", errors.New("username has invalid percent-encoding")
	}
	if pass, err = url.PathUnescape(p); err != nil {
		return "", "", errors.New("password has invalid percent-encoding")
	}
	return user, pass, nil
}

const (
	defaultHost = "127.0.0.1"
	defaultPort = "6379"
)

func address(h string) (string, error) {
	if h == "" {
		return "", errors.New("missing host")
	}
	if host, port, err := net.SplitHostPort(h); err == nil {
		port = cmp.Or(port, defaultPort)
		n, err := strconv.Atoi(port)
		if err != nil || n <= 0 || n > 65535 {
			return "", fmt.Errorf("port %q of host %q is not a number from 1 to 65535", port, host)
		}
		return net.JoinHostPort(cmp.Or(host, defaultHost), port), nil
	}
	return net.JoinHostPort(strings.Trim(h, "[]"), defaultPort), nil
}
