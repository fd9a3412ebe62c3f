package clustered

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/server/acl"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// numbers checks that an application knows its databases as 0 and 1.
func (a *tenants) numbers() {
	a.send(a.dial("app", 0), "SET k foreign;SET other 1;SELECT 1;SET k foreign")
	for _, addr := range a.addrs {
		a.expect(harness.DialWire(a.t, addr), "AUTH shop pw", "OK", "SET k state", "OK", "COPY k k DB 1 REPLACE", "(integer) 1",
			"EVAL redis.call('SELECT',1)return(redis.call('APPEND',KEYS[1],'!')) 1 k", "(integer) 6",
			"MULTI", "OK", "SELECT 1", "QUEUED", "GET k", "QUEUED", "EXEC", "1) OK\n2) state!",
			"AUTH app pw", "OK", "GET k", "foreign", "EXISTS other", "(integer) 0", "AUTH shop pw", "OK", "GET k", "state!",
			"RESET", "RESET", "GET other", "1")
	}

	cache := a.dial("shop", 1)
	a.expect(cache, "SET moved 1", "OK", "MOVE moved 0", "(integer) 1")
	a.expect(a.dial("shop", 2), "GET k", "state", "GET moved", "1")
	a.expect(a.dial("shop", 3), "GET k", "state!")
	a.expectOnly(cache, "INFO keyspace", "db0:keys=2", "db2:", "db3:")
	a.expectOnly(cache, "INFO keyspace", "db1:keys=1")
	a.expectOnly(cache, "PREFIX LIST", "(db1)", "(db3)")
	a.expectOnly(a.dial("blog", 1), "PREFIX LIST", "", "(db")
	a.expectOnly(a.dial("shop", 3), "PREFIX LIST", "(db3)", "(db1)")
}

// feed reads INVALIDATIONS from before a flush, as the next owner of a database could.
func (a *tenants) feed() {
	shop := a.dial("shop", 0)
	cursor := string(shop.Call(a.t, "INVALIDATIONS").Elems[0].Str)
	a.send(shop, "SET earlier 1")
	a.send(a.admin, "SELECT 2;FLUSHDB;SELECT 0")
	a.send(shop, "SET later 1")

	time.Sleep(time.Second)
	a.expectOnly(shop, "INVALIDATIONS "+cursor, "later", "earlier")
}

// quota runs a worker whose script pops a job, and then stores its result.
func (a *tenants) quota() {
	const (
		jobs   = 100
		result = 20_000
		finish = "local job = redis.call('RPOP', KEYS[1]) redis.call('HSET', KEYS[2], job, ARGV[1]) return 1"
		clean  = "redis.call('DEL', KEYS[1]) return redis.call('INCR', KEYS[2])"
	)
	shop, done := a.dial("shop", 0), 0
	for job := range jobs {
		a.send(shop, fmt.Sprint("LPUSH {q}jobs ", job))
	}
	a.send(a.admin, "PREFIX SETDB 2 POLICY noeviction QUOTA 500kb")
	time.Sleep(time.Second)

	for range jobs {
		switch reply := shop.DoArgs(a.t, "EVAL", finish, "2", "{q}jobs", "{q}results", strings.Repeat("r", result)); {
		case reply == "(integer) 1":
			done++
		case !strings.Contains(reply, "OOM"):
			a.t.Fatal(reply)
		}
	}
	if stored := done * result; stored < 500<<10 || stored > 800<<10 {
		a.t.Errorf("the worker stored %d bytes under a quota of 500kb", stored)
	}
	a.expect(shop, "LLEN {q}jobs", fmt.Sprint("(integer) ", jobs-done), "HLEN {q}results", fmt.Sprint("(integer) ", done))

	// A worker must not go on taking jobs whose results it cannot store.
	if reply := shop.DoArgs(a.t, "EVAL", finish, "2", "{q}jobs", "{q}results", "ok"); !strings.Contains(reply, "OOM") {
		a.t.Errorf("a small write beyond the margin returned %s", reply)
	}

	// Far above a lowered quota, jobs with small results still finish.
	a.send(a.admin, "PREFIX SETDB 2 POLICY noeviction QUOTA 10kb")
	time.Sleep(time.Second)
	for _, call := range [][]string{{finish, "2", "{q}jobs", "{q}results", "ok"}, {clean, "2", "{q}results", "{q}cleaned"}} {
		if reply := shop.DoArgs(a.t, append([]string{"EVAL"}, call...)...); reply != "(integer) 1" {
			a.t.Errorf("%s: %s", call[0], reply)
		}
	}
}

