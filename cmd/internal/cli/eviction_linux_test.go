package cli

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
)

func TestEvictionChoiceKeepsOtherRules(t *testing.T) {
	rules := evictRules{}
	for _, r := range []evictRule{
		{name: "cache:", policy: "allkeys-lru", quota: "30%", others: " TTL 5"},
		{name: "cache:big:", policy: "allkeys-lfu", quota: "1%"},
		{name: "page:", policy: "volatile-lru", quota: "30%", others: " LEVEL local"},
		{name: "tmp:", policy: "allkeys-adaptive"},
		{name: "lock:", policy: "noeviction"},
		{name: "(db2)", policy: "allkeys-adaptive"},
	} {
		rules[r.name] = r
	}
	choice := evictChoice{"cache:,new:", "1"}

	const rest = "[PREFIX SET new: POLICY allkeys-adaptive][PREFIX SETDB 1 POLICY allkeys-adaptive][PREFIX DELDB 2][PREFIX SET page: LEVEL local][PREFIX DEL tmp:]"
	for keepQuotas, want := range map[bool]string{true: rest, false: "[PREFIX SET cache: TTL 5 POLICY allkeys-lru]" + rest} {
		grants, withdrawals := rules.changesFor(choice, keepQuotas)
		var got string
		for _, r := range append(grants, withdrawals...) {
			got += fmt.Sprint(r.command())
		}
		if got != want {
			t.Errorf("keepQuotas %t:\n got %s\nwant %s", keepQuotas, got, want)
		}
	}
}

func TestEvictionChoiceSurvivesTheOldConfiguration(t *testing.T) {
	suite.Long(t)
	c := newInitCluster(t, 1)
	c.run(fmt.Sprintf("init prod --hosts %s --port %d --evict cache:,page: --evict-db 2 --maxmemory 128mb", c.hosts[0], c.port))
	var err error
	c.tls, err = (&target{authority: "prod/ca.crt"}).tlsConfig("")
	c.check(err)
	dir, addr, operator := "prod/nodes/"+c.hosts[0], c.addr(c.hosts[0], 0), c.as("operator")
	oldFile := c.read(dir + "/cached.conf")
	node := c.launch(dir, addr, "cached.conf", "--replicas", "1")
	c.awaitHealthy(1)
	send := func(lines ...string) string {
		return c.exchange(addr, c.tls, "AUTH operator "+c.password("operator")+"\r\n"+strings.Join(lines, "\r\n")+"\r\nQUIT\r\n")
	}
	eventually(t, "the rules exist", func() bool { return strings.Count(send("PREFIX LIST"), "allkeys-adaptive") == 3 })

	send("PREFIX SET cache: POLICY allkeys-adaptive QUOTA 30%", "PREFIX SET lock: POLICY noeviction",
		"MSET cache:1 x page:1 x job:1 x", "SELECT 1", "MSET a x b x c x page:2 x lock:1 x", "SELECT 2", "SET d x")
	const change = "eviction --evict-db 1 --evict cache:"
	preview := c.run(change + " --dry-run" + operator)
	for _, want := range []string{"quota 30%", "becomes evictable  3 keys", "becomes protected  2 keys", "stays evictable    2 keys", "stays protected    2 keys"} {
		c.contains(preview, want)
	}
	c.contains(c.run(change+operator, 1), "no changes were made")
	c.contains(c.run("eviction --evict-db 16"+operator, 1), "does not exist")
	c.contains(c.run("eviction"+operator), "evictable          4 keys")
	c.contains(c.run(change+" --yes"+operator, 1), "add --allow-empty")
	c.contains(c.run(change+" --yes --allow-empty"+operator), "Database 1 stays on disk")

	c.check(node.Stop(time.Minute))
	c.check(os.WriteFile(dir+"/cached.conf", []byte(oldFile), 0o600))
	c.launch(dir, addr, "cached.conf", "--replicas", "1")
	c.awaitHealthy(1)
	c.contains(c.run(change+operator, 1), "protected now")
	out := c.run(change + " --yes" + operator)
	c.contains(out, "already has this choice")
	c.contains(out, "evictable          5 keys")

	c.contains(c.run("init prod --hosts 127.0.0.99"), "Only keys in database 1 and keys that start with cache: can be evicted")
}
