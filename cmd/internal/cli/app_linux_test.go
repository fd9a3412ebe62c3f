package cli

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
)

func TestApplicationsTakeUnusedDatabases(t *testing.T) {
	uses, idle := map[int]string{2: "has a rule"}, map[int]bool{4: true}
	for count, want := range map[int]string{16: "[3 5]", 5: "add --db 3,4", 4: "fewer than two"} {
		if got := fmt.Sprint(chooseDatabases(count, uses, idle)); !strings.Contains(got, want) {
			t.Errorf("of %d databases: %s, want %s", count, got, want)
		}
	}
}

// changeApp runs a subcommand of cached app, and returns its result.
func (c *initCluster) changeApp(line string) *appOutcome {
	c.Helper()
	exit, out, stderr := tool(strings.Fields("app " + line + " --output json")...)
	var o outcome
	if err := json.Unmarshal([]byte(out), &o); exit != 0 || err != nil {
		c.Fatalf("cached app %s: exit %d\n%s%s", line, exit, out, stderr)
	}
	return o.App
}

// asApp sends commands to one of the databases of an application.
func (c *initCluster) asApp(addr string, app *appOutcome, db int, lines ...string) string {
	return c.exchange(addr, c.tls, fmt.Sprintf("AUTH %s %s\r\nSELECT %d\r\n%s\r\nQUIT\r\n", app.Name, app.Password, db, strings.Join(lines, "\r\n")))
}

func TestApplicationOnAStandaloneNode(t *testing.T) {
	c := newInitCluster(t, 1)
	addr := c.addr(c.hosts[0], 0)
	c.check(os.Mkdir("node", 0o700))
	c.check(os.WriteFile("node/cached.conf", fmt.Appendf(nil, "bind %s\nport %d\nmaxmemory 64mb\nappendonly yes\nhttp-port 0\n", c.hosts[0], c.port), 0o600))
	node, at := c.launch("node", addr, "cached.conf"), " --addr "+addr
	eventually(t, "the node serves", func() bool { exit, _, _ := tool("status", "--addr", addr); return exit == 0 })
	c.exchange(addr, nil, "SELECT 2\r\nSET taken v\r\nQUIT\r\n")

	for line, want := range map[string]string{
		"add Shop": "a-z", "add default": "not an application", "add shop --quota 0": "invalid quota", "add shop --quota 1.5gb": "invalid quota",
		"add shop --db 2,3": "database 2 has 1 key", "add shop --db 15,16": "does not exist", "add shop --db 4,3": "ascending",
		"add shop --db 1,5": "above 1",
		"resize shop 1mb":   "no application", "password default": "no application", "remove default --yes": "no application",
	} {
		c.contains(c.run("app "+line+at, exitFailed, exitMisused), want)
	}

	c.contains(c.run("app add"+at+" -- -shop", exitFailed, exitMisused), "must not begin with -")

	shop := c.changeApp("add shop --quota 1kb" + at)
	if want := fmt.Sprintf("redis://shop:%s@%s/1", shop.Password, addr); shop.StateDB != 3 || shop.CacheURL != want {
		t.Fatalf("%+v, want %s", shop, want)
	}
	large := "SET job " + strings.Repeat("x", 2000)
	c.contains(c.asApp(addr, shop, 3, large), "-OOM database 3")
	c.contains(c.asApp(addr, shop, 2, "GET taken"), "-NOPERM")
	c.contains(c.run("app resize shop 60mb"+at), "the quotas add up")
	c.changeApp("resize shop 1mb" + at)
	c.contains(c.run("app add shop"+at), "quota of 1048576")
	rotated := c.changeApp("password shop" + at)
	c.contains(c.asApp(addr, shop, 3, large, "STRLEN job"), ":2000")
	c.changeApp("password shop --revoke-old" + at)

	c.check(node.Stop(time.Minute))
	node = c.launch("node", addr, "cached.conf")
	eventually(t, "the job is back", func() bool { return strings.Contains(c.asApp(addr, rotated, 3, "STRLEN job"), ":2000") })
	c.contains(c.asApp(addr, shop, 3, "PING"), "-WRONGPASS")
	c.asApp(addr, rotated, 4, "SET page v", "GET page", "GET other", "INCR page")
	if row := strings.Join(strings.Fields(c.run("app list"+at)), " "); !strings.Contains(row, "shop 3,4 2.0 KiB 1.0 MiB") || !strings.HasSuffix(row, " 50.0 %") || strings.Contains(row, " 0.00 ") {
		t.Errorf("cached app list: %s", row)
	}

	c.contains(c.asApp(addr, rotated, 3, `FUNCTION LOAD "#!lua name=lib\nredis.register_function('f', function() end)"`), "lib")
	c.contains(c.run("app remove shop"+at, exitFailed), "no changes were made")
	c.changeApp("remove shop --yes" + at)
	c.contains(c.asApp(addr, rotated, 3, "PING"), "-WRONGPASS")
	c.contains(c.exchange(addr, nil, "FUNCTION LIST\r\nQUIT\r\n"), "*0\r\n")
	if blog := c.changeApp("add blog --db 3,4" + at); strings.Contains(c.read("node/cached.conf"), "shop") {
		t.Errorf("after adding %+v, the file still has the user shop", blog)
	}

	blog := c.changeApp("password blog" + at)
	c.asApp(addr, blog, 3, "SET job v")
	c.run("backup all" + at)
	c.changeApp("remove blog --yes" + at)
	c.run("restore all --missing" + at)
	c.check(node.Stop(time.Minute))
	c.launch("node", addr, "cached.conf")
	eventually(t, "the restored application is back", func() bool { return strings.Contains(c.asApp(addr, blog, 3, "STRLEN job"), ":1") })
}

