package clustered

import (
	"bytes"
	"crypto/tls"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/server"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// credentialsOf are the settings of a node that shows the certificate of a folder.
func credentialsOf(dir string) []string {
	return []string{"--tls-cluster", "yes", "--tls-cert-file", dir + "/cert.pem", "--tls-key-file", dir + "/key.pem", "--tls-ca-cert-file", dir + "/cert.pem"}
}

// TestNodesKnowEachOtherByCertificates runs a cluster whose nodes speak TLS, and knocks
// at its bus in the clear, without a certificate, and with one of others.
func TestNodesKnowEachOtherByCertificates(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	if suite.RunsAlone(t) {
		return
	}
	ours, clients, theirs := t.TempDir(), t.TempDir(), t.TempDir()
	pool, _ := peer.Authority(t, ours)
	_, client := peer.Authority(t, clients)
	_, stranger := peer.Authority(t, theirs)
	c := testcluster.RunInProcess(t, append(credentialsOf(clients), "--tls-cluster-cert-file", ours+"/cert.pem",
		"--tls-cluster-key-file", ours+"/key.pem", "--tls-cluster-ca-cert-file", ours+"/cert.pem")...)
	for i, n := range c.Nodes {
		w := harness.DialWire(t, n.Addr())
		for k := range 10 {
			if got := w.Do(t, strings.Join([]string{"SET", "tls" + string(rune('0'+k)), "v" + string(rune('0'+i))}, " ")); got != "OK" {
				t.Fatalf("node %d: %s", i, got)
			}
		}
	}
	if got := harness.DialWire(t, c.Nodes[0].Addr()).Do(t, "GET tls7"); got != `"v2"` {
		t.Errorf("GET: %s", got)
	}
	for what, conf := range map[string]*tls.Config{
		"no certificate":       {RootCAs: pool, ServerName: "localhost"},
		"a client's":           {RootCAs: pool, ServerName: "localhost", Certificates: []tls.Certificate{client}},
		"another's":            {RootCAs: pool, ServerName: "localhost", Certificates: []tls.Certificate{stranger}},
		"another's, unchecked": {InsecureSkipVerify: true, Certificates: []tls.Certificate{stranger}},
	} {
		if said := knock(t, c.BusAddr(0), conf); said != "" {
			t.Errorf("with %s the bus says %q", what, said)
		}
	}
	if log := joinAttempt(t, c.BusAddr(0)); !strings.Contains(log, "tls-cluster") {
		t.Errorf("a node that joins in the clear says nothing of why it cannot: %s", log)
	}
	if n := len(c.Nodes[0].Node().Topology().Nodes); n != 3 {
		t.Errorf("%d nodes", n)
	}
}

// knock shakes hands with a bus, if it lets us, and returns what comes then.
func knock(t *testing.T, addr string, conf *tls.Config) string {
	t.Helper()
	raw, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer raw.Close()
	raw.SetDeadline(time.Now().Add(time.Minute)) //nolint:errcheck // a read would say so
	secure := tls.Client(raw, conf)
	if secure.Handshake() != nil {
		return ""
	}
	// In TLS 1.3 a client hears of its refusal with the first read.
	secure.Write(bytes.Repeat([]byte{0}, 64)) //nolint:errcheck // the read says
	reply := make([]byte, 64)
	n, _ := secure.Read(reply)
	return string(reply[:n])
}

// joinAttempt has a node without TLS join until it says why it cannot, and returns its log.
func joinAttempt(t *testing.T, bus string) string {
	t.Helper()
	var out lockedBuffer
	c := &testcluster.InProcess{T: t, Options: server.Options{Logger: slog.New(slog.NewTextHandler(&out, nil))}}
	srv := c.Add("--join", bus)
	c.Await("the node logs why it cannot join", func() bool { return strings.Contains(out.String(), "cannot join the cluster yet") })
	testcluster.CloseServers(time.Second, srv)
	return out.String()
}

// lockedBuffer is a log that several write.
type lockedBuffer struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

func (b *lockedBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}
