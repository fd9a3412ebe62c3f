package cli

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/port"
	"github.com/cachedserver/cached/internal/test/suite"
)

func TestInitSaysWhatCanBeEvicted(t *testing.T) {
	c := newInitCluster(t, 0)
	for flags, want := range map[string]string{
		"b --evict all": "sessions can be evicted", "c --evict none": "No key is evicted",
		"d --evict cache: --evict page:":   "cache: or page: can be evicted. They use all memory",
		"g --evict-db 1":                   "locks: rediss://app:PASSWORD@[2001:db8::1]:6379/0\n  Cache:                    rediss://app:PASSWORD@[2001:db8::1]:6379/1\n",
		"h --evict-db 1,0 --evict page:":   "locks: rediss://app:PASSWORD@[2001:db8::1]:6379/2",
		"k --evict-db 1 --hosts b.example": "4 times the size of the other keys, plus 256 MiB.\nOne of the three hosts may be small",
		"l --evict-db 1 --evict page:":     "moves it off the disk.\nEach host needs 4 times its maxmemory",
		"i --evict all":                    "may use 75% of its host's memory",
		"j --evict all --maxmemory 4gb":    "may use 4gb of memory",
		"e --evict none --port 50000":      "[2001:db8::1]:53000,a.example:53000",
	} {
		c.contains(c.run("init --hosts 2001:db8::1,a.example "+flags), want)
	}
	c.contains(c.run("init c --offline --hosts b.example"), "@[2001:db8::1]:6379,a.example:6379,b.example:6379?ssl_ca_certs=c/ca.crt")
	c.contains(c.run("init f --hosts a.example", 1), "recommend --evict-db 1")
	c.contains(c.run("init f --hosts a.example --evict=", exitMisused), "0 items")
	c.contains(c.run(`init f --hosts a.example --evict "a,b:"`, exitMisused), "contains a comma")

	c.contains(c.read("g/nodes/a.example/cached.conf"), "maxmemory 75%\nevict-db 1\nmaxmemory-policy noeviction\nappendonly yes\n")
	c.contains(c.read("g/nodes/a.example/cached.conf"), "sentinel-port 26379")
	c.contains(c.run("init f --hosts a.example --evict-db cache:", exitMisused), "not a database number")
	for flags, want := range map[string]string{
		"--evict-db 16": "does not exist", "--evict-db 1 --evict all": "every database", "--maxmemory 75": "only 75 bytes", "--maxmemory 101%": "neither a size",
	} {
		c.contains(c.run("init f --hosts a.example "+flags, 1), want)
	}
}

// TestProtectedKeysAreNotExposedSilently copies data between a cluster from --evict and a cluster with the defaults.
func TestProtectedKeysAreNotExposedSilently(t *testing.T) {
	suite.Long(t)
	c := newInitCluster(t, 1)
	c.run(fmt.Sprintf("init prod --hosts %s --port %d --evict cache:,page:,tmp:", c.hosts[0], c.port))
	var err error
	c.tls, err = (&target{authority: "prod/ca.crt"}).tlsConfig("")
	c.check(err)
	addr, operator, weak := c.addr(c.hosts[0], 0), c.as("operator"), port.Addr(t)
	start := func() *peer.Process {
		node := c.launch("prod/nodes/"+c.hosts[0], addr, "cached.conf", "--replicas", "1")
		c.awaitHealthy(1)
		return node
	}
	node := start()
	send := func(lines string) string {
		return c.exchange(addr, c.tls, "AUTH operator "+c.password("operator")+"\r\n"+lines+"\r\nQUIT\r\n")
	}
	eventually(t, "the rules exist", func() bool { return strings.Count(send("PREFIX LIST"), "allkeys-adaptive") == 3 })
	send("PREFIX DEL tmp:\r\nPREFIX SET page: POLICY allkeys-lru\r\nSET job:1 x")
	c.check(node.Stop(time.Minute))
	node = start()

	c.launch(t.TempDir(), weak, "--port", port.Of(weak), "--http-port", "0", "--cluster-enabled", "yes", "--partitions", "1")
	eventually(t, "the target serves", func() bool { return strings.HasPrefix(c.exchange(weak, nil, "DEL k\r\nQUIT\r\n"), ":0") })
	c.run("backup safe" + operator)
	for _, line := range []string{
		"migrate --scan --from rediss://operator:@" + addr + " --from-cacert prod/ca.crt --from-password-file prod/passwords/operator --to ",
		"restore safe --keys-only --replace --addr ", "import-rdb safe/keys-0000.rdb --addr ",
	} {
		out := c.run(line + weak)
		c.contains(out, "can evict keys that the source")
		c.contains(out, "has appendonly no")
	}
	send("MIRROR ADD west " + weak + " PREFIX job: PREFIX cache:")
	eventually(t, "the mirror warns", func() bool { return strings.Contains(node.Log(), "target may lose keys") })
	c.contains(c.run("mirrors"+operator), `the source keeps (prefix "job:")`)

	if out := c.run("restore safe --missing --yes" + operator); strings.Contains(out, "the target") {
		t.Errorf("a warning for equal settings: %s", out)
	}
	c.exchange(weak, nil, "CONFIG SET maxmemory-policy allkeys-lru\r\nQUIT\r\n")
	c.run("backup weak --addr " + weak)
	c.contains(c.run("restore weak --missing --yes"+operator), "did not restore the setting maxmemory-policy")
	if rules := send("PREFIX LIST"); strings.Count(rules, "allkeys-adaptive") != 1 {
		t.Errorf("the restart undid changes to the rules: %q", rules)
	}
}
