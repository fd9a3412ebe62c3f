package main

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/port"
)

const (
	tlsChapter    = "tls"
	tlsKeys       = 10_000
	tlsFewConns   = 60
	tlsLargeValue = 20_000
	// tlsRequestsPerConn is the length of a run with all connections. A run with few has the same total.
	tlsRequestsPerConn = 3
)

// tlsClients measures a standalone node whose clients use TLS.
func (b *bench) tlsClients() error {
	if !b.timed.selects("TLS") {
		return nil
	}
	dir, err := os.MkdirTemp("", "bench-tls")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	roots, _, err := peer.WriteAuthority(dir)
	if err != nil {
		return err
	}
	config := &tls.Config{RootCAs: roots, ServerName: "localhost", CurvePreferences: []tls.CurveID{tls.X25519}, DynamicRecordSizingDisabled: true}
	many := max(b.timed.tlsConns, 2*tlsFewConns)
	specs := []peer.Spec{b.ours(ourPolicy)}
	for _, r := range b.rivals {
		specs = append(specs, r.spec("--maxmemory-policy", redisPolicy))
	}
	var servers []*tlsServer
	for _, spec := range specs {
		s, err := startTLSServer(spec, dir, config, many)
		if err != nil {
			return err
		}
		defer s.stop()
		servers = append(servers, s)
	}
	// Memory comes first, because connections would reuse the memory that a load has freed.
	if err := b.tlsMemory(servers, many); err != nil {
		return err
	}
	return errors.Join(b.tlsCPU(servers, tlsFewConns, many), b.tlsCPU(servers, many, many))
}

// tlsMemory adds the rows for the memory of idle connections, and closes those connections.
func (b *bench) tlsMemory(servers []*tlsServer, conns int) error {
	var sides [2][]*contender
	for _, s := range servers {
		kb, err := s.idleKB(conns)
		if err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
		for i := range sides {
			sides[i] = append(sides[i], &contender{name: s.name, got: [len(units)][]float64{cpuMetric: {kb[i]}}})
		}
	}
	for i, what := range []string{"Idle TLS connection", "Idle TLS connection after a 20 KB SET and GET"} {
		lowest := bestRow(tlsChapter, what, cpuMetric, sides[i])
		r := row{Chapter: tlsChapter, What: what, Unit: "KB each", Ours: lowest.Ours, Peer: lowest.Peer, Best: lowest.Best}
		b.report.add(r)
	}
	return nil
}

// tlsCPU adds the rows for GET and SET with a number of connections.
func (b *bench) tlsCPU(servers []*tlsServer, conns, many int) error {
	commands := []string{"GET", "SET"}
	sides := map[string][]*contender{}
	for _, s := range servers {
		for _, command := range commands {
			sides[command] = append(sides[command], &contender{name: s.name})
		}
	}
	for turn := range b.pairs * len(servers) {
		i := (turn + turn/len(servers)) % len(servers)
		for _, command := range commands {
			o, err := servers[i].run(command, conns, many*tlsRequestsPerConn/conns)
			if err != nil {
				return fmt.Errorf("%s, %d connections: %w", servers[i].name, conns, err)
			}
			sides[command][i].record(o)
		}
	}
	for _, command := range commands {
		what := fmt.Sprintf("%s, 100 B, %s TLS connections", command, grouped(strconv.Itoa(conns)))
		b.report.add(bestRow(tlsChapter, what, rateMetric, sides[command]))
		b.report.add(bestRow(tlsChapter, what, cpuMetric, sides[command]))
	}
	return nil
}

// tlsServer is a server and the benchmark's TLS connections to it.
type tlsServer struct {
	target
	name, addr string
	config     *tls.Config
	conns      []net.Conn
}

func startTLSServer(spec peer.Spec, dir string, config *tls.Config, conns int) (*tlsServer, error) {
	p, err := port.Free()
	if err != nil {
		return nil, err
	}
	spec.Args = append(spec.Args, "--maxmemory", "4gb", "--maxclients", strconv.Itoa(conns+1000), "--tls-port", strconv.Itoa(p), "--tls-auth-clients", "no",
		"--tls-cert-file", filepath.Join(dir, "cert.pem"), "--tls-key-file", filepath.Join(dir, "key.pem"))
	t, err := startStandalone(spec)
	if err != nil {
		return nil, err
	}
	s := &tlsServer{target: t, name: spec.Name, addr: net.JoinHostPort("127.0.0.1", strconv.Itoa(p)), config: config}
	err = s.connect(1)
	for i := 0; i < 100 && errors.Is(err, syscall.ECONNREFUSED); i++ { // the plain port may open first
		time.Sleep(50 * time.Millisecond)
		err = s.connect(1)
	}
	for i := 0; i < tlsKeys && err == nil; i++ {
		err = checkedRequest(s.conns[0], "SET", i, hundredBytes)
	}
	if err != nil {
		s.stop()
		return nil, fmt.Errorf("%s: %w", s.name, err)
	}
	return s, nil
}

