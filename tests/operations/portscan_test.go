package operations

import (
	"bytes"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// outside is where strangers come from.
const outside = "192.0.2.9"

func dialFromOutside(network, addr string) (net.Conn, error) {
	d := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(outside)}, Timeout: 10 * time.Second}
	if network == "udp" {
		d.LocalAddr = &net.UDPAddr{IP: net.ParseIP(outside)}
	}
	return d.Dial(network, addr)
}

// openPorts tries all ports of an address.
func openPorts(t *testing.T, network, host string) (open []int) {
	t.Helper()
	var mu sync.Mutex
	var workers sync.WaitGroup
	for w := range 8 {
		workers.Go(func() {
			for port := 1 + w; port < 1<<16; port += 8 {
				c, err := dialFromOutside(network, net.JoinHostPort(host, fmt.Sprint(port)))
				for i := 0; err == nil && network == "udp" && i < 2; i++ { // the second write hears of the first
					_, err = c.Write([]byte("x"))
				}
				if c != nil {
					c.Close()
				}
				switch {
				case err == nil:
					mu.Lock()
					open = append(open, port)
					mu.Unlock()
				case !errors.Is(err, syscall.ECONNREFUSED):
					t.Errorf("%s port %d: %v", network, port, err)
				}
			}
		})
	}
	workers.Wait()
	slices.Sort(open)
	return open
}

// hail is what somebody says first who joins in the clear.
func hail() []byte {
	text := func(b []byte, s string) []byte { return append(append(b, byte(len(s))), s...) }
	b := text([]byte{1, 1, 5}, "cached")
	b = text(text(b, ""), "stranger")
	b = text(binary.LittleEndian.AppendUint64(b, 1), "")
	b = append(b, make([]byte, 16)...)
	return append(binary.LittleEndian.AppendUint16([]byte("cbus"), uint16(len(b))), b...)
}

// ping is a packet of gossip that a node answers which takes them.
func ping() []byte {
	b := binary.LittleEndian.AppendUint32([]byte{'c', 'B', 1}, uint32(xxhash.Sum64String("cached")))
	return append(append(b, make([]byte, 8)...), "\xf4\x06cached\x00\x81\xa5SeqNo\x01"...)
}

// exchange sends something and returns what comes until the connection ends, or nothing more does.
func exchange(c net.Conn, words []byte) string {
	c.Write(words) //nolint:errcheck // what comes is looked at
	var got bytes.Buffer
	buf := make([]byte, 64<<10)
	for got.Len() < 1<<20 {
		c.SetReadDeadline(time.Now().Add(300 * time.Millisecond)) //nolint:errcheck // the read fails then
		n, err := c.Read(buf)
		got.Write(buf[:n])
		if err != nil {
			break
		}
	}
	return got.String()
}

// refusals are all answers that a stranger may get.
var refusals = regexp.MustCompile(`(?s)^(` + strings.Join([]string{
	`(-(NOAUTH|WRONGPASS|ERR) [^\r\n]*\r\n)*`,                                          // RESP
	`HTTP/1\.[01] (400|401|404|405) .*`,                                                // the http port
	`HTTP/1\.1 200 OK\r\n.*\r\n\r\n(ok|ready)?\n?`,                                     // its /livez and /readyz
	`cbus..[^\x00]secret: all nodes of a cluster need the same cluster-secret\x00{11}`, // the bus, which names nothing
	`\x15\x03.*`, // an alert of TLS
}, "|") + `)$`)

