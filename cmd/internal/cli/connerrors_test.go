package cli

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"
)

func TestConnectionAdviceFitsTheCause(t *testing.T) {
	local, peer := &target{addr: defaultAddr}, &target{addr: "node2:6379"}
	source := &migrationSide{target: target{side: "from"}, url: defaultAddr}
	if _, err := source.resolve(); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ got, suffix string }{
		{local.connectAdvice(), "add --addr :6380"},
		{source.connectAdvice(), "another address with --from"},
		{peer.connectAdvice(), "reachable from this machine"},
		{source.passwordAdvice(), "--from-password-file"},
		{source.handshakeAdvice(&tls.CertificateVerificationError{Err: x509.UnknownAuthorityError{}}), "--from-cacert"},
		{local.handshakeAdvice(io.EOF), "tls-port"},
		{(&asked{target: local}).noReplyAdvice(), "add --tls"},
		{(&asked{target: &source.target}).noReplyAdvice(), "rediss:// URL"},
		{(&asked{target: local, replied: true}).noReplyAdvice(), "check its log"},
	} {
		if !strings.HasSuffix(c.got, c.suffix) {
			t.Errorf("advice = %q, want suffix %q", c.got, c.suffix)
		}
	}
}

func TestNetworkErrorPrintsOnlyTheCause(t *testing.T) {
	for want, cause := range map[string]error{
		"connection refused":               os.NewSyscallError("connect", syscall.ECONNREFUSED),
		"timed out":                        os.ErrDeadlineExceeded,
		"the server closed the connection": io.EOF,
		"DNS lookup failed: no such host":  &net.DNSError{Err: "no such host"},
	} {
		err := networkError{&net.OpError{Op: "dial", Net: "tcp", Err: cause}}
		if err.Error() != want || !errors.Is(err, cause) {
			t.Errorf("error = %q, want %q wrapping %v", err, want, cause)
		}
	}
}
