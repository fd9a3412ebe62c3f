package operations

import (
	"crypto/tls"
	"encoding/json"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/redis/rueidis"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/respconn"
	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// TestClusterAdoptsTLSUnderLoad follows "Move a running cluster to TLS" in docs/operate/security.md,
// with the default ports and without node-id.
func TestClusterAdoptsTLSUnderLoad(t *testing.T) {
	suite.Root(t)
	if suite.RunsOnNetwork(t) {
		return
	}
	o := options(3, "--partitions", "1", "--sentinel-port", "26379")
	o.Setup = func(n *testcluster.Node) error {
		n.SetEndpoint(testcluster.DerivedEndpoint(fmt.Sprint("127.0.0.", n.Index+1), 6379))
		return nil
	}
	dir := t.TempDir()
	roots, pair := peer.Authority(t, dir)
	cert, key := dir+"/cert.pem", dir+"/key.pem"
	a := tlsAdoption{t, testcluster.Run(t, o), &tls.Config{RootCAs: roots, ServerName: "localhost", Certificates: []tls.Certificate{pair}}}
	both := []string{"--tls-port", "6380", "--tls-cert-file", cert, "--tls-key-file", key, "--tls-ca-cert-file", cert, "--node-id", ""}
	tlsOnly := slices.Concat(both, []string{"--port", "0"})
	const keys = 200
	for i := range keys {
		wantReply(t, a.cluster.Node(0), fmt.Sprintf("SET before:%d %[1]d", i), "OK")
	}

	stopPlain := use(t, clusterClient(t, a.cluster))
	a.restartAll(both)
	secure := rueidisClient(t, "tls", rueidis.ClientOption{InitAddress: []string{"127.0.0.1:7379", "127.0.0.2:7379"}, TLSConfig: a.tls})
	defer use(t, secure)()
	a.awaitReply("127.0.0.1:26379", nil, "SENTINEL GET-MASTER-ADDR-BY-NAME mymaster", "6379")
	a.awaitReply("127.0.0.1:26379", a.tls, "SENTINEL GET-MASTER-ADDR-BY-NAME mymaster", "6380")
	a.awaitReply("127.0.0.1:8379", a.tls, "ROLE", "slave")
	a.awaitReply("127.0.0.1:6380", a.tls, "BACKUP SHARED", "127.0.0.3:6380")
	if exit, out := tool(t, "top", "--once", "-p", "6380", "--tls", "--insecure", "--cert", cert, "--key", key); exit != 0 {
		t.Errorf("top --tls: %s", out)
	}
	stopPlain()

	a.restartAll(tlsOnly)
	for _, port := range []string{"6379", "7379", "8379", "26379"} {
		if _, err := askOnce("127.0.0.1:"+port, nil, "PING"); err == nil {
			t.Errorf("port %s still serves clients without TLS", port)
		}
	}
	if exit, out := tool(t, append([]string{"healthcheck", "--dir", a.cluster.Node(0).Dir()}, tlsOnly...)...); exit != 0 {
		t.Errorf("healthcheck: %s", out)
	}
	for i := range keys {
		if got, err := secure.get(t.Context(), fmt.Sprint("before:", i)); got != strconv.Itoa(i) {
			t.Errorf("key %d: %q, %v", i, got, err)
		}
	}
}

type tlsAdoption struct {
	t       *testing.T
	cluster *testcluster.Cluster
	tls     *tls.Config
}

// restartAll does a rolling restart, and checks that every member keeps its identity and its ports.
func (a tlsAdoption) restartAll(args []string) {
	a.t.Helper()
	for _, n := range a.cluster.Nodes() {
		noError(a.t, n.Restart(args...))
		var s cluster.Status
		awaitTrue(a.t, "a healthy cluster", func() bool {
			r, err := askOnce(n.Endpoint().Host+":6380", a.tls, "NODE STATUS")
			return err == nil && json.Unmarshal(r.Str, &s) == nil && s.State == "ok"
		})
		if s.Asked != n.ID || len(s.Nodes) != a.cluster.Size() {
			a.t.Fatalf("%s came back as %s, one of %d members", n.ID, s.Asked, len(s.Nodes))
		}
		for _, m := range s.Nodes {
			if m.ClusterPort != 7379 || m.BusPort != 16379 || m.HTTPPort != 9121 {
				a.t.Fatalf("the ports of a member have moved: %+v", m)
			}
		}
	}
}

func (a tlsAdoption) awaitReply(addr string, secure *tls.Config, command, part string) {
	a.t.Helper()
	awaitTrue(a.t, command+" to return "+part, func() bool {
		r, err := askOnce(addr, secure, command)
		return err == nil && strings.Contains(protocol.Format(r), part)
	})
}

// askOnce runs a command on a new connection, which is unencrypted if secure is nil.
func askOnce(addr string, secure *tls.Config, command string) (protocol.Reply, error) {
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		return protocol.Reply{}, err
	}
	defer conn.Close()
	if secure != nil {
		conn = tls.Client(conn, secure)
	}
	return respconn.NewWithStallTimeout(conn, testcluster.Timeout).Do(strings.Fields(command)...)
}