func (s *tlsServer) stop() {
	s.disconnect()
	s.close()
}

func (s *tlsServer) disconnect() {
	for _, c := range s.conns {
		raw := c.(*tls.Conn).NetConn().(*net.TCPConn)
		_ = raw.SetLinger(0) // sockets in TIME_WAIT would use up the ephemeral ports
		raw.Close()
	}
	s.conns = nil
}

// connect opens connections until there are n, and sends one small request on each new one.
func (s *tlsServer) connect(n int) error {
	var opened [4][]net.Conn
	var errs [len(opened)]error
	var wg sync.WaitGroup
	for w := range opened {
		wg.Go(func() {
			for i := len(s.conns) + w; i < n && errs[w] == nil; i += len(opened) {
				var c net.Conn
				if c, errs[w] = s.dial(); errs[w] == nil {
					opened[w] = append(opened[w], c)
				}
			}
		})
	}
	wg.Wait()
	s.conns = append(s.conns, slices.Concat(opened[:]...)...)
	return cmp.Or(errs[:]...)
}

// dial returns a connection that has served a request. Redis 8.8 never reads from about one in 5,000 new TLS
// connections on loopback, so a silent connection is replaced.
func (s *tlsServer) dial() (c net.Conn, err error) {
	for range 3 {
		if c, err = tls.DialWithDialer(&net.Dialer{Timeout: time.Minute}, "tcp", s.addr, s.config); err != nil {
			return nil, err
		}
		sock := c
		silent := time.AfterFunc(time.Second, func() { _ = sock.Close() })
		if err = checkedRequest(c, "SET", 0, hundredBytes); silent.Stop() {
			return c, err
		}
		say("%s did not reply on a new connection", s.name)
	}
	return nil, cmp.Or(err, os.ErrDeadlineExceeded)
}

// idleKB returns the growth of RSS per connection, before and after a large request and reply.
func (s *tlsServer) idleKB(conns int) (kb [2]float64, err error) {
	defer s.disconnect()
	before, err := settledRSS(s.nodes[0])
	if err != nil {
		return kb, err
	}
	growth := func() (float64, error) {
		time.Sleep(3 * time.Second) // Redis shrinks the buffers of idle clients in its cron
		after, err := s.nodes[0].RSS()
		return float64(after-before) / 1000 / float64(conns), err
	}
	if err := s.connect(conns); err != nil {
		return kb, err
	}
	if kb[0], err = growth(); err != nil {
		return kb, err
	}
	large := strings.Repeat("x", tlsLargeValue)
	for i, c := range s.conns {
		if err := errors.Join(checkedRequest(c, "SET", tlsKeys, large), checkedRequest(c, "GET", tlsKeys, large)); err != nil {
			return kb, fmt.Errorf("large request on connection %d: %w", i, err)
		}
	}
	kb[1], err = growth()
	return kb, err
}

// run sends each requests on every connection. It does not use package loadgen, whose read buffers
// would take 640 MB for 10,000 TLS connections.
func (s *tlsServer) run(command string, conns, each int) (outcome, error) {
	if err := s.connect(conns); err != nil {
		return outcome{}, err
	}
	return s.measure(conns*each, func() (outcome, error) {
		start, errs := time.Now(), make([]error, conns)
		var wg sync.WaitGroup
		for i, c := range s.conns[:conns] {
			wg.Go(func() {
				for n := 0; n < each && errs[i] == nil; n++ {
					errs[i] = checkedRequest(c, command, rand.IntN(tlsKeys), hundredBytes)
				}
			})
		}
		wg.Wait()
		return outcome{rps: float64(conns*each) / time.Since(start).Seconds()}, cmp.Or(errs...)
	})
}

// checkedRequest sends a SET of value, or a GET that must return value.
func checkedRequest(c net.Conn, command string, key int, value string) error {
	args, want := []string{command, "key:" + strconv.Itoa(key), value}, "+OK\r\n"
	if command == "GET" {
		args, want = args[:2], "$"+strconv.Itoa(len(value))+"\r\n"+value+"\r\n"
	}
	if err := c.SetDeadline(time.Now().Add(time.Minute)); err != nil {
		return err
	}
	if _, err := c.Write(appendCommand(nil, args)); err != nil {
		return err
	}
	got := make([]byte, len(want))
	if n, err := io.ReadFull(c, got); string(got) != want {
		return errors.Join(fmt.Errorf("%s returned %.60q", command, got[:n]), err)
	}
	return nil
}