// TestPortScanFindsRefusalsOnly looks at a node bound to all addresses from outside.
func TestPortScanFindsRefusalsOnly(t *testing.T) {
	suite.Root(t)
	if suite.RunsOnNetwork(t, far, outside) {
		return
	}
	certificates := t.TempDir()
	peer.Authority(t, certificates)
	password := "planted-password"
	const base, tlsPort = 7000, 7001 // the network is private
	b := testcluster.Prepare(t, testcluster.Options{Nodes: 1, Password: password}).Node(0)
	b.SetEndpoint(testcluster.DerivedEndpoint(far, base))
	noError(t, b.Start("--bind", "0.0.0.0", "--requirepass", password, "--http-auth", "yes", "--tls-port", fmt.Sprint(tlsPort),
		"--tls-cert-file", certificates+"/cert.pem", "--tls-key-file", certificates+"/key.pem", "--tls-ca-cert-file", certificates+"/cert.pem"))
	noError(t, b.AwaitReady(time.Minute))
	if _, err := b.Client(t).Do("SET", "planted-key", "planted-value"); err != nil {
		t.Fatal(err)
	}

	want := []int{base, base + 1000, base + 2000, base + 2742, base + 10000, tlsPort}
	slices.Sort(want)
	ports := openPorts(t, "tcp", far)
	if !slices.Equal(ports, want) {
		t.Errorf("TCP ports %v are open, want %v", ports, want)
	}
	if udp := openPorts(t, "udp", far); !slices.Equal(udp, []int{base + 10000}) {
		t.Errorf("UDP ports %v are open, want that of the bus", udp)
	}

	said := map[string][]byte{
		"gossip": ping(), "the bus's greeting": hail(), "nothing": nil,
		"garbage": bytes.Repeat([]byte{0xff, 0, 0x16, '\n'}, 1000),
	}
	for _, command := range []string{"PING", "GET planted-key", "INFO", "HELLO 3", "CONFIG GET *", "CLUSTER NODES", "NODE LIST", "ACL LIST", "AUTH default wrong", "KEYS *", "EVAL return(1) 0", "SUBSCRIBE x"} {
		words := strings.Fields(command)
		array := fmt.Sprintf("*%d\r\n", len(words))
		for _, w := range words {
			array += fmt.Sprintf("$%d\r\n%s\r\n", len(w), w)
		}
		said[command], said[command+", inline"] = []byte(array), []byte(command+"\r\n")
	}
	for _, path := range []string{"/", "/metrics", "/livez", "/readyz", "/api/v1/status", "/api/v1/nodes", "/api/v1/overview", "/debug/pprof/", "/debug/pprof/heap"} {
		said["HTTP "+path] = []byte("GET " + path + " HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n")
	}
	var asking sync.WaitGroup
	for _, port := range ports {
		addr := net.JoinHostPort(far, fmt.Sprint(port))
		for what, words := range said { // order: they say it at the same time
			asking.Go(func() {
				c, err := dialFromOutside("tcp", addr)
				if err != nil {
					t.Error(err)
					return
				}
				defer c.Close()
				got := exchange(c, words)
				if !refusals.MatchString(got) || strings.Contains(got, "planted") {
					t.Errorf("port %d answers %s with %.300q", port, what, got)
				}
				c, err = dialFromOutside("tcp", addr)
				if err != nil {
					t.Error(err)
					return
				}
				defer c.Close()
				secure := tls.Client(c, &tls.Config{InsecureSkipVerify: true})
				c.SetDeadline(time.Now().Add(10 * time.Second)) //nolint:errcheck // the handshake fails then
				if secure.Handshake() != nil {
					return
				}
				if got := exchange(secure, words); !refusals.MatchString(got) || strings.Contains(got, "planted") {
					t.Errorf("port %d answers %s over TLS with %.300q", port, what, got)
				}
			})
		}
	}
	asking.Wait()

	answers := func(addr string) bool {
		c, err := dialFromOutside("udp", addr)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		return exchange(c, ping()) != ""
	}
	if answers(b.BusAddr()) {
		t.Error("gossip is answered")
	}
	o := testcluster.Prepare(t, testcluster.Options{Nodes: 1, Host: far}).Node(0)
	noError(t, o.Start("--protected-mode", "no"))
	noError(t, o.AwaitReady(time.Minute))
	for end := time.Now().Add(time.Minute); !answers(o.BusAddr()); {
		if time.Now().After(end) {
			t.Fatal("an open node does not answer either: what was tested?")
		}
	}
	if c, err := dialFromOutside("tcp", o.Addr()); err != nil {
		t.Error(err)
	} else if got := exchange(c, []byte("PING\r\n")); refusals.MatchString(got) {
		t.Errorf("an open node answers %q", got)
	}
}
