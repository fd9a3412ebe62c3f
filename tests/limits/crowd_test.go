package limits

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/port"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

const (
	crowdHotKeys = 100
	crowdPause   = 300 * time.Millisecond // see source.late
	crowdTimeout = 5 * time.Minute

	abortedReplies = "+OK\r\n+OK\r\n+QUEUED\r\n*-1\r\n" // to WATCH, MULTI, one command and EXEC
	maxAborts      = 5
)

var errAborted = errors.New("EXEC was aborted")

// briefInCluster selects the sources that a brief run repeats in a cluster, where bursts take longer.
var briefInCluster = regexp.MustCompile(`reply-(strings|field|list|script|pipeline)|unexpected-(mixed|rotate)|message-(large|remote)|combined|` +
	`keyspace|prefix|^monitor$|feed|woken-(readers|groups|leases)|upload-string`)

// nightlyOnly selects the sources that a brief run leaves out.
var nightlyOnly = regexp.MustCompile(`unexpected-(watch|script|exec-script|getset|batched|move|pop|blocking-pop|pending)|reply-old-value`)

// withFailover selects the sources that a nightly run repeats during a failover.
var withFailover = regexp.MustCompile(`unexpected-(mixed|rotate|pending)`)

// TestCrowdsDisplaceAtMostAnEighth multiplies each source of temporary memory by many clients of one full node.
// tests/METHODS.md describes the variables that scale it.
func TestCrowdsDisplaceAtMostAnEighth(t *testing.T) {
	suite.Long(t)
	if runtime.GOOS != "linux" {
		t.Skip("reads RSS from /proc")
	}
	maxMemory, clients := envInt(t, "CROWD_MAXMEMORY_MB", 128)<<20, envInt(t, "CROWD_CLIENTS", 200)
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint("nodes=", nodes), func(t *testing.T) {
			random := rand.New(rand.NewPCG(uint64(envInt(t, "CROWD_SEED", 1)), uint64(nodes)))
			size := envInt(t, "CROWD_KB", 200) * (900 + random.IntN(200))
			c, sources := startCrowd(t, nodes, maxMemory), crowdSources(size, clients, maxMemory, nodes > 1)
			stalling := slices.DeleteFunc(slices.Clone(sources), func(s source) bool { return !s.stalls })
			chosen := stalling[suite.Seed(t)%uint64(len(stalling))].name
			for _, i := range random.Perm(len(sources)) {
				s, encrypted := sources[i], random.IntN(suite.Nightly(6, 3)) == 0
				long := nodes > 1 && (s.stalls || !briefInCluster.MatchString(s.name)) || s.stalls && s.name != chosen
				if suite.Nightly(0, 1) == 0 && (long || nightlyOnly.MatchString(s.name)) {
					continue
				}
				encrypted = s.tls || encrypted && s.times == 0 // the state of many TLS connections displaces keys by itself
				t.Run(s.name, func(t *testing.T) {
					c.t = t
					c.check(s, max(clients*max(s.times, 1)/max(s.fewer, 1), 1), encrypted)
				})
			}
			for _, p := range []struct{ add, pop string }{{"RPUSH", "LPOP"}, {"SADD", "SPOP"}}[:suite.Nightly(0, 2)] {
				t.Run("large-"+p.pop, func(t *testing.T) {
					c.t = t
					c.checkLargePop(p.add, p.pop)
				})
			}
			for _, s := range sources {
				if s.outage = true; nodes > 1 && suite.Nightly(0, 1) == 1 && withFailover.MatchString(s.name) {
					t.Run(s.name+"-failover", func(t *testing.T) {
						c.t = t
						c.check(s, clients, false)
					})
				}
			}
		})
	}
}

func envInt(t *testing.T, name string, fallback int) int {
	n, err := strconv.Atoi(cmp.Or(os.Getenv(name), strconv.Itoa(fallback)))
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	return n
}

// crowd is a full deployment whose nodes also accept TLS.
type crowd struct {
	deployment
	cluster   *testcluster.Cluster
	maxMemory int
	kept      int64 // bytes that the current source has stored
	tlsAddrs  []string
	tls       *tls.Config
}

