package clustered

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/server/acl"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// tenants are the users app, shop (databases 2 and 3) and blog (4 and 5) of one cluster.
type tenants struct {
	t     *testing.T
	addrs []string
	next  int
	admin *harness.Wire
}

const deniedDatabase = "(error) NOPERM No permissions to access database"

// dial logs in on the next node, so that consecutive connections use different nodes.
func (a *tenants) dial(user string, db int) *harness.Wire {
	a.next++
	w := harness.DialWire(a.t, a.addrs[a.next%len(a.addrs)])
	a.send(w, fmt.Sprintf("AUTH %s pw;SELECT %d", user, db))
	return w
}

func (a *tenants) send(w *harness.Wire, lines string) { a.t.Helper(); w.Run(a.t, lines) }

func unquoted(reply string) string { return strings.TrimSpace(strings.ReplaceAll(reply, `"`, "")) }

// expect is harness.Expect for replies without their quotes.
func (a *tenants) expect(w *harness.Wire, pairs ...string) {
	a.t.Helper()
	for pair := range slices.Chunk(pairs, 2) {
		got := unquoted(w.Do(a.t, pair[0]))
		if start, open := strings.CutSuffix(pair[1], "..."); got != pair[1] && !(open && strings.HasPrefix(got, start)) {
			a.t.Errorf("%s: %q, want %q", pair[0], got, pair[1])
		}
	}
}

// pushed returns what a connection receives within a second of virtual time, with single spaces.
func (a *tenants) pushed(w *harness.Wire) string {
	time.Sleep(time.Second)
	w.Send("PING", "end")
	var words []string
	for reply := unquoted(w.Reply(a.t)); !strings.HasSuffix(reply, "end"); reply = unquoted(w.Reply(a.t)) {
		for _, word := range strings.Fields(reply) {
			if !strings.HasSuffix(word, ")") || word == "(nil)" { // the numbers of elements
				words = append(words, word)
			}
		}
	}
	return strings.Join(words, " ")
}

func (a *tenants) expectPushed(w *harness.Wire, want string) {
	a.t.Helper()
	if got := a.pushed(w); got != want {
		a.t.Errorf("received %q, want %q", got, want)
	}
}

// expectOnly checks that a reply contains one text and none of the others.
func (a *tenants) expectOnly(w *harness.Wire, line, want string, others ...string) {
	a.t.Helper()
	got := unquoted(w.Do(a.t, line))
	if !strings.Contains(got, want) {
		a.t.Errorf("%s lacks %q: %s", line, want, got)
	}
	for _, other := range others {
		if strings.Contains(got, other) {
			a.t.Errorf("%s reveals %q: %s", line, other, got)
		}
	}
}

func TestApplicationsAreIsolated(t *testing.T) {
	for _, partitions := range []string{"standalone", "auto", "16"} {
		t.Run(partitions, func(t *testing.T) {
			testcluster.RunVirtual(t, func(t *testing.T, c *testcluster.InProcess) {
				a := &tenants{t: t}
				if partitions == "standalone" {
					a.addrs = append(a.addrs, c.Listen("").Addr())
				} else {
					c.Start(3, "--partitions", partitions)
					for _, node := range c.Nodes {
						a.addrs = append(a.addrs, node.Addr())
					}
				}
				a.admin = harness.DialWire(t, a.addrs[0])
				a.send(a.admin, "PREFIX SETDB 3 POLICY allkeys-lru;ACL SETUSER app on >pw "+acl.SharedRules)

				a.add()
				for _, check := range []func(){
					a.keys, a.numbers, a.prefixRules, a.channels, a.events, a.tags, a.tracking, a.functions, a.reports, a.feed, a.quota, a.ownership,
				} {
					a.send(a.admin, "FLUSHALL")
					check()
				}
				for _, node := range c.Nodes {
					a.expect(harness.DialWire(t, node.AddrCluster()), "AUTH shop pw", "OK", "SELECT 4", deniedDatabase, "SELECT 2", "OK")
					a.expect(harness.DialWire(t, node.AddrCluster()), "AUTH wide pw", "OK", "MULTI", "OK", "SELECT 3", "QUEUED", "DBSIZE", "QUEUED")

					// The HTTP port asks these questions.
					may := node.RightsOf("127.0.0.1:1", "wide", "pw")
					if node.MayLook("127.0.0.1:1", "shop", "pw") || may("HOTKEYS") || may(acl.InDatabase(4, "EXISTS k")) || !may("INFO") {
						t.Error("the HTTP port ignores the databases of a user")
					}
				}
			})
		})
	}
}