// ownership changes the user of shop, whose state still has its rule.
func (a *tenants) ownership() {
	shop, app := a.dial("shop", 0), a.dial("app", 0)
	a.send(shop, "SET session secret")

	for _, change := range []string{"ACL SETUSER shop reset on >pw ~* +@all", "ACL SETUSER shop alldbs", "ACL DELUSER shop"} {
		a.send(a.admin, change)
		time.Sleep(time.Second)
		a.expect(app, "SELECT 2", deniedDatabase)
		a.expectOnly(a.admin, "ACL GETUSER shop", "db=2,3")
	}
	if _, err := shop.In.Read(); err != io.EOF {
		a.t.Errorf("a connection of the deleted user: %v", err)
	}
	a.expect(harness.DialWire(a.t, a.addrs[0]), "AUTH shop pw", "(error) WRONGPASS...")

	a.send(a.admin, "PREFIX DELDB 2;ACL DELUSER shop")
	a.expect(a.admin, "ACL GETUSER shop", "(nil)")
	a.send(a.admin, "ACL SETUSER shop on >pw "+acl.ApplicationRules("shop", 2, 3))
	time.Sleep(time.Second)
}

func TestAnApplicationCannotExhaustANode(t *testing.T) {
	suite.Long(t)
	if suite.RunsAlone(t) {
		return
	}

	standalone, _ := harness.StartCached(t)
	for _, addr := range []string{standalone.Addr, testcluster.RunInProcess(t).Nodes[0].Addr()} {
		a := &tenants{t: t, addrs: []string{addr}, admin: harness.DialWire(t, addr)}
		a.send(a.admin, "ACL SETUSER shop on >pw "+acl.ApplicationRules("shop", 2, 3))
		a.send(a.admin, "ACL SETUSER blog on >pw "+acl.ApplicationRules("blog", 4, 5))

		a.endlessScripts(addr != standalone.Addr)
		a.loadedCode()
		a.connections()
	}
}

func (a *tenants) endlessScripts(clustered bool) {
	const endless = "redis.call('SET', KEYS[1], 1) while true do end"
	shop, blog := a.dial("shop", 0), a.dial("blog", 0)
	a.send(a.admin, "CONFIG SET busy-reply-threshold 1000")

	if reply := shop.DoArgs(a.t, "EVAL", endless, "1", "lock"); !strings.Contains(reply, "busy-reply-threshold") {
		a.t.Errorf("the endless script returned %s", reply)
	}
	a.expect(blog, "SET lock own", "OK")
	if !clustered {
		a.expect(shop, "GET lock", "1")
		return
	}
	a.expect(shop, "GET lock", "(nil)")

	// An operator's script has no deadline.
	operator := harness.DialWire(a.t, a.addrs[0])
	operator.Send("EVAL", endless, "1", "lock")
	time.Sleep(1200 * time.Millisecond)
	a.admin.AwaitReply(a.t, "SCRIPT KILL", "OK")
	if reply := operator.Reply(a.t); !strings.Contains(reply, "SCRIPT KILL") {
		a.t.Errorf("the killed script returned %s", reply)
	}
	a.expect(operator, "GET lock", "(nil)")
}

func (a *tenants) loadedCode() {
	shop, blog := a.dial("shop", 0), a.dial("blog", 0)
	a.send(a.admin, "CONFIG SET maxmemory 256mb")
	load := func(w *harness.Wire, body string) string { return unquoted(w.DoArgs(a.t, "SCRIPT", "LOAD", body)) }
	padding := "--" + strings.Repeat("x", 400_000)

	early, flood := load(blog, "return 'early'"), []string{"SCRIPT", "EXISTS"}
	for n := range 60 {
		flood = append(flood, load(shop, fmt.Sprint("return ", n, padding)))
	}
	if kept := strings.Count(shop.DoArgs(a.t, flood...), "(integer) 1"); kept > 45 {
		a.t.Errorf("%d of 60 large scripts are kept", kept)
	}
	a.expect(shop, "EVALSHA "+flood[len(flood)-1]+" 0", "(integer) 59")
	a.expect(blog, "EVALSHA "+early+" 0", "early", "EVALSHA "+load(blog, "return 'late'")+" 0", "late")

	library := func(w *harness.Wire, name string) string {
		code := fmt.Sprintf("#!lua name=%s\nredis.register_function('%[1]s', function() end)%s", name, padding)
		return unquoted(w.DoArgs(a.t, "FUNCTION", "LOAD", "REPLACE", code))
	}
	got := []string{library(shop, "a"), library(shop, "b"), library(shop, "b"), library(blog, "c"), library(shop, "c")}
	if !strings.HasPrefix(strings.Join(got, " "), "a b b c (error) ERR the function libraries of an application") {
		a.t.Errorf("loading libraries returned %q", got)
	}
}

func (a *tenants) connections() {
	const limit = 60
	a.send(a.admin, fmt.Sprint("CONFIG SET maxclients ", limit))

	logins := 0
	for logins < limit && harness.DialWire(a.t, a.addrs[0]).Do(a.t, "AUTH shop pw") == "OK" {
		logins++
	}
	if logins < limit*2/3 {
		a.t.Errorf("an application could use only %d of %d connections", logins, limit)
	}
	a.expect(harness.DialWire(a.t, a.addrs[0]), "AUTH blog pw", "OK", "GET lock", "own")
}
