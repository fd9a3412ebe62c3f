package applications

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/port"
	"github.com/cachedserver/cached/internal/test/suite"
)

// production is a cluster from a cached init command in the manual. It differs from the manual's only
// in its addresses and its maxmemory.
type production struct {
	t        *testing.T
	dir      string   // that cached init wrote
	flags    []string // of every node
	port     int
	hosts    []string
	balancer string            // the host that stands for cache.internal
	localize *strings.Replacer // replaces the manual's addresses
	servers  map[string]*program
}

// startProduction runs cached with the arguments in command, and starts the nodes. Their addresses
// begin with subnet, such as "127.0.8.", which no other test may use.
func startProduction(t *testing.T, subnet, command string, maxmemory int, flags ...string) *production {
	t.Helper()
	base, err := port.Free()
	check(t, err)
	parent := t.TempDir()
	p := &production{
		t: t, dir: filepath.Join(parent, "prod"), flags: append(flags, "--maxmemory", strconv.Itoa(maxmemory)), port: base,
		balancer: subnet + "100", servers: map[string]*program{},
	}
	for i := range max(strings.Count(command, "10.0.0."), 3) {
		p.hosts = append(p.hosts, subnet+strconv.Itoa(i+1))
	}
	p.localize = strings.NewReplacer("10.0.0.", subnet, "cache.internal", p.balancer, "26379", strconv.Itoa(base+20000))

	args := append(strings.Fields(p.localize.Replace(command)), "--port", strconv.Itoa(base))
	run(t, parent, nil, peer.Binary(t), args...).wait()
	for _, host := range p.hosts {
		p.start(host)
	}
	p.awaitHealthy(p.hosts[0])
	return p
}

// startFrameworksCluster starts the cluster of the page on frameworks, with three hosts or six. Six have a split cache.
func startFrameworksCluster(t *testing.T, subnet string, hosts, maxmemory int) *production {
	t.Helper()
	command := frameworksInit(t)
	if hosts == 3 {
		return startProduction(t, subnet, command, maxmemory)
	}

	p := startProduction(t, subnet, strings.Replace(command, "10.0.0.3", "10.0.0.3,10.0.0.4,10.0.0.5,10.0.0.6", 1), maxmemory, "--auto-split", "no")
	run(t, "", nil, peer.Binary(t), "split", "--yes", "--profile", p.dir).wait()
	p.awaitHealthy(p.hosts[0])
	return p
}

func (p *production) addr(host string) string { return net.JoinHostPort(host, strconv.Itoa(p.port)) }

func (p *production) ca() string { return filepath.Join(p.dir, "ca.crt") }

func (p *production) password(user string) string {
	return strings.TrimSpace(readFile(p.t, filepath.Join(p.dir, "passwords", user)))
}

func (p *production) start(host string) {
	p.servers[host] = run(p.t, filepath.Join(p.dir, "nodes", host), nil, peer.Binary(p.t), append([]string{"cached.conf"}, p.flags...)...)
}

// awaitHealthy waits until a host reports that all nodes are up to date.
func (p *production) awaitHealthy(host string) {
	p.t.Helper()
	for end := time.Now().Add(patience); ; time.Sleep(300 * time.Millisecond) {
		status := exec.Command(peer.Binary(p.t), "status", "--strict", "--profile", p.dir, "--addr", p.addr(host))
		out, err := suite.EndWithParent(status).CombinedOutput()
		if err == nil {
			return
		}
		if time.Now().After(end) {
			p.t.Fatalf("the cluster is not healthy: %s", out)
		}
	}
}

// dialCache connects to database 1 on a host as the app user.
func (p *production) dialCache(host string) *peer.Client {
	p.t.Helper()
	return p.dial(host, "app", p.password("app"), "1")
}

func (p *production) dial(host, user, password, db string) *peer.Client {
	t := p.t
	t.Helper()
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(readFile(t, p.ca())))
	conn, err := tls.Dial("tcp", p.addr(host), &tls.Config{RootCAs: roots})
	check(t, err)
	t.Cleanup(func() { conn.Close() })

	c := peer.NewClient(conn)
	_, err = c.Do("AUTH", user, password)
	check(t, err)
	_, err = c.Do("SELECT", db)
	check(t, err)
	return c
}

// cachedKeys returns the number of keys in database 1, through a host that is up.
func (p *production) cachedKeys(host string) int {
	p.t.Helper()
	n, err := p.dialCache(host).Int("DBSIZE")
	check(p.t, err)
	return int(n)
}

// startBalancer runs HAProxy in front of the client ports, with the health check of deploy/haproxy.
func (p *production) startBalancer() {
	config := fmt.Sprintf(`listen cached
    bind %s
    balance leastconn
    timeout connect 1s
    timeout check 10s
    timeout client 1h
    timeout server 1h
    option redispatch 1
    option httpchk GET /readyz
    default-server check check-ssl ca-file %s port %d inter 1s fall 1 rise 2
`, p.addr(p.balancer), p.ca(), p.port+2742)
	for _, host := range p.hosts {
		config += fmt.Sprintf("    server %s %s\n", host, p.addr(host))
	}

	dir := p.t.TempDir()
	check(p.t, os.WriteFile(filepath.Join(dir, "haproxy.cfg"), []byte(config), 0o600))
	run(p.t, dir, nil, "haproxy", "-db", "-f", "haproxy.cfg")
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	check(t, err)
	return string(text)
}