func startCrowd(t *testing.T, nodes, maxMemory int) *crowd {
	dir := t.TempDir()
	roots, _ := peer.Authority(t, dir)
	c := &crowd{maxMemory: maxMemory, tls: &tls.Config{RootCAs: roots, ServerName: "localhost", CurvePreferences: []tls.CurveID{tls.X25519}}}
	o := testcluster.Options{Nodes: nodes, Mode: testcluster.Standalone, Args: []string{
		"--maxmemory", fmt.Sprint(maxMemory), "--tls-auth-clients", "no",
		"--tls-cert-file", filepath.Join(dir, "cert.pem"), "--tls-key-file", filepath.Join(dir, "key.pem"),
	}}
	if nodes > 1 {
		o.Mode, o.SpreadLeaders = testcluster.Bootstrap, true
		partitions := os.Getenv("CROWD_PARTITIONS")
		if partitions == "" {
			partitions = suite.Partitions(t, "16", "auto")
		}
		o.Args = append(o.Args, "--partitions", partitions, "--replicas", fmt.Sprint(envInt(t, "CROWD_REPLICAS", 3)))
	}
	o.Setup = func(n *testcluster.Node) error {
		c.tlsAddrs = append(c.tlsAddrs, port.Addr(t))
		n.Args = append(n.Args, "--tls-port", port.Of(c.tlsAddrs[n.Index]))
		return nil
	}
	c.cluster = testcluster.Run(t, o)
	for _, n := range c.cluster.Nodes() {
		c.nodes = append(c.nodes, n.Process())
	}
	c.fullCache = &fullCache{t: t, client: harness.Dial(t, c.nodes[0])}
	c.expect("OK", "PREFIX", "SET", keptPrefix, "POLICY", "noeviction")
	harness.MustLoad(t, c.nodes[0], peer.Loader{Key: peer.Keys20, Value: peer.Fixed(fillerBytes), Depth: 16}, 0, maxMemory/fillerBytes*4/5)
	return c
}

// entry returns the node that the clients connect to. Feeds need the leader of their partition. Other sources
// avoid the leader of crowdKey, so that their data also crosses the bus.
func (c *crowd) entry(s source) int {
	if len(c.nodes) == 1 {
		return 0
	}
	slot, offset := protocol.Slot([]byte(crowdKey)), 1
	if strings.HasPrefix(s.name, "feed") {
		slot, offset = 0, 0
	}
	partitions := harness.Must(c.t, c.client, "FEED", "PARTITIONS").([]any)
	leader := partitions[int(slot)*len(partitions)/protocol.Slots].([]any)
	for i, p := range c.nodes {
		if port.Of(p.Addr) == fmt.Sprint(leader[3]) {
			return (i + offset) % len(c.nodes)
		}
	}
	return 0 // an election is in progress
}

// check runs one burst, and checks the remaining keys, the hot keys and the peak RSS.
func (c *crowd) check(s source, clients int, encrypted bool) {
	t, entry := c.t, c.entry(s)
	defer c.deleteMatching(keptPrefix + "*")
	defer c.expect("OK", "CONFIG", "SET", "notify-keyspace-events", "")
	control := harness.DialWire(t, c.nodes[entry].Addr)
	if s.remote {
		control = harness.DialWire(t, c.nodes[(entry+1)%len(c.nodes)].Addr)
	}
	if replies := mustRun(t, control, s.prepare); len(replies) > 0 && s.prepare[0][0] == "LEASE" {
		token := replies[0].Elems[2]
		s.trigger[0][2] = cmp.Or(string(token.Str), fmt.Sprint(token.Int))
	}
	c.kept = 0
	for _, word := range slices.Concat(s.prepare...) {
		c.kept += int64(len(word))
	}
	mustRun(t, control, numbered(crowdHotKeys, "SET", "hot:#", strings.Repeat("h", 1000), "NX"))
	for range 3 {
		mustRun(t, control, numbered(crowdHotKeys, "GET", "hot:#"))
	}
	c.refill()
	before := c.size()
	c.resetPeakRSS()
	began := time.Now()
	parts := append([]source{s}, s.with...)
	conns := make([][]net.Conn, len(parts))
	for i, part := range parts {
		conns[i] = c.connect(part, entry, cmp.Or(part.clients, clients/len(parts)), encrypted)
	}
	if s.stalls && s.late > 0 { // so many connections displace keys while they are idle, which is not temporary memory
		c.refill()
		before = c.size()
	}
	c.burst(parts, control, conns)
	took := time.Since(began)
	c.deleteMatching(keptPrefix + "*")
	lost := 1 - float64(c.sizeAfter(120*time.Millisecond)-crowdHotKeys)/float64(before-crowdHotKeys)
	t.Logf("%d clients, TLS %t, %.1f s: %.1f %% of the keys lost", len(slices.Concat(conns...)), encrypted, took.Seconds(), 100*lost)
	if lost > 1.0/8 {
		t.Error("more than an eighth of the keys was evicted")
	}
	c.checkPeakRSS()
	c.expect(fmt.Sprint(crowdHotKeys), variadic("EXISTS", crowdHotKeys, "hot:#")[0]...)
}

