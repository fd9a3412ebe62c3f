package provision

import (
	"os"
	"testing"
	"time"

	"github.com/cachedserver/cached/server/config"
)

func TestAddedHostsGetEarlierChoices(t *testing.T) {
	const evict = `#a\n'%s$é:,cache:`
	for _, lost := range []string{"the manifest's names", "the node directories"} {
		t.Chdir(t.TempDir())
		first, err := runIn(t, Options{Hosts: []string{"a.example"}, Evict: evict, EvictDB: "1,3", MaxMemory: "2gb"})
		check(t, err)
		_, err = runIn(t, Options{Renew: true, Names: []string{"balancer.example"}})
		check(t, err)
		if lost == "the node directories" {
			check(t, os.RemoveAll("out/nodes"))
		} else { // as in release 0.6.0
			check(t, os.WriteFile("out/cluster.json", []byte(first["out/cluster.json"]), 0o600))
		}
		wantRefusal(t, Options{Hosts: []string{"b.example"}, Evict: config.EvictAll}, "only to a new cluster")
		wantRefusal(t, Options{Hosts: []string{"b.example"}, EvictDB: "2"}, "cached eviction")
		wantRefusal(t, Options{Hosts: []string{"b.example"}, MaxMemory: "1gb"}, "config set maxmemory")
		_, err = Run(Options{Dir: "out", Hosts: []string{"b.example"}, Days: DefaultDays, InheritDays: true})
		check(t, err)

		t.Chdir("out/nodes/b.example")
		certs, err := readCerts(NodeCertFile)
		check(t, err)
		check(t, certs[0].VerifyHostname("balancer.example"))
		if certs[0].NotAfter.After(time.Now().AddDate(0, 0, 31)) {
			t.Errorf("without %s, the certificate lasts until %s", lost, certs[0].NotAfter)
		}
		c := config.New()
		check(t, c.Load([]string{ConfigFile}, nil, nil))
		for name, want := range map[string]string{
			"evict": evict, "evict-db": "1,3", "maxmemory": "2147483648",
			"maxmemory-policy": "noeviction", "appendonly": "yes", "sentinel-port": "26379",
		} {
			if got := c.String(name); got != want {
				t.Errorf("without %s, %s is %q, want %q", lost, name, got, want)
			}
		}
	}
}
