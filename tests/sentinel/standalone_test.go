package sentinel

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/port"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/tests/internal/harness"
)

func freePort(t *testing.T) string {
	t.Helper()
	p, err := port.Free()
	if err != nil {
		t.Fatal(err)
	}
	return strconv.Itoa(p)
}

// startStandalone returns the addresses of a node's client port and Sentinel port.
func startStandalone(t *testing.T, settings ...string) (data, sentinel string) {
	t.Helper()
	p := freePort(t)
	node := peer.Run(t, peer.Cached(peer.Binary(t), append(settings, "--sentinel-port", p)...))
	sentinel = "127.0.0.1:" + p
	await(t, "the Sentinel port", func() bool { return accepts(sentinel) })
	return node.Addr, sentinel
}

func accepts(addr string) bool {
	c, err := net.Dial("tcp", addr)
	return err == nil && c.Close() == nil
}

// addrReply is the formatted reply to GET-MASTER-ADDR-BY-NAME.
func addrReply(addr string) string {
	host, p, _ := net.SplitHostPort(addr)
	return fmt.Sprintf("1) %q\n2) %q", host, p)
}

func TestRepliesMatchRedisSentinel(t *testing.T) {
	t.Parallel()
	data, addr := startStandalone(t)
	file := filepath.Join(t.TempDir(), "sentinel.conf")
	if err := os.WriteFile(file, []byte("sentinel monitor mymaster 127.0.0.1 "+port.Of(data)+" 1\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	redis := peer.Run(t, peer.Sentinel(harness.RedisBinary(t), file))
	for _, proto := range []string{"2", "3"} {
		ours, theirs := harness.DialWire(t, addr), harness.DialWire(t, redis.Addr)
		sameFields := func(what string, got, want protocol.Reply, names ...string) {
			if got.Kind != want.Kind {
				t.Errorf("RESP%s %s: type %c, want %c", proto, what, got.Kind, want.Kind)
			}
			for _, name := range names {
				if g, w := field(got, name), field(want, name); g != w || g == "" {
					t.Errorf("RESP%s %s: %s is %s, want %s", proto, what, name, g, w)
				}
			}
		}
		sameFields("HELLO", ours.Call(t, "HELLO", proto), theirs.Call(t, "HELLO", proto), "server", "proto", "mode", "modules")
		sameFields("MASTERS", ours.Call(t, "SENTINEL", "MASTERS").Elems[0], theirs.Call(t, "SENTINEL", "MASTERS").Elems[0],
			"name", "ip", "port", "role-reported", "config-epoch", "num-slaves", "num-other-sentinels", "quorum")
		for _, line := range []string{
			"SENTINEL GET-MASTER-ADDR-BY-NAME mymaster", "sentinel get-master-addr-by-name other", "SENTINEL MASTER other",
			"SENTINEL REPLICAS mymaster", "SENTINEL SLAVES other", "SENTINEL SENTINELS mymaster", "SENTINEL MASTER", "SENTINEL",
			"ROLE", "PING", "PING a", "AUTH a", "AUTH default a", "AUTH a b", "HELLO 4", "CLIENT GETNAME", "CLIENT SETNAME a", "CLIENT GETNAME",
			"CLIENT TRACKING ON OPTIN", "CLIENT NO-EVICT ON",
			"GET k", "SET k v", "SELECT 1", "CONFIG GET port", "UNSUBSCRIBE", "SUBSCRIBE +switch-master", "PSUBSCRIBE *", "PING", "ROLE",
			"UNSUBSCRIBE", "PUNSUBSCRIBE *",
		} {
			got, want := ours.Call(t, strings.Fields(line)...), theirs.Call(t, strings.Fields(line)...)
			if got.Kind != want.Kind || protocol.Format(got) != protocol.Format(want) {
				t.Errorf("RESP%s %s: got %s, want %s", proto, line, protocol.Format(got), protocol.Format(want))
			}
		}
	}
}

func field(record protocol.Reply, name string) string {
	for i := 0; i+1 < len(record.Elems); i += 2 {
		if string(record.Elems[i].Str) == name {
			return protocol.Format(record.Elems[i+1])
		}
	}
	return ""
}

func TestPortIsSeparateFromData(t *testing.T) {
	t.Parallel()
	data, addr := startStandalone(t, "--requirepass", "data", "--sentinel-password", "watch", "--sentinel-master-name", "jobs")
	s, d := harness.DialWire(t, addr), harness.DialWire(t, data)
	harness.Expect(t, s, "SENTINEL MASTERS", "(error) NOAUTH...", "SUBSCRIBE a", "(error) NOAUTH...", "HELLO 3", "(error) NOAUTH...",
		"AUTH other", "(error) WRONGPASS...", "AUTH watch", "OK", "SENTINEL GET-MASTER-ADDR-BY-NAME jobs", addrReply(data),
		"PUBLISH +switch-master x", "(error) ERR unknown command...", "SENTINEL FAILOVER jobs", "(error) ERR unknown subcommand...")
	id := strings.TrimPrefix(s.Do(t, "CLIENT ID"), "(integer) ")
	s.Run(t, "PSUBSCRIBE *")
	harness.Expect(t, d, "AUTH watch", "(error) WRONGPASS...", "AUTH data", "OK", "PUBLISH +switch-master x", "(integer) 0",
		"CLIENT UNBLOCK "+id, "(integer) 0", "CONFIG SET sentinel-password next", "OK")
	harness.Expect(t, s, "PING", "1) \"pong\"...")
	s = harness.DialWire(t, addr)
	harness.Expect(t, s, "AUTH watch", "(error) WRONGPASS...", "HELLO 2 AUTH default next", "1) \"server\"...")
	for i := 0; !strings.Contains(s.Do(t, fmt.Sprint("SUBSCRIBE ", i, strings.Repeat("x", 10<<10))), "too many subscriptions"); i++ {
		if i == 10 {
			t.Fatal("subscriptions are not limited")
		}
	}
	if got := harness.DialWire(t, addr).Do(t, strings.Repeat("x ", 100)); !strings.Contains(got, "Protocol error") {
		t.Errorf("an oversized command: %s", got)
	}
}

func TestPortFollowsBindAndTLS(t *testing.T) {
	t.Parallel()
	dir, tlsPort := t.TempDir(), freePort(t)
	roots, cert := peer.Authority(t, dir)
	data, addr := startStandalone(t, "--tls-port", tlsPort, "--tls-cert-file", dir+"/cert.pem", "--tls-key-file", dir+"/key.pem",
		"--tls-ca-cert-file", dir+"/cert.pem")
	admin := harness.DialWire(t, data)
	admin.Run(t, "CONFIG SET bind 127.0.0.2")
	if accepts(addr) {
		t.Error("the port still listens on the previous address")
	}
	addr = "127.0.0.2:" + port.Of(addr)
	const ask = "SENTINEL GET-MASTER-ADDR-BY-NAME mymaster"
	harness.Expect(t, harness.DialWire(t, addr), ask, addrReply("127.0.0.2:"+port.Of(data)))

	secure := func(certs ...tls.Certificate) *harness.Wire {
		c := tls.Client(harness.DialWire(t, addr).Conn, &tls.Config{RootCAs: roots, ServerName: "localhost", Certificates: certs})
		return &harness.Wire{Conn: c, In: protocol.NewDecoder(c)}
	}
	harness.Expect(t, secure(cert), ask, addrReply("127.0.0.2:"+tlsPort))

	admin.Run(t, "CONFIG SET port 0")
	harness.Expect(t, secure(cert), ask, addrReply("127.0.0.2:"+tlsPort))
	for name, w := range map[string]*harness.Wire{"without a certificate": secure(), "without TLS": harness.DialWire(t, addr)} {
		w.Send("PING")
		if r, err := w.In.Read(); err == nil && r.Kind != protocol.ErrorKind {
			t.Errorf("a client %s got %s", name, protocol.Format(r))
		}
	}
}

func TestSentinelPortRefusesHTTPRequests(t *testing.T) {
	t.Parallel()
	_, addr := startStandalone(t)
	c, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	c.SetDeadline(time.Now().Add(30 * time.Second))
	fmt.Fprint(c, "POST / HTTP/1.1\r\nHost: localhost\r\n\r\nPING\r\nQUIT\r\n")
	if got, err := io.ReadAll(c); len(got) > 0 || os.IsTimeout(err) {
		t.Errorf("got %q, %v; want the connection closed without a reply", got, err)
	}
}

func TestSentinelPortAcceptsACLUsers(t *testing.T) {
	t.Parallel()
	const wrong = "(error) WRONGPASS..."
	data, addr := startStandalone(t, "--auth-fallback-user", "app")
	admin := harness.DialWire(t, data)
	admin.Run(t, "ACL SETUSER app on >pw")
	admin.Run(t, "ACL SETUSER guest on nopass")

	// Without sentinel-password, a login is optional.
	harness.Expect(t, harness.DialWire(t, addr), "PING", "PONG", "AUTH app pw", "OK", "AUTH app x", wrong)

	// Users without a password, including the default user, do not open the port.
	admin.Run(t, "CONFIG SET sentinel-password watch")
	harness.Expect(t, harness.DialWire(t, addr), "AUTH x", wrong, "AUTH guest x", wrong, "AUTH app watch", wrong, "PING", "(error) NOAUTH...")

	admin.Run(t, "AUTH default x")
	admin.Run(t, "ACL SETUSER default off")
	for _, login := range []string{"AUTH watch", "AUTH pw", "AUTH app pw", "HELLO 2 AUTH default pw"} {
		s := harness.DialWire(t, addr)
		s.Run(t, login)
		harness.Expect(t, s, "PING", "PONG")
	}

	admin.Run(t, "ACL SETUSER app resetpass >new")
	harness.Expect(t, harness.DialWire(t, addr), "AUTH pw", wrong, "AUTH app pw", wrong, "AUTH new", "OK")
}
