package client

import (
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"
)

// urlOptions are the query options of go-redis's ParseURL and ParseClusterURL that have an
// equivalent here, and redis-py's ssl_ca_certs. They are applied in the order of their names.
var urlOptions = map[string]func(t *target, value string) error{
	"addr": func(t *target, v string) error {
		if t.unix {
			return errors.New("a unix:// URL cannot list additional server addresses")
		}
		addr, err := address(v)
		t.addrs = append(t.addrs, addr)
		return err
	},
	"db": func(t *target, v string) (err error) {
		t.db, err = database(v)
		return err
	},
	"client_name": func(t *target, v string) error {
		t.options = append(t.options, WithName(v))
		return nil
	},
	"dial_timeout": urlOption(urlDuration, func(o *options, d time.Duration) { WithTimeouts(d, 0)(o) }),
	"read_timeout": urlOption(urlDuration, func(o *options, d time.Duration) {
		if o.timeout = d; d == 0 {
			o.timeout = noTimeout
		}
	}),
	// One timeout covers both directions, so write_timeout can only extend it.
	"write_timeout":     urlOption(urlDuration, func(o *options, d time.Duration) { o.timeout = max(o.timeout, d) }),
	"min_retry_backoff": urlOption(urlDuration, func(o *options, d time.Duration) { o.retry.Base = d }),
	"max_retry_backoff": urlOption(urlDuration, func(o *options, d time.Duration) { o.retry.Cap = d }),
	"max_retries": urlOption(urlInt, func(o *options, n int) {
		if n != 0 { // 0 selects the default, and -1 disables retries
			o.retry.Attempts = max(n, 0) + 1
		}
	}),
	"read_only":        urlOption(urlBool, readFromIf(AnyReplica)),
	"route_randomly":   urlOption(urlBool, readFromIf(AnyReplica)),
	"route_by_latency": urlOption(urlBool, readFromIf(Nearest)),
	"skip_verify": func(t *target, v string) (err error) {
		if !t.tls {
			return errNeedsTLS
		}
		t.skipVerify, err = urlBool(v)
		return err
	},
	"ssl_ca_certs": (*target).readCAFile,
	"tls_verify_node_host": func(t *target, v string) (err error) {
		t.verifyNodeHost, err = urlBool(v)
		return err
	},
}

var errNeedsTLS = errors.New("this TLS option requires a rediss:// URL")

// readCAFile trusts the certificates in a PEM file instead of the system's.
func (t *target) readCAFile(path string) error {
	switch {
	case !t.tls:
		return errNeedsTLS
	case t.skipVerify:
		return errors.New("skip_verify disables verification, so the CA file would be ignored; remove one of the two options")
	}
	pem, err := os.ReadFile(path)
	if err != nil {
		return fmt.Errorf("cannot read the CA file: %w", err)
	}
	if t.roots == nil {
		t.roots = x509.NewCertPool()
	}
	if !t.roots.AppendCertsFromPEM(pem) {
		return fmt.Errorf("%s contains no PEM certificate; use the CA's certificate, such as ca.crt from cached init", path)
	}
	return nil
}

// ignoredURLOptions tune parts of go-redis that this client does not have, such as its pool.
var ignoredURLOptions = set(`auth_empty_password conn_max_idle_time conn_max_lifetime conn_max_lifetime_jitter
	conn_max_lifetime_reap_interval context_timeout_enabled dialer_retries dialer_retry_timeout disable_identity
	failing_timeout_seconds identity_suffix idle_timeout max_active_conns max_concurrent_dials max_conn_age max_idle_conns
	max_redirects min_idle_conns pipeline_min_idle_conns pipeline_pool_size pipeline_read_buffer_size
	pipeline_write_buffer_size pool_fifo pool_size pool_timeout protocol read_buffer_size route_by_latency_tolerance
	write_buffer_size`)

// noTimeout stands for a timeout that the URL disables.
const noTimeout = 365 * 24 * time.Hour

func knownURLOption(name string) bool { return urlOptions[name] != nil || ignoredURLOptions[name] }

// readQuery applies the options of a URL. As in go-redis, an empty value selects the default.
func (t *target) readQuery(query string) error {
	values, err := url.ParseQuery(query)
	if err != nil {
		return errors.New("the query string is malformed; use name=value&name=value with percent-encoded values")
	}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if !knownURLOption(name) {
			return fmt.Errorf("unknown option %q; remove it, or use one of %s", name, strings.Join(slices.Sorted(maps.Keys(urlOptions)), ", "))
		}
		for _, v := range values[name] {
			if v == "" || ignoredURLOptions[name] {
				continue
			}
			if err := urlOptions[name](t, v); err != nil {
				return fmt.Errorf("option %s: %w", name, err)
			}
		}
	}
	return nil
}

// urlOption makes an entry of urlOptions that parses its value and sets one of Dial's options.
func urlOption[T any](parse func(string) (T, error), apply func(*options, T)) func(*target, string) error {
	return func(t *target, text string) error {
		v, err := parse(text)
		t.options = append(t.options, func(o *options) { apply(o, v) })
		return err
	}
}

// readFromIf sets ReadFrom if its option is true. Nearest takes precedence, as in go-redis.
func readFromIf(from ReadFrom) func(*options, bool) {
	return func(o *options, on bool) {
		if on && o.readFrom != Nearest {
			o.readFrom = from
		}
	}
}

// urlDuration parses a duration or a number of seconds. It returns 0 for a negative one: both mean "disabled".
func urlDuration(text string) (time.Duration, error) {
	withUnit := text
	if _, err := strconv.Atoi(text); err == nil {
		withUnit += "s"
	}
	d, err := time.ParseDuration(withUnit)
	if err != nil {
		return 0, fmt.Errorf("%q is not a duration; use a value such as 3s or 500ms", text)
	}
	return min(max(d, 0), noTimeout), nil
}

func urlInt(text string) (int, error) {
	n, err := strconv.ParseInt(text, 10, 32)
	if err != nil {
		return 0, fmt.Errorf("%q is not a 32-bit integer", text)
	}
	return int(n), nil
}

func urlBool(text string) (bool, error) {
	on, err := strconv.ParseBool(text)
	if err != nil {
		return false, fmt.Errorf("%q is not a boolean; use true or false", text)
	}
	return on, nil
}
