package cli

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"syscall"
)

// networkError prints a network error without the addresses and system call that package net adds.
type networkError struct{ cause error }

func (e networkError) Unwrap() error { return e.cause }

func (e networkError) Error() string {
	var dns *net.DNSError
	var netErr net.Error
	var errno syscall.Errno
	switch {
	case errors.As(e.cause, &dns):
		return "DNS lookup failed: " + dns.Err
	case errors.As(e.cause, &netErr) && netErr.Timeout():
		return "timed out"
	case errors.As(e.cause, new(x509.UnknownAuthorityError)):
		return "the certificate is signed by an unknown authority"
	case errors.As(e.cause, &errno):
		return errno.Error()
	case errors.Is(e.cause, io.EOF), errors.Is(e.cause, io.ErrUnexpectedEOF):
		return "the server closed the connection"
	}
	return e.cause.Error()
}

// flagName returns a connection flag as this subcommand spells it: --cert, or --from-cert.
func (t *target) flagName(name string) string {
	if t.side == "" {
		return "--" + name
	}
	return "--" + t.side + "-" + name
}

func (t *target) usesTLS() bool { return t.tls || t.endpoint.tls }

// ofPackage is a hint for a user who gave no address. The default port may belong to a Redis.
func (t *target) ofPackage() string {
	if t.side != "" || t.endpoint.host != "" || t.endpoint.port != "" || t.addr != defaultAddr {
		return ""
	}
	return ". If you installed the Debian package, add --addr :6380"
}

// connectAdvice names the address flag unless the address was learned from another node.
func (t *target) connectAdvice() string {
	if t.addr != t.endpoint.addr() {
		return "Check that the node is running and reachable from this machine"
	}
	if hint := t.ofPackage(); hint != "" {
		return "Check that the server is running" + hint
	}
	return "Check that the server is running, or give another address with --" + cmp.Or(t.side, "addr")
}

// handshakeAdvice returns the sentence to append to a TLS handshake error, or "".
func (t *target) handshakeAdvice(err error) string {
	var invalid x509.CertificateInvalidError
	switch {
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired:
		return ". If this machine's clock is correct, renew the server's certificate or its CA, which needs no restart (docs/operate/security.md#certificate-expiry)"
	case isCertificateAlert(err):
		return ". Pass " + t.flagName("cert") + " and " + t.flagName("key") + " with a client certificate that is signed by the CA in the server's tls-ca-cert-file"
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return ". Pass the server's CA certificate with " + t.flagName("cacert")
	case errors.Is(err, os.ErrDeadlineExceeded):
		return ". The server may be short of CPU; check its log. Also check that this port is its tls-port"
	case errors.As(err, new(x509.HostnameError)):
		return ". Connect with a host name that the certificate lists"
	case errors.As(err, new(*tls.CertificateVerificationError)), errors.Is(err, errNotPinned), isTLSAlert(err):
		return ""
	}
	return ". Check that this port is the server's tls-port"
}

// isTLSAlert reports whether the server ended the connection with a TLS alert.
func isTLSAlert(err error) bool {
	var op *net.OpError
	return errors.As(err, &op) && op.Op == "remote error"
}

// isCertificateAlert reports whether the server rejected the client's certificate, or the lack of one.
func isCertificateAlert(err error) bool {
	var op *net.OpError
	// The codes are from RFC 8446, section 6. A received alert has an unexported type that prints like tls.AlertError.
	return errors.As(err, &op) && slices.ContainsFunc([]tls.AlertError{42, 43, 44, 45, 46, 48, 116}, func(code tls.AlertError) bool {
		return op.Err.Error() == code.Error()
	})
}

// noReplyAdvice blames the port only if the connection has never carried a reply.
func (a *asked) noReplyAdvice() string {
	const port = "Check that this is the client port, not the cluster bus port"
	switch {
	case a.replied || a.target.usesTLS():
		return "The server may be overloaded or stopping; check its log"
	case a.target.side != "":
		return port + ". If the port uses TLS, use a rediss:// URL"
	}
	return port + ". If the port uses TLS, add --tls"
}

func (t *target) passwordAdvice() string {
	if t.side != "" {
		return "put the password in the URL or use " + t.flagName("password-file")
	}
	return "set CACHED_PASSWORD or use --password-file (and --user for an ACL user)"
}