// add adds the applications while app waits in one of their databases.
func (a *tenants) add() {
	waiting := a.dial("app", 2)
	waiting.Send("BLPOP", "jobs", "0")
	time.Sleep(time.Second)

	a.send(a.admin, "ACL SETUSER shop on >pw "+acl.ApplicationRules("shop", 2, 3))
	a.send(a.admin, "ACL SETUSER blog on >pw "+acl.ApplicationRules("blog", 4, 5))
	waiting.ExpectReplies(a.t, deniedDatabase)
	a.send(a.admin, "ACL SETUSER blog >alone")
	a.expect(harness.DialWire(a.t, a.addrs[0]), "AUTH alone", "OK", "ACL WHOAMI", "blog")
	a.expect(waiting, "GET k", deniedDatabase, "SELECT 5", deniedDatabase, "SELECT 6", "OK")
}

func (a *tenants) keys() {
	const scripted = "(error) ERR ACL failure in script: No permissions to access database..."
	a.send(a.dial("app", 0), "SET k secret")
	a.send(a.admin, "ACL SETUSER blind on >pw ~* +@all db=2")
	for _, addr := range a.addrs {
		a.expect(harness.DialWire(a.t, addr),
			"HELLO 2 AUTH blind pw SETNAME web", "1) server...", "CLIENT SETINFO LIB-NAME x", "OK", "PING", "PONG", "INFO server", "# Server...",
			"GET k", deniedDatabase, "KEYS *", deniedDatabase, "MOVE k 2", deniedDatabase, "EVAL return(1) 0", deniedDatabase,
			"INVALIDATIONS", deniedDatabase, "LEASE k", deniedDatabase,
			"MULTI", "OK", "SELECT 2", "QUEUED", "SET k own", "QUEUED", "EXEC", "1) OK...", "AUTH shop pw", "OK",
			"COPY k k DB 4 REPLACE", deniedDatabase, "MOVE k 4", deniedDatabase,
			"EVAL redis.call('SELECT',4)return(redis.call('GET','k')) 1 k", scripted,
			"EVAL return(redis.call('COPY','k','k','DB',4,'REPLACE')) 1 k", scripted,
			"MULTI", "OK", "SELECT 4", deniedDatabase, "EXEC", "(error) EXECABORT...", "GET k", "own")
	}
	a.expect(a.admin, "GET k", "secret")
	a.expectOnly(a.admin, "ACL LOG 1", "database")

	// Every command is allowed, and the databases change before EXEC.
	a.send(a.admin, "ACL SETUSER wide on >pw ~* &* +@all db=2")
	wide := a.dial("wide", 2)
	for _, line := range []string{"FLUSHALL", "SWAPDB 2 4", "MONITOR", "SLOWLOG GET", "HOTKEYS", "SYNC", "SCRIPT FLUSH", "FUNCTION STATS"} {
		a.expect(wide, line, deniedDatabase)
	}
	a.expect(wide, "NODE EXPLAIN k DB 0", "(error) NOPERM...", "NODE EXPLAIN k DB 2", "{...", "MULTI", "OK", "DEL k", "QUEUED")
	a.send(a.admin, "ACL SETUSER wide db=3")
	a.expect(wide, "EXEC", "1) (error) NOPERM...")
	a.expect(a.dial("shop", 2), "GET k", "own")
}

func (a *tenants) prefixRules() {
	const denied = "(error) NOPERM User app may only add POLICY noeviction..."
	a.send(a.admin, "PREFIX SET s: TTL 7 POLICY noeviction")
	a.expect(a.dial("app", 0),
		"PREFIX SET s: TTL 7 POLICY allkeys-lru", denied, "PREFIX SET s:a: TTL 7", denied,
		"PREFIX SET q: QUOTA 1kb POLICY noeviction", denied, "PREFIX SET s: POLICY noeviction", denied,
		"PREFIX SET s:a: TTL 7 POLICY noeviction", "OK", "PREFIX SET q: POLICY noeviction", "OK")
}

