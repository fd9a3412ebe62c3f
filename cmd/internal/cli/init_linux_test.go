package cli

import (
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/port"
	"github.com/cachedserver/cached/internal/test/suite"
)

// initCluster runs nodes from the output of "cached init prod". Each has its own loopback address.
type initCluster struct {
	*testing.T
	hosts []string
	port  int
	tls   *tls.Config
	nodes []*peer.Process
	ran   map[string]bool // by command path
}

// newInitCluster chooses the addresses, and changes to an empty directory.
func newInitCluster(t *testing.T, hosts int) *initCluster {
	c := &initCluster{T: t, ran: map[string]bool{}}
	for i := range hosts {
		c.hosts = append(c.hosts, fmt.Sprint("127.0.9.", i+1))
	}
	t.Chdir(t.TempDir())
	t.Setenv("TEST_AS_MAIN", "1")
	t.Setenv("CACHED_TRACES", "")         // restores it after the test
	c.check(os.Unsetenv("CACHED_TRACES")) // a node would warn that it is no setting
	var err error
	c.port, err = port.Free()
	c.check(err)
	return c
}

// create starts a cluster on the first three hosts, and returns the output of cached init.
func (c *initCluster) create() string {
	printed := c.run(fmt.Sprintf("init prod --hosts %s --port %d --evict all --sentinel-port 0", strings.Join(c.hosts[:3], ","), c.port))
	var err error
	c.tls, err = (&target{authority: "prod/ca.crt"}).tlsConfig("")
	c.check(err)
	for _, host := range c.hosts[:3] {
		c.start(host)
	}
	c.awaitHealthy(3)
	return printed
}

func TestInitClusterIsSecureAndUsable(t *testing.T) {
	suite.Long(t)
	manual := (&initCluster{T: t}).read("../../../docs/operate/security.md")
	c := newInitCluster(t, 4)
	printed := c.create()
	c.useSDK("app", c.password("app"), "shop")
	url := regexp.MustCompile(`Go SDK: +(\S+)`).FindStringSubmatch(printed)[1]
	sdk, err := client.Dial(t.Context(), strings.Replace(url, "PASSWORD", c.password("app"), 1), client.WithTimeouts(time.Minute, time.Minute))
	c.check(err)
	c.check(sdk.Close())
	for _, line := range regexp.MustCompile(`(?m)^  cached (.*)`).FindAllStringSubmatch(printed, -1) {
		c.run(line[1]) // status, backup and renewal
	}
	renewed := c.read("prod/nodes/" + c.hosts[0] + "/node.crt")
	c.check(os.WriteFile(c.hosts[0]+"/node.crt", []byte(renewed), 0o600))
	for _, host := range c.hosts[:3] {
		c.checkPorts(host)
	}
	c.checkDenials()
	c.useConfig()
	c.useManualExamples(manual)
	c.useReports()
	for _, line := range []string{"add blog", "list", "resize blog 1mb", "password blog", "remove blog --yes"} {
		c.run("app " + line + c.as("operator"))
	}
	c.useDataTools()
	c.useMembershipTools()
	c.awaitCertificate(c.hosts[0])
	c.contains(c.run("connect prod prod --names a,b --prefix shop:", exitFailed), "the same cluster")
	forAll(newRootCommand(), func(cmd *cobra.Command) {
		if !cmd.Hidden && !cmd.HasSubCommands() && !c.ran[cmd.CommandPath()] {
			t.Errorf("this test does not run %s", cmd.CommandPath())
		}
	})
}

