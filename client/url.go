package client

import (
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
	host       string // the first host's name, for TLS
}

// parseURL reads redis[s]://[user[:password]@]host[:port][,host[:port]...][/db].
// net/url refuses several hosts, so only their names and the password go
// through it.
func parseURL(raw string) (target, error) {
	t, err := splitURL(raw)
	if err != nil {
		// The text of the URL is left out: it may hold a password.
		return target{}, fmt.Errorf("client: URL: %w", err)
	}
	return t, nil
}

func splitURL(raw string) (t target, err error) {
	scheme, rest, ok := strings.Cut(raw, "://")
	switch {
	case !ok:
		return t, errors.New("no scheme in the URL; use redis://host[:port] or rediss://host[:port]")
	case scheme == "rediss":
		t.tls = true
	case scheme != "redis":
		return t, fmt.Errorf("unsupported scheme %q; use redis:// or rediss://", scheme)
	}
	if i := strings.LastIndexByte(rest, '@'); i >= 0 {
		if t.user, t.pass, err = credentials(rest[:i]); err != nil {
			return t, err
		}
		rest = rest[i+1:]
	}
	hosts, db, _ := strings.Cut(rest, "/")
	if db != "" {
		if t.db, err = strconv.Atoi(db); err != nil || t.db < 0 {
			return t, fmt.Errorf("database %q is not a number", db)
		}
	}
	for _, h := range strings.Split(hosts, ",") {
		addr, err := address(h)
		if err != nil {
			return t, err
		}
		t.addrs = append(t.addrs, addr)
	}
	t.host, _, err = net.SplitHostPort(t.addrs[0])
	return t, err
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

const defaultPort = "6379"

func address(h string) (string, error) {
	if h == "" {
		return "", errors.New("missing host")
	}
	if host, port, err := net.SplitHostPort(h); err == nil {
		n, err := strconv.Atoi(port)
		if err != nil || n <= 0 || n > 65535 {
			return "", fmt.Errorf("port %q of %s is not a number from 1 to 65535", port, host)
		}
		if host == "" {
			host = "127.0.0.1"
		}
		return net.JoinHostPort(host, port), nil
	}
	return net.JoinHostPort(strings.Trim(h, "[]"), defaultPort), nil
}