func (c *crowd) resetPeakRSS() {
	for _, p := range c.nodes {
		if err := p.ResetPeakRSS(); err != nil {
			c.t.Fatal(err)
		}
	}
}

func (c *crowd) checkPeakRSS() {
	var peaks []float64
	for _, p := range c.nodes {
		peak, err := p.PeakRSS()
		if err != nil {
			c.t.Fatal(err)
		}
		peaks = append(peaks, mib(peak))
	}
	c.t.Logf("peak RSS %.0f MiB", peaks)
	if limit := mib(int64(c.maxMemory + overhead + cellSlackMiB<<20)); slices.Max(peaks) > limit {
		c.t.Errorf("RSS exceeded %.0f MiB", limit)
	}
}

// refill writes until keys are evicted, and have taken back the memory of the previous burst.
func (c *crowd) refill() {
	const batch = 16
	loader := peer.Loader{Key: func(i int) string { return fmt.Sprint("filler:", i) }, Value: peer.Fixed(fillerBytes)}
	for deadline := time.Now().Add(crowdTimeout); time.Now().Before(deadline); {
		before := c.size()
		harness.MustLoad(c.t, c.nodes[0], loader, c.written, c.written+batch)
		if c.written += batch; c.size() < before+batch && before*fillerBytes+c.kept > int64(c.maxMemory*3/4) {
			return
		}
	}
	c.t.Fatal("the cache does not fill up")
}

// connect opens the clients. A "#" in their first commands becomes the client's number.
func (c *crowd) connect(s source, entry, clients int, encrypted bool) (conns []net.Conn) {
	for i := range clients {
		var w *harness.Wire
		if encrypted {
			conn := tls.Client(harness.DialWire(c.t, c.tlsAddrs[entry]).Conn, c.tls)
			w = &harness.Wire{Conn: conn, In: protocol.NewDecoder(conn)}
		} else {
			w = harness.DialWire(c.t, c.nodes[entry].Addr)
		}
		w.Do(c.t, "PING")
		for _, words := range s.join {
			mustRun(c.t, w, call(strings.Fields(strings.ReplaceAll(strings.Join(words, " "), "#", fmt.Sprint(i)))...))
		}
		if s.warm != nil {
			mustRun(c.t, w, s.warm)
		}
		if s.synced {
			c.readSnapshot(w, entry)
		}
		if s.block != nil {
			w.Send(numbered(i+1, s.block...)[i]...)
		}
		conns = append(conns, w.Conn)
	}
	return conns
}

// readSnapshot discards the input of a replica until it is online.
func (c *crowd) readSnapshot(w *harness.Wire, entry int) {
	control, deadline := harness.DialWire(c.t, c.nodes[entry].Addr), time.Now().Add(crowdTimeout)
	for !strings.Contains(string(control.Call(c.t, "INFO", "replication").Str), "state=online") {
		if err := w.Conn.SetReadDeadline(time.Now().Add(50 * time.Millisecond)); err != nil || time.Now().After(deadline) {
			c.t.Fatalf("the replica does not come online: %v", err)
		}
		_, _ = io.Copy(io.Discard, w.Conn) // until the deadline
	}
}