func (c *initCluster) check(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

func (c *initCluster) read(path string) string {
	c.Helper()
	data, err := os.ReadFile(path)
	c.check(err)
	return string(data)
}

func (c *initCluster) password(user string) string {
	return strings.TrimSpace(c.read("prod/passwords/" + user))
}

func (c *initCluster) addr(host string, offset int) string {
	return net.JoinHostPort(host, strconv.Itoa(c.port+offset))
}

// as returns the connection flags of a user.
func (c *initCluster) as(user string) string {
	return fmt.Sprintf(" --addr %s --tls --cacert prod/ca.crt --user %s --password-file prod/passwords/%[2]s", c.addr(c.hosts[0], 0), user)
}

// run runs a subcommand, which must exit with one of the codes (by default 0) and must not be denied anything.
func (c *initCluster) run(line string, exits ...int) string {
	c.Helper()
	args := strings.Fields(line)
	cmd, _, err := newRootCommand().Find(args)
	c.check(err)
	c.ran[cmd.CommandPath()] = true
	if exits == nil {
		exits = []int{0}
	}
	exit, out, stderr := tool(args...)
	if out += stderr; !slices.Contains(exits, exit) || strings.Contains(out, "NOPERM") || strings.Contains(out, "NOAUTH") {
		c.Errorf("cached %s: exit %d\n%s", line, exit, out)
	}
	return out
}

func (c *initCluster) contains(text, want string) {
	c.Helper()
	if !strings.Contains(text, want) {
		c.Errorf("no %q in:\n%s", want, text)
	}
}

func (c *initCluster) launch(dir, addr string, args ...string) *peer.Process {
	self, err := os.Executable()
	c.check(err)
	p, err := peer.Launch(peer.Spec{Name: addr, Bin: self, Args: append([]string{"serve"}, args...), Dir: dir}, addr)
	c.check(err)
	c.ran["cached serve"] = true
	c.Cleanup(func() {
		if p.Kill(); c.Failed() {
			c.Logf("log of %s:\n%s", addr, p.Log())
		}
	})
	eventually(c.T, addr+" listens", func() bool { return reached(addr) == nil })
	return p
}

// start runs a node in a copy of its directory.
func (c *initCluster) start(host string) {
	c.check(os.CopyFS(host, os.DirFS(filepath.Join("prod", "nodes", host))))
	c.nodes = append(c.nodes, c.launch(host, c.addr(host, 0), "cached.conf"))
}

func (c *initCluster) dial(user string) *asked {
	c.Helper()
	a, err := (&target{addr: c.addr(c.hosts[0], 0), tls: true, authority: "prod/ca.crt", user: user, pass: c.password(user)}).dial()
	c.check(err)
	c.Cleanup(a.close)
	return a
}

func (c *initCluster) awaitHealthy(nodes int) {
	c.Helper()
	a := c.dial("metrics")
	eventually(c.T, "the cluster is healthy", func() bool {
		s, err := a.status()
		return err == nil && len(s.Nodes) == nodes && s.Count > 0 && len(s.Problems) == 0
	})
	for _, host := range c.hosts[:nodes] {
		web := c.addr(host, 2742)
		eventually(c.T, host+" is ready", func() bool {
			return reached(web) == nil && strings.Contains(c.exchange(web, c.tls, "GET /readyz HTTP/1.0\r\n\r\n"), "200 OK")
		})
	}
}

func (c *initCluster) awaitCertificate(host string) {
	pair, err := tls.LoadX509KeyPair(host+"/node.crt", host+"/node.key")
	c.check(err)
	eventually(c.T, "the node uses the renewed certificate", func() bool {
		conn, err := tls.Dial("tcp", c.addr(host, 0), c.tls)
		c.check(err)
		defer conn.Close()
		return conn.ConnectionState().PeerCertificates[0].Equal(pair.Leaf)
	})
}

// exchange sends a request, with TLS unless config is nil, and returns all that the node sends before it disconnects.
func (c *initCluster) exchange(addr string, config *tls.Config, request string) string {
	conn, err := net.Dial("tcp", addr)
	c.check(err)
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(time.Minute))
	if config != nil {
		config = config.Clone()
		config.ServerName, _, _ = net.SplitHostPort(addr)
		conn = tls.Client(conn, config)
	}
	io.WriteString(conn, request)
	reply, _ := io.ReadAll(conn)
	return string(reply)
}

// checkPorts checks that the node listens only on the printed ports, and that they require TLS and a login.
func (c *initCluster) checkPorts(host string) {
	offsets := []int{0, 1000, 2000, 2742, 10000}
	if open := c.listeningOffsets(c.nodes[slices.Index(c.hosts, host)].Pid()); !slices.Equal(open, offsets) {
		c.Errorf("%s listens at the offsets %v, want %v", host, open, offsets)
	}
	login := "AUTH app " + c.password("app") + "\r\nPING\r\nQUIT\r\n"
	for _, offset := range offsets {
		if reply := c.exchange(c.addr(host, offset), nil, login); strings.Contains(reply, "+OK") {
			c.Errorf("%s accepts plaintext: %q", c.addr(host, offset), reply)
		}
	}
	for _, offset := range offsets[:3] {
		c.contains(c.exchange(c.addr(host, offset), c.tls, login), "+PONG")
		c.contains(c.exchange(c.addr(host, offset), c.tls, "AUTH default x\r\nGET shop:key\r\nQUIT\r\n"), "-NOAUTH")
	}
	web := c.addr(host, 2742)
	for _, path := range []string{"/metrics", "/api/v1/overview", "/debug/pprof/heap"} {
		c.contains(c.exchange(web, c.tls, "GET "+path+" HTTP/1.0\r\n\r\n"), "401 Unauthorized")
	}
	scrape, err := http.NewRequest(http.MethodGet, "https://"+web+"/metrics", nil)
	c.check(err)
	scrape.Close = true
	scrape.SetBasicAuth("metrics", c.password("metrics"))
	var request bytes.Buffer
	c.check(scrape.Write(&request))
	c.contains(c.exchange(web, c.tls, request.String()), "200 OK")
	if strings.Contains(c.exchange(web, nil, request.String()), "200 OK") {
		c.Errorf("%s serves metrics without TLS", web)
	}
}

