package cli

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/internal/test/suite"
)

// initRegion is one of two clusters from cached init. Its directory has its name.
type initRegion struct {
	initCluster
	name     string
	sdk      *client.Client
	sessions *client.Sessions[string]
}

// signIn is a user with a session in a plain key and a session of the SDK.
type signIn struct{ key, token string }

// TestEndedSessionsStayEndedThroughFailoverAndFailback follows mirrors.md.
func TestEndedSessionsStayEndedThroughFailoverAndFailback(t *testing.T) {
	suite.Long(t)
	manual := (&initCluster{T: t}).read("../../../docs/operate/mirrors.md")
	connect := regexp.MustCompile(`(?m)^cached (connect .*)`).FindStringSubmatch(manual)[1]
	c := newInitCluster(t, 6)
	east, west := newInitRegion(c, "east", c.hosts[:3]), newInitRegion(c, "west", c.hosts[3:])
	east.awaitService()
	west.awaitService()

	catchUp := func() {
		t.Helper()
		for _, line := range regexp.MustCompile(`(?m)^ +cached (mirrors .*)`).FindAllStringSubmatch(manual, 2) {
			eventually(t, line[1]+" shows that the mirror has caught up", func() bool {
				var list mirrors
				c.check(json.Unmarshal([]byte(c.run(line[1]+" --output json")), &list))
				return len(list) == 1 && list[0].ToSend == 0 && list[0].Refused == 0 && list[0].Fault == ""
			})
		}
	}
	var live, ended []signIn
	verify := func(when string) {
		t.Helper()
		catchUp()
		for _, r := range []*initRegion{east, west} {
			r.expect(when, live, true)
			r.expect(when, ended, false)
		}
	}

	live = east.signIn("before the mirror")
	if out := c.run(connect); strings.Contains(out, west.secret("mirror-east")) {
		t.Errorf("the output contains a password: %s", out)
	}
	endedInEast := append(east.signIn("ends in east"), west.signIn("moves to east")...)
	endedInWest := append(east.signIn("moves to west"), west.signIn("ends in west")...)
	catchUp()
	east.expect("before the outage", endedInEast, true)
	west.expect("before the outage", endedInWest, true)
	c.run("backup old --profile east")
	west.checkMirrorUser("mirror-east")

	// A repeated command neither restarts the senders nor sends keys again.
	before := east.mirror()
	c.run("connect west east --prefix cart:,session:")
	if after := east.mirror(); after.Sent != before.Sent || before.Sent == 0 {
		t.Errorf("the mirror had sent %d changes, and now reports %d", before.Sent, after.Sent)
	}
	c.contains(c.run("connect east west --prefix cart:", exitFailed), `also carries "session:"`)

	// Another mirror to the same nodes does not share the trust.
	east.do("MIRROR", "ADD", "other", west.addr(west.hosts[0], 0), "PREFIX", "other:", "CACERT", c.read("east/ca.crt"))
	eventually(t, "the certificate is rejected", func() bool { return strings.Contains(c.run("mirrors --profile east"), "unknown authority") })
	east.do("MIRROR", "DEL", "other")

	// The links break first, so east fails with logouts that it has not sent.
	east.do("ACL", "DELUSER", "mirror-west")
	west.do("ACL", "DELUSER", "mirror-east")
	east.awaitStall()
	west.awaitStall()
	east.signOut(endedInEast)
	east.kill()

	west.refresh(endedInEast)
	west.signOut(endedInWest)
	live = append(live, west.signIn("during the outage")...)
	ended = append(endedInEast, endedInWest...)

	east.startNodes()
	east.awaitService()
	east.refresh(endedInWest)
	c.run(connect)
	verify("after the failback")

	// East loses its disks, and returns with renewed certificates.
	east.kill()
	c.run("init east --renew")
	east.replaceDisks()
	east.startNodes()
	east.awaitService()
	c.run("backup empty --profile east")
	c.run(connect)
	catchUp()
	live = append(live, east.signIn("after the repair")...)
	verify("after the repair")

	// No tool loads mirrored keys without a confirmation.
	c.run("restore empty --replace --profile east")
	c.run("import-rdb empty/keys-0000.rdb --profile east")
	for _, line := range []string{
		"restore old --missing --profile east",
		"import-rdb old/keys-0000.rdb --profile east",
		"import-rdb old/keys-0000.rdb --profile east --user app", // who may not list the mirrors
		"migrate --scan --flush-target" + west.asSide("from") + east.asSide("to"),
	} {
		c.contains(c.run(line, exitFailed), "ended sessions")
	}
	verify("after the refused restore")

	var out bytes.Buffer
	if exit := run(strings.Fields("restore old --missing --profile east"), streams{strings.NewReader("restore\n"), &out, &out}); exit != 0 {
		t.Errorf("a confirmed restore: exit %d\n%s", exit, &out)
	}
	catchUp()
	west.expect("after the confirmed restore", ended, true)
}

func newInitRegion(c *initCluster, name string, hosts []string) *initRegion {
	r := &initRegion{initCluster: *c, name: name}
	r.hosts = hosts
	r.run(fmt.Sprintf("init %s --hosts %s --port %d --evict cache: --maxmemory 128mb", name, strings.Join(hosts, ","), c.port))
	var err error
	r.tls, err = (&target{authority: name + "/ca.crt"}).tlsConfig("")
	r.check(err)

	r.replaceDisks()
	r.startNodes()
	return r
}