// burst runs each part on its connections, and the trigger of the first part.
func (c *crowd) burst(parts []source, control *harness.Wire, conns [][]net.Conn) {
	s := parts[0]
	blocked, deadline := fmt.Sprintf("blocked_clients:%d\r", len(conns[0])), time.Now().Add(crowdTimeout)
	for s.block != nil && !strings.Contains(string(control.Call(c.t, "INFO", "clients").Str), blocked) {
		if time.Sleep(time.Millisecond); time.Now().After(deadline) {
			c.t.Fatal("the clients do not block")
		}
	}
	var paused *testcluster.Node
	if s.outage {
		paused = c.pauseLeader()
	}
	results := make(chan error, len(slices.Concat(conns...)))
	for i, part := range parts {
		var out protocol.Writer
		for _, words := range part.request {
			out.Command(words...)
		}
		request := out.Drain()
		for _, conn := range conns[i] {
			go func() { results <- exchange(conn, request, part.late, part.want) }()
		}
	}
	if s.outage {
		_, err := c.cluster.Leaders()
		if err = errors.Join(err, paused.Resume()); err != nil {
			c.t.Fatal(err)
		}
	}
	if s.want > 0 {
		mustRun(c.t, control, s.trigger)
	} else {
		for _, words := range s.trigger { // a flood is too large for one pipeline
			mustRun(c.t, control, call(words...))
		}
	}
	var failures []error
	for range cap(results) {
		if err := <-results; err != nil {
			failures = append(failures, err)
		}
	}
	if len(failures) > 0 {
		c.t.Errorf("%d clients failed, the first with: %v", len(failures), failures[0])
	}
}

func (c *crowd) pauseLeader() *testcluster.Node {
	leader, err := c.cluster.Leader(crowdKey)
	if err == nil {
		err = leader.Pause()
	}
	if err != nil {
		c.t.Fatal(err)
	}
	return leader
}

// exchange sends a request, and reads until want payload bytes have arrived.
// A failover aborts a transaction with WATCH, which is then sent again, as an application would do.
func exchange(conn net.Conn, request []byte, late, want int) (err error) {
	for range maxAborts {
		if err = exchangeOnce(conn, request, late, want); !errors.Is(err, errAborted) {
			break
		}
	}
	return err
}

func exchangeOnce(conn net.Conn, request []byte, late, want int) error {
	if late > 0 {
		if _, err := conn.Write(request[:len(request)-late]); err != nil {
			return err
		}
		request = request[len(request)-late:]
		time.Sleep(crowdPause)
	}
	if _, err := conn.Write(request); err != nil {
		return err
	}
	buf, head := make([]byte, 32<<10), ""
	for want > 0 {
		n, err := conn.Read(buf)
		if err != nil {
			return fmt.Errorf("%d bytes are missing: %w", want, err)
		}
		if head += string(buf[:min(n, len(abortedReplies)-len(head))]); head == abortedReplies {
			return errAborted
		}
		for rest, found := buf[:n], true; found; {
			if _, rest, found = bytes.Cut(rest, []byte("-")); len(rest) > 0 && 'A' <= rest[0] && rest[0] <= 'Z' {
				return fmt.Errorf("error reply %.200q", rest)
			}
		}
		if bytes.Contains(buf[:n], []byte("invalidate\r\n_")) { // a leader change invalidates everything instead
			return nil
		}
		want -= bytes.Count(buf[:n], []byte{payloadByte})
	}
	return nil
}

func mustRun(t *testing.T, w *harness.Wire, calls [][]string) []protocol.Reply {
	t.Helper()
	replies := w.Pipeline(t, calls)
	for i, r := range replies {
		if r.Kind == '-' {
			t.Fatalf("%s: %s", calls[i][0], protocol.Format(r))
		}
	}
	return replies
}
