package operations

import (
	"regexp"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// certificateFlags writes a certificate that expires after the given days and 12 hours. The flags
// use it only for replication, so that a node stays reachable after the expiry.
func certificateFlags(t *testing.T, dir string, days int) []string {
	peer.AuthorityUntil(t, dir, time.Now().Add(time.Duration(24*days+12)*time.Hour))
	return []string{"--tls-replication", "yes", "--tls-cert-file", dir + "/cert.pem", "--tls-key-file", dir + "/key.pem", "--tls-ca-cert-file", dir + "/cert.pem"}
}

func wantToolMatch(t *testing.T, pattern string, args ...string) {
	t.Helper()
	if _, out := tool(t, args...); !regexp.MustCompile(pattern).MatchString(out) {
		t.Errorf("cached %s does not match %q:\n%s", args[0], pattern, out)
	}
}

func TestCertificateExpiryIsReported(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	dir := t.TempDir()
	flags := certificateFlags(t, dir, 10)
	wantToolMatch(t, `warning: the server certificate of this node expires .* in 10 days`, append([]string{"check-config"}, flags...)...)
	c := testcluster.Run(t, options(3, append(flags, "--partitions", "1")...))
	n := c.Node(0)
	await := func(state string, finding string) {
		t.Helper()
		noError(t, n.AwaitStatus(finding, time.Minute, func(s *cluster.Status) bool {
			found := s.CheckCertificates(time.Now())
			return s.State == state && len(found) > 0 && regexp.MustCompile(finding).MatchString(found[0].What)
		}))
	}
	await("ok", "n1, n2, n3 expires .* 10 days")
	wantToolMatch(t, `note: the server certificate of .* 10 days: .* --renew`, "status", "--addr", n.Addr())
	wantToolMatch(t, `warning a CA certificate of .* 10 days`, "doctor", "--addr", n.Addr())

	certificateFlags(t, dir, -1)
	await("degraded", "n1, n2, n3 has expired")
	wantToolMatch(t, `problem the server certificate of .* has expired`, "doctor", "--addr", n.Addr())
	_, metrics := harness.HTTPGet(t, "http://"+n.HTTPAddr()+"/metrics")
	const series = `cached_tls_cert_expires_in_seconds\{certificate=`
	if !regexp.MustCompile(series + `"ca"\} 0\n` + series + `"server"\} 0\n`).MatchString(metrics) {
		t.Errorf("want only the CA and the server certificate, with 0 seconds:\n%s", metrics)
	}

	certificateFlags(t, dir, 100)
	await("ok", "n1, n2, n3 expires .* 100 days")
	c.Node(2).Kill()
	wantToolMatch(t, `ok +skipped: .*n3 \(unreachable`, "doctor", "--addr", n.Addr())
}

func TestStandaloneNodeReportsCertificateExpiry(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	node, c := harness.StartCached(t, certificateFlags(t, t.TempDir(), 100)...)
	dir := t.TempDir()
	certificateFlags(t, dir, 10)
	harness.Must(t, c, "CONFIG", "SET", "tls-cert-file", dir+"/cert.pem", "tls-key-file", dir+"/key.pem")
	for field, want := range map[string]string{"tls_server_cert_serial": "01", "tls_client_cert_serial": "none", "tls_client_cert_expires_in_seconds": "0"} {
		if got := harness.InfoField(t, c, "tls", field); got != want {
			t.Errorf("%s is %q, want %q", field, got, want)
		}
	}
	wantToolMatch(t, `note: the server certificate of this node .* 10 days`, "status", "--addr", node.Addr)
	wantToolMatch(t, `warning the server certificate .* 10 days\n.*\n +ok +a CA certificate .* 100 days`, "doctor", "--addr", node.Addr)
}