func (a *tenants) channels() {
	listen := func(user string, db int) *harness.Wire {
		w := a.dial(user, db)
		a.send(w, "SUBSCRIBE news;PSUBSCRIBE *;SSUBSCRIBE part")
		return w
	}
	shop, blog, app := listen("shop", 2), listen("blog", 4), listen("app", 0)

	publisher := a.dial("shop", 2)
	a.expect(publisher, "PUBLISH news a", "(integer) 2", "SPUBLISH part b", "(integer) 1",
		"EVAL return(redis.call('PUBLISH','other','c')) 1 k", "(integer) 1", "MULTI", "OK", "PUBLISH other d", "QUEUED", "EXEC", "1) (integer) 1",
		"PUBSUB CHANNELS", "1) news", "PUBSUB NUMPAT", "(integer) 1", "PUBSUB NUMSUB news", "1) news\n2) (integer) 1")
	a.expectPushed(shop, "message news a pmessage * news a smessage part b pmessage * other c pmessage * other d")
	a.expectPushed(blog, "")
	a.expectPushed(app, "")

	// A name that looks qualified stays in its own namespace.
	a.dial("app", 0).DoArgs(a.t, "PUBLISH", "\xffns:shop news", "x")
	a.expectPushed(shop, "")

	a.send(a.admin, "ACL SETUSER blog namespace=moved")
	if _, err := blog.In.Read(); err == nil {
		a.t.Error("a subscriber stays connected although its namespace has changed")
	}
	a.send(a.admin, "ACL SETUSER blog namespace=blog")
	shop.Conn.Close()
	app.Conn.Close()
}

// events begins as Spring Session does.
func (a *tenants) events() {
	app, shop := a.dial("app", 0), a.dial("shop", 2)
	a.send(app, "CONFIG SET notify-keyspace-events Egx")
	a.expect(shop, "CONFIG SET notify-keyspace-events E", "OK", "CONFIG GET notify-keyspace-events", "1) notify-keyspace-events\n2) gxE",
		"CONFIG SET maxmemory 1", "(error) NOPERM...", "PUBLISH __keyevent@4__:del forged", deniedDatabase)

	listen := func(user string, db int) *harness.Wire {
		w := a.dial(user, db)
		a.send(w, "SUBSCRIBE __keyevent@2__:del;PSUBSCRIBE __key*")
		return w
	}
	shopEvents, appEvents := listen("shop", 2), listen("app", 0)
	renumbered := a.dial("shop", 0)
	a.send(renumbered, "SUBSCRIBE __keyevent@0__:del;PSUBSCRIBE __key*@1__:*")
	a.send(app, "SET a 1;DEL a")
	a.send(shop, "SET s 1;DEL s")
	a.expectPushed(renumbered, "message __keyevent@0__:del s")
	a.expectPushed(shopEvents, "message __keyevent@2__:del s pmessage __key* __keyevent@2__:del s")
	a.expectPushed(appEvents, "pmessage __key* __keyevent@0__:del a")

	a.send(a.dial("app", 1), "SET foreign 1;DEL foreign")
	a.send(a.dial("shop", 1), "SET page 1;DEL page;PUBLISH __keyevent@0__:del own")
	a.expectPushed(renumbered, "pmessage __key*@1__:* __keyevent@1__:del page message __keyevent@0__:del own")
	a.expectPushed(appEvents, "pmessage __key* __keyevent@1__:del foreign")
	a.admin.DoArgs(a.t, "CONFIG", "SET", "notify-keyspace-events", "")
}

func (a *tenants) tags() {
	const fill = "LEASEFILL k * VALUE TAGS PX 900000 TAGS 2 u t"
	shop, blog, app, feed := a.dial("shop", 3), a.dial("blog", 5), a.dial("app", 1), a.dial("blog", 5)
	cursor := string(feed.Call(a.t, "INVALIDATIONS").Elems[0].Str)
	a.send(blog, fill)
	a.send(app, fill)

	for _, invalidate := range []string{"INVALIDATETAG t", "MULTI;INVALIDATETAG t;EXEC"} {
		for _, store := range []string{fill, "EVAL return(redis.call('LEASEFILL',KEYS[1],'*','VALUE','TAGS','TAGS',1,'t')) 1 k"} {
			if len(a.addrs) > 1 && invalidate != "INVALIDATETAG t" {
				continue // a transaction cannot cover all partitions
			}
			a.send(shop, store)
			a.expect(shop, "GET k", "TAGS")
			a.send(shop, invalidate)
			a.expect(shop, "GET k", "(nil)")
		}
	}
	a.send(shop, fill+";FLUSHDB;"+fill)
	a.expect(blog, "GET k", "TAGS")
	a.expect(app, "GET k", "TAGS", "INVALIDATETAG u", "OK", "GET k", "(nil)")
	app.DoArgs(a.t, "INVALIDATETAG", "\xffns:shop t")
	a.expect(shop, "GET k", "TAGS")

	a.send(blog, "INVALIDATETAG mine")
	time.Sleep(time.Second)
	a.expectOnly(feed, "INVALIDATIONS "+cursor, ") mine", ") t\n", ") u\n", "flush", "ns:")
}