// listeningOffsets returns the TCP ports of a process, relative to the client port.
func (c *initCluster) listeningOffsets(pid int) (offsets []int) {
	files, err := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid))
	c.check(err)
	sockets := map[string]bool{}
	for _, file := range files {
		link, _ := os.Readlink(file)
		sockets[link] = true
	}
	ipv6, _ := os.ReadFile("/proc/net/tcp6")
	for line := range strings.Lines(c.read("/proc/net/tcp") + string(ipv6)) {
		const listening = "0A"
		if f := strings.Fields(line); f[3] == listening && sockets["socket:["+f[9]+"]"] {
			n, err := strconv.ParseInt(port.Of(f[1]), 16, 32)
			c.check(err)
			offsets = append(offsets, int(n)-c.port)
		}
	}
	slices.Sort(offsets)
	return slices.Compact(offsets)
}

func (c *initCluster) checkDenials() {
	for user, commands := range map[string][]string{
		"app":     {"FLUSHALL", "CONFIG SET maxmemory 1gb", "ACL LIST", "BACKUP SHARED"},
		"backup":  {"SET k v", "CONFIG GET cluster-secret"},
		"metrics": {"GET shop:key", "SLOWLOG GET", "NODE KEYS"},
	} {
		a := c.dial(user)
		for _, command := range commands {
			_, err := a.ask(strings.Fields(command)...)
			c.contains(fmt.Sprint(user, " ", command, ": ", err), "NOPERM")
		}
	}
	const host = "127.0.9.5"
	outsider := c.launch("", c.addr(host, 0), "--bind", host, "--port", strconv.Itoa(c.port), "--partitions", "auto", "--join", c.addr(c.hosts[0], 10000))
	eventually(c.T, "a node without the secret is rejected", func() bool { return strings.Contains(outsider.Log(), "authentication failed") })
	c.awaitHealthy(3)
	outsider.Kill()
}

// useSDK uses a near cache, protected sessions and a protected queue whose keys start with prefix.
func (c *initCluster) useSDK(user, password, prefix string) {
	ctx, cancel := context.WithTimeout(c.Context(), time.Minute)
	defer cancel()
	sdk, err := client.Dial(ctx, "rediss://"+user+":"+password+"@"+c.addr(c.hosts[0], 0),
		client.WithTLS(c.tls), client.WithTimeouts(time.Minute, time.Minute), client.WithNearCache(1<<20, time.Second))
	c.check(err)
	defer sdk.Close()
	c.check(sdk.Set(ctx, prefix+":key", []byte("value"), time.Hour))
	cache := client.NewCache(sdk, prefix+":pages", client.Text(), client.Policy{TTL: time.Hour, Near: true, OnDown: client.Fail()})
	_, _, err = cache.GetOrLoad(ctx, "home", func(context.Context) (client.Loaded[string], error) {
		return client.Loaded[string]{Value: "page", Tags: []string{prefix + ":tag"}}, nil
	})
	c.check(err)
	c.check(cache.InvalidateTags(ctx, prefix+":tag"))
	_, err = sdk.Publish(ctx, prefix+":news", nil)
	c.check(err)
	_, err = client.NewSessions(sdk, prefix+":sessions", client.Text(), client.SessionPolicy{}).Start(ctx, "ann", "cart")
	c.check(err)
	_, err = client.NewQueue(sdk, prefix+":jobs", client.Text(), client.QueuePolicy{}).Put(ctx, "job")
	c.check(err)
	eventually(c.T, "the SDK has added its rules", func() bool {
		rules, err := sdk.Do(ctx, "PREFIX", "LIST")
		c.check(err)
		return strings.Contains(rules.String(), prefix+":sessions:") && strings.Contains(rules.String(), prefix+":jobs:")
	})
}

// useManualExamples applies the app user and the allow lists of the security page.
func (c *initCluster) useManualExamples(page string) {
	a := c.dial("operator")
	rules := regexp.MustCompile(`ACL SETUSER app (.*)`).FindStringSubmatch(page)[1]
	_, err := a.ask(strings.Fields("ACL SETUSER example " + rules)...)
	c.check(err)
	for _, host := range c.hosts[:3] {
		eventually(c.T, host+" knows the user", func() bool {
			return strings.HasPrefix(c.exchange(c.addr(host, 0), c.tls, "AUTH example secret\r\nQUIT\r\n"), "+OK")
		})
	}
	c.useSDK("example", "secret", "app")

	lists := regexp.MustCompile(`CONFIG SET (\S+-allow) "(.*)"`).FindAllStringSubmatch(page, -1)
	for i, list := range lists {
		_, err := a.ask("CONFIG", "SET", list[1], list[2])
		c.check(err)
		report := c.run("doctor"+c.as("operator"), 0, exitDegraded, exitDown) // the machine may have problems
		if strings.Contains(report, "no allow list") != (i < len(lists)-1) {
			c.Errorf("doctor must warn until all allow lists are set; after %s:\n%s", list[0], report)
		}
	}
}