func (r *initRegion) secret(user string) string {
	return strings.TrimSpace(r.read(r.name + "/passwords/" + user))
}

func (r *initRegion) asSide(side string) string {
	return fmt.Sprintf(" --%s rediss://operator:@%s --%[1]s-cacert %[3]s/ca.crt --%[1]s-password-file %[3]s/passwords/operator", side, r.addr(r.hosts[0], 0), r.name)
}

func (r *initRegion) replaceDisks() {
	for _, host := range r.hosts {
		r.check(os.RemoveAll(host))
		r.check(os.CopyFS(host, os.DirFS(r.name+"/nodes/"+host)))
	}
}

func (r *initRegion) startNodes() {
	for _, host := range r.hosts {
		r.nodes = append(r.nodes, r.launch(host, r.addr(host, 0), "cached.conf"))
	}
}

func (r *initRegion) kill() {
	r.check(r.sdk.Close())
	for _, node := range r.nodes {
		node.Kill()
	}
	r.nodes = nil
}

// awaitService waits until every node accepts writes, and connects the SDK.
func (r *initRegion) awaitService() {
	for _, host := range r.hosts {
		eventually(r.T, host+" accepts writes", func() bool {
			return strings.Contains(r.exchange(r.addr(host, 0), r.tls, "AUTH app "+r.secret("app")+"\r\nINCR ready\r\nQUIT\r\n"), "+OK\r\n:")
		})
	}

	sdk, err := client.Dial(r.Context(), "rediss://operator:"+r.secret("operator")+"@"+r.addr(r.hosts[0], 0), client.WithTLS(r.tls), client.WithTimeouts(time.Minute, time.Minute))
	r.check(err)
	r.Cleanup(func() { sdk.Close() })
	r.sdk, r.sessions = sdk, client.NewSessions(sdk, "session:sdk", client.Text(), client.SessionPolicy{})
}

func (r *initRegion) do(words ...any) client.Value {
	r.Helper()
	v, err := r.sdk.Do(r.Context(), words...)
	r.check(err)
	return v
}

func (r *initRegion) mirror() mirror {
	var list mirrors
	r.check(json.Unmarshal([]byte(r.run("mirrors --output json --profile "+r.name)), &list))
	return list[0]
}

// awaitStall waits until the metrics and the status report a broken link.
func (r *initRegion) awaitStall() {
	login := base64.StdEncoding.EncodeToString([]byte("metrics:" + r.secret("metrics")))
	var metrics string
	for _, host := range r.hosts {
		eventually(r.T, host+" reports the stall", func() bool {
			metrics = r.exchange(r.addr(host, 2742), r.tls, "GET /metrics HTTP/1.0\r\nAuthorization: Basic "+login+"\r\n\r\n")
			return regexp.MustCompile(`(?m)^cached_mirror_stalled\{mirror="\w+"\} 1$`).MatchString(metrics)
		})
	}
	r.contains(metrics, "\ncached_mirror_lag_seconds{mirror=")
	r.contains(metrics, "\ncached_mirror_keys_refused{mirror=")
	r.contains(r.run("status --profile "+r.name), "has stalled")
}

func (r *initRegion) checkMirrorUser(user string) {
	for _, command := range []string{"GET session:1", "MIRROR LIST", "MIRROR DROP job:1 1 1"} {
		r.contains(r.exchange(r.addr(r.hosts[0], 0), r.tls, "AUTH "+user+" "+r.secret(user)+"\r\n"+command+"\r\nQUIT\r\n"), "+OK\r\n-NOPERM")
	}
}

func (r *initRegion) signIn(group string) (list []signIn) {
	for i := range 5 {
		user := fmt.Sprint(group, " ", i)
		token, err := r.sessions.Start(r.Context(), user, "cart")
		r.check(err)
		r.do("SET", "session:"+user, "cart", "EX", 3600)
		list = append(list, signIn{"session:" + user, token})
	}
	return list
}

func (r *initRegion) signOut(list []signIn) {
	for _, s := range list {
		r.do("DEL", s.key)
		r.check(r.sessions.End(r.Context(), s.token))
	}
}

// refresh extends sessions that the region still considers valid. The longer TTL makes the SDK renew them.
func (r *initRegion) refresh(list []signIn) {
	sliding := client.NewSessions(r.sdk, "session:sdk", client.Text(), client.SessionPolicy{TTL: 48 * time.Hour})
	for _, s := range list {
		r.do("EXPIRE", s.key, 7200)
		_, err := sliding.Get(r.Context(), s.token)
		r.check(err)
	}
}

func (r *initRegion) expect(when string, list []signIn, valid bool) {
	r.Helper()
	for _, s := range list {
		_, err := r.sessions.Get(r.Context(), s.token)
		if !errors.Is(err, client.ErrNotFound) {
			r.check(err)
		}
		if plain := !r.do("GET", s.key).IsNull(); plain != valid || (err == nil) != valid {
			r.Errorf("%s, %s has %q: %t, and its SDK session: %t; want %t", when, r.name, s.key, plain, err == nil, valid)
		}
	}
}
