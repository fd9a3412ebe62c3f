package operations

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/port"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

var oneByOne = []upgradeStep{{node: 0}, {node: 1}, {node: 2}}

// upgradeInitCluster upgrades a full cluster that runs on the files from the previous release's "cached init",
// without flags. The application logs in as the user app, and only evict-db protects its keys.
func upgradeInitCluster(t *testing.T, released string) {
	hosts, dir := []string{"127.0.31.1", "127.0.31.2", "127.0.31.3"}, filepath.Join(t.TempDir(), "prod")
	probe, err := net.Listen("tcp", hosts[0]+":0")
	if err != nil {
		t.Skipf("this system has only one loopback address: %v", err)
	}
	probe.Close()
	base, err := port.Free() // no other test uses these hosts, so the derived ports are free too
	noError(t, err)
	generate := suite.EndWithParent(exec.CommandContext(t.Context(), released, "init", dir, "--hosts", strings.Join(hosts, ","),
		"--evict-db", "1", "--maxmemory", "64mb", "--port", fmt.Sprint(base)))
	generate.Env = peer.Env()
	if out, err := generate.CombinedOutput(); err != nil {
		t.Fatalf("cached init: %v\n%s", err, out)
	}
	read := func(name string) string {
		text, err := os.ReadFile(filepath.Join(dir, name))
		noError(t, err)
		return strings.TrimSpace(string(text))
	}
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM([]byte(read("ca.crt")))
	c := testcluster.Run(t, testcluster.Options{
		Nodes: len(hosts), Binary: released, Dir: filepath.Join(dir, "nodes"),
		TLS: config, User: "operator", Password: read("passwords/operator"),
		Setup: func(n *testcluster.Node) error {
			n.ID = hosts[n.Index]
			n.SetEndpoint(testcluster.DerivedEndpoint(n.ID, base))
			n.Wrap = func(argv []string) []string { return []string{argv[0], "cached.conf"} }
			return nil
		},
	})
	password := read("passwords/app")
	dial := func(n *testcluster.Node) (*peer.Client, error) { return n.DialAs("", password) }
	upgrade{steps: oneByOne, full: true, light: true, cacheDB: 1, dial: dial}.run(t, c)

	// The new tools must accept the old profile. Other findings about this machine decide the exit code.
	if _, out := tool(t, "doctor", "--profile", dir); !strings.Contains(out, "cached eviction --evict-db 1 ") {
		t.Errorf("doctor does not offer to move the cache off the disk:\n%s", out)
	}
}

// upgradeDefaultCluster upgrades a full cluster whose file sets only maxmemory, because the default is too large to fill.
// The previous release can evict any key by default, so prefix rules protect the load.
func upgradeDefaultCluster(t *testing.T, released string) {
	c := testcluster.Run(t, testcluster.Options{
		Nodes: 3, Binary: released, Config: "maxmemory 64mb\n", DefaultPartitions: true, DefaultWriteTimeout: true,
		Setup: func(n *testcluster.Node) error {
			n.Wrap = func(argv []string) []string {
				if argv[0] == released { // a busy machine can stall for longer than its default of 2 s
					return append(argv, "--cluster-write-timeout", "60")
				}
				return argv
			}
			return nil
		},
	})
	protectLoad(t, c)
	upgrade{steps: oneByOne, full: true, light: true, dial: (*testcluster.Node).Dial}.run(t, c)

	for _, n := range c.Nodes() {
		for name, want := range map[string]string{"partitions": "16", "maxmemory-policy": "volatile-or-string"} {
			if got := configGet(t, n, name); got != "["+name+" "+want+"]" {
				t.Errorf("%s has %s, want %s", n.ID, got, want)
			}
		}
	}
}