func TestApplicationsComeAndGoWhileAnotherRuns(t *testing.T) {
	suite.Long(t)
	c := newInitCluster(t, 4)
	c.run(fmt.Sprintf("init prod --hosts %s --port %d --evict-db 1 --maxmemory 128mb --sentinel-port 0", strings.Join(c.hosts[:3], ","), c.port))
	var err error
	c.tls, err = (&target{authority: "prod/ca.crt"}).tlsConfig("")
	c.check(err)
	for _, host := range c.hosts[:3] {
		c.start(host)
	}
	c.awaitHealthy(3)
	operator, addr := c.as("operator"), c.addr(c.hosts[1], 0)

	shop := c.changeApp("add shop" + operator)
	if out := c.run("config diff" + operator); strings.Contains(out, "shop") {
		t.Errorf("cached config diff reports the application:\n%s", out)
	}
	c.asApp(addr, shop, shop.CacheDB, "SET page v")
	a, err := (&target{addr: addr, tls: true, authority: "prod/ca.crt", user: "shop", pass: shop.Password}).dial()
	c.check(err)
	defer a.close()
	var load sync.WaitGroup
	stop := make(chan struct{})
	finish := sync.OnceFunc(func() { close(stop); load.Wait() })
	defer finish()
	load.Go(func() {
		for n := int64(1); ; n++ {
			for _, db := range []int{shop.StateDB, shop.CacheDB} {
				_, selectErr := a.ask("SELECT", fmt.Sprint(db))
				if r, err := a.ask("INCR", "n"); selectErr != nil || err != nil || r.Int != n {
					t.Errorf("increment %d in database %d: %d, %v, %v", n, db, r.Int, selectErr, err)
					return
				}
			}
			select {
			case <-stop:
				return
			case <-time.After(2 * time.Millisecond):
			}
		}
	})

	blog := c.changeApp("add blog --quota 1mb" + operator)
	c.contains(c.asApp(addr, blog, blog.CacheDB, "SET page v", "INFO persistence"), "cached_cache_databases:db1,db3,db5")
	c.contains(c.asApp(addr, blog, 1, "INFO persistence"), "cached_cache_databases:db1\r\n")
	c.contains(c.run("eviction --evict-db 1,4 --yes"+operator, exitFailed), "jobs and sessions of the application blog")
	c.contains(c.run("eviction --evict-db 1 --yes --allow-empty"+operator), "already has this choice")

	// The new host's file has the present users and caches, which the other files lack.
	c.run("init prod --hosts " + c.hosts[3])
	c.start(c.hosts[3])
	c.awaitHealthy(4)
	c.run("config diff" + operator)
	c.contains(c.asApp(c.addr(c.hosts[3], 0), blog, blog.CacheDB, "GET page"), "\r\nv\r\n")
	c.changeApp("password shop" + operator)
	c.changeApp("password shop --revoke-old" + operator)
	c.changeApp("resize shop 5mb" + operator)
	c.changeApp("remove blog --yes" + operator)
	c.run("config diff" + operator)
	finish()

	var list appUsages
	c.check(json.Unmarshal([]byte(c.run("app list --output json"+operator)), &list))
	if len(list) != 1 || list[0].Quota != 5<<20 || list[0].Errors != 0 || list[0].StateBytes == 0 || list[0].CacheBytes <= list[0].StateBytes {
		t.Errorf("%+v", list)
	}
}