func (c *initCluster) useReports() {
	c.run("status" + c.as("metrics"))
	for _, line := range []string{"nodes", "partitions --verify", "top --once --interval 100ms", "advise", "hotkeys", "bigkeys", "explain shop:key", "prefixes", "mirrors", "events",
		"config show", "support-bundle"} {
		c.run(line + c.as("operator"))
	}
	c.recordTrace()
	for _, line := range []string{"simulate recorded --sizes 1mb --warmup 0", "version", "completion bash", "secret --new", "healthcheck " + c.hosts[0] + "/cached.conf"} {
		c.run(line)
	}
}

// recordTrace writes the file "recorded" while a client reads a key.
func (c *initCluster) recordTrace() {
	app := c.dial("app")
	defer app.close()
	go func() {
		for range time.Tick(5 * time.Millisecond) {
			if _, err := app.ask("GET", "shop:key"); err != nil {
				return
			}
		}
	}()
	eventually(c.T, "a read falls within a recording", func() bool {
		return !strings.Contains(c.run("trace recorded --duration 200ms"+c.as("operator"), 0, exitFailed), "no sampled key")
	})
}

func (c *initCluster) useDataTools() {
	operator := c.as("operator")
	c.run("bench --duration 100ms --keys 10 --connections 1" + c.as("app"))
	c.run("backup --per-partition second-backup" + c.as("backup"))

	source := port.Addr(c.T)
	c.check(os.WriteFile("file.key", bytes.Repeat([]byte("5a"), 32), 0o600))
	c.launch(".", source, "--port", port.Of(source), "--http-port", "0", "--encryption-key-file", "file.key")
	c.contains(c.exchange(source, nil, "SET moved v\r\nSAVE\r\nQUIT\r\n"), "+OK\r\n+OK\r\n+OK")
	c.run("migrate --cutover --flush-target --from " + source + " --to rediss://operator:@" + c.addr(c.hosts[0], 0) +
		" --to-cacert prod/ca.crt --to-password-file prod/passwords/operator")
	c.run("delete moved" + operator)
	c.check(os.WriteFile("plain.rdb", []byte(c.run("decrypt dump.rdb --encryption-key-file file.key")), 0o600))
	c.run("import-rdb plain.rdb" + operator)
	c.run("restore first-backup" + operator)
	_, err := c.dial("app").ask("RENAME", "shop:key", "restored")
	c.check(err)
}

// useConfig saves a setting, and restarts a node from its rewritten file in another place.
func (c *initCluster) useConfig() {
	c.run("config set maxmemory 256mb --yes" + c.as("operator"))
	c.run("config save-users" + c.as("operator"))
	c.run("config diff" + c.as("operator"))
	c.contains(c.run("eviction --evict-db 1 --dry-run"+c.as("operator")), "becomes protected")
	host := c.hosts[2]
	c.contains(c.exchange(c.addr(host, 0), c.tls, "AUTH operator "+c.password("operator")+"\r\nCONFIG REWRITE\r\nQUIT\r\n"), "+OK\r\n+OK\r\n+OK")
	c.check(c.nodes[2].Stop(time.Minute))
	c.check(os.Rename(host, "moved"))
	c.contains(c.read("moved/cached.conf"), "maxmemory 256mb")
	c.contains(c.run("check-config moved/cached.conf --dir moved"), ": ok\n")
	c.nodes[2] = c.launch("moved", c.addr(host, 0), "cached.conf")
	c.awaitHealthy(3)
	c.checkPorts(host)
}

func (c *initCluster) useMembershipTools() {
	operator, added := c.as("operator"), c.hosts[3]
	c.run("colocate job: --yes" + operator)
	c.run("split --yes" + operator)
	c.run("init prod --hosts " + added)
	c.start(added)
	c.awaitHealthy(4)
	c.checkPorts(added)
	c.useSDK("app", c.password("app"), "split")
	c.run("backup third-backup" + c.as("backup"))
	c.contains(c.run("recover --yes --lost "+c.addr(added, 0)+operator, exitFailed), "still has quorum")
	c.run("drain --no-wait " + c.addr(added, 0) + operator)
	c.run("remove --yes " + c.addr(added, 0) + operator)
	c.run("prepare-stop" + operator)
}