func (a *tenants) tracking() {
	reader, broadcast := a.dial("blog", 4), a.dial("blog", 4)
	blog, shop := a.dial("blog", 4), a.dial("shop", 3)
	a.send(reader, "HELLO 3;CLIENT TRACKING ON")
	a.send(broadcast, "HELLO 3;CLIENT TRACKING ON BCAST")
	id := strings.TrimPrefix(reader.Do(a.t, "CLIENT ID"), "(integer) ")
	for range a.addrs {
		a.send(a.dial("shop", 3), "CLIENT TRACKING ON BCAST PREFIX k REDIRECT "+id)
	}
	a.pushed(reader)
	a.pushed(broadcast)
	a.send(reader, "GET k")

	a.send(shop, "SET k 1")
	a.expectPushed(reader, "")
	a.send(a.admin, "CLIENT KILL USER shop")
	a.send(a.dial("shop", 3), "INVALIDATETAG t;FLUSHDB")
	a.expectPushed(reader, "")
	a.expectPushed(broadcast, "")

	a.send(blog, "SET k 1")
	a.expectPushed(reader, "invalidate k")
	a.expectPushed(broadcast, "invalidate k")
	a.send(a.admin, "FLUSHALL")
	if got := a.pushed(reader); !strings.HasPrefix(got, "invalidate (nil)") {
		a.t.Errorf("received %q after FLUSHALL", got)
	}
}

func (a *tenants) functions() {
	load := func(w *harness.Wire, header, result string) string {
		code := header + "\nredis.register_function('f', function() return '" + result + "' end)"
		return unquoted(w.DoArgs(a.t, "FUNCTION", "LOAD", "REPLACE", code))
	}
	users := map[string]*harness.Wire{"shop": a.dial("shop", 2), "blog": a.dial("blog", 4), "app": a.dial("app", 0)}
	for name, w := range users {
		if got := load(w, "#!lua name=lib", "of-"+name); got != "lib" {
			a.t.Errorf("%s loaded %s", name, got)
		}
		if got := load(w, "#!lua name=lib namespace=shop", "forged"); !strings.HasPrefix(got, "(error) ERR Invalid metadata") {
			a.t.Errorf("%s loaded %s into a namespace", name, got)
		}
	}
	for name, w := range users {
		a.expect(w, "FCALL f 1 k", "of-"+name, "MULTI", "OK", "FCALL F 1 k", "QUEUED", "EXEC", "1) of-"+name,
			"FCALL shop/f 0", "(error) ERR Function not found", "FUNCTION DELETE shop/lib", "(error) ERR Library not found")
	}

	shop := users["shop"]
	a.expectOnly(shop, "FUNCTION LIST WITHCODE", "of-shop", "of-blog", "of-app", "namespace", "shop/")
	dump := string(shop.Call(a.t, "FUNCTION", "DUMP").Str)
	a.expect(shop, "FUNCTION FLUSH", "OK", "FCALL f 0", "(error) ERR Function not found")
	shop.DoArgs(a.t, "FUNCTION", "RESTORE", dump, "FLUSH")
	a.expect(users["app"], "FCALL f 0", "of-app", "FUNCTION FLUSH", "OK")

	// The operator's dump keeps the namespaces, as a backup does.
	a.admin.DoArgs(a.t, "FUNCTION", "RESTORE", string(a.admin.Call(a.t, "FUNCTION", "DUMP").Str), "FLUSH")
	a.expect(shop, "FCALL f 0", "of-shop", "FUNCTION DELETE lib", "OK")
	a.expect(users["blog"], "FCALL f 0", "of-blog")
}

func (a *tenants) reports() {
	shop := a.dial("shop", 2)
	a.send(shop, "SET k 1")
	a.send(a.dial("shop", 2), "CLIENT SETNAME worker")
	a.send(a.dial("blog", 4), "SET k 1")

	a.expectOnly(shop, "CLIENT LIST", "name=worker", "user=blog", "user=app", "user=default")
	a.expectOnly(a.dial("app", 0), "CLIENT LIST", "user=app", "user=shop")
	a.expectOnly(a.admin, "CLIENT LIST", "user=shop")
	a.expectOnly(shop, "INFO everything", "db2:keys=1", "db4:", "database4:")
	a.expectOnly(shop, "MEMORY STATS", "keys.count", "db.4")
	a.expectOnly(a.admin, "INFO keyspace", "db4:keys=1")
	a.expectOnly(a.admin, "ACL GETUSER shop", "db=2,3")
}
