package client

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/rueidis"
)

// Client is a connection pool to a server or a cluster, with all that Caches
// made from it share: near cache, waiting lists, background loads. It is safe
// for use by many goroutines. Close gives everything back.
type Client struct {
	opts   options
	target target
	link   atomic.Pointer[link] // nil until a lazy client has reached a server
	budget *budget
	chain  chain
	stats  counters
	near   *near // nil without WithNearCache
	wakes  *listener
	health health
	recent recent

	handshakes handshakes   // of the connections that belong to no connGroup
	pending    atomic.Int32 // calls that wait for an answer
	waiters    waiters
	address    atomic.Uint32 // selects the address of the URL that is in use

	closed  atomic.Bool
	life    context.Context // ends with Close
	end     context.CancelFunc
	mu      sync.Mutex // guards that no worker starts once Close waits for them
	workers sync.WaitGroup
}

// Dial makes a Client for a URL in one of these forms:
//
//	redis[s]://[user:password@]host[:port][,host[:port]...][/db][?option=value&...]
//	unix://[user:password@]/path/to/socket[?option=value&...]
//
// The URL's options are those of go-redis, such as db and dial_timeout; opts override them.
//
// Dial returns once a server has answered, or with an error when ctx ends. IsDown is true
// for the error if no server was available. See WithLazyDial for programs that must start
// without their cache.
func Dial(ctx context.Context, url string, opts ...Option) (*Client, error) {
	t, err := parseURL(url)
	if err != nil {
		return nil, err
	}
	c := &Client{opts: defaults(), target: t}
	c.opts.db = t.db
	for _, set := range slices.Concat(t.options, opts) {
		if set != nil {
			set(&c.opts)
		}
	}
	if t.tls && c.opts.tls == nil {
		c.opts.tls = t.tlsConfig()
	}
	c.opts.tls = t.addRoots(c.opts.tls)
	if t.unix && c.opts.routing == Auto {
		c.opts.routing = Single
	}
	c.budget = newBudget(c.opts.retry)
	c.chain = newChain(c.opts.hooks)
	c.life, c.end = context.WithCancel(context.WithoutCancel(ctx))
	c.wakes = newListener(c)
	if c.opts.nearBytes > 0 {
		c.near = newNear(c.opts.nearBytes, c.opts.nearStale, c.opts.now)
	}
	return c, c.open(ctx)
}

// open makes the first connection, or leaves that to the background.
func (c *Client) open(ctx context.Context) error {
	l, err := c.connect(ctx)
	for until := time.Now().Add(patience); err != nil && c.mayPass(err) && time.Now().Before(until) && sleep(ctx, reachEvery); {
		l, err = c.connect(ctx)
	}
	switch {
	case err == nil:
		c.use(l)
		c.work(c.keepTime)
		return nil
	case c.opts.lazy:
		c.work(c.reach)
		return nil
	}
	c.Close()
	op := "dial " + strings.Join(c.target.addrs, ",")
	if outcome := dialOutcome(err); outcome != nil {
		return &Error{op, outcome, err}
	}
	return failuref(nil, err, "%s", op)
}

// patience is how long Dial tries a cluster that has lost a node: its slots name
// the dead one for a second or two.
const patience = 5 * time.Second

// mayPass tells whether an error of Dial may be gone soon: one of several servers
// cannot be reached.
func (c *Client) mayPass(err error) bool {
	var network *net.OpError
	var dial *dialError
	return len(c.target.addrs) > 1 && !c.opts.lazy && (errors.As(err, &network) || errors.As(err, &dial) && dial.stalled)
}

// use has calls go by l from now on.
func (c *Client) use(l *link) {
	if _, ok := l.leases.(native); ok && c.near != nil {
		f, first := &feed{c: c, l: l}, make(chan struct{})
		c.near.deafen()
		if c.work(func() { f.run(first) }) {
			<-first
		}
	}
	c.link.Store(l)
}

// reach tries until a server answers or the client is closed.
func (c *Client) reach() {
	for sleep(c.life, reachEvery) {
		ctx, cancel := context.WithTimeout(c.life, c.opts.dialTimeout+c.opts.timeout)
		l, err := c.connect(ctx)
		cancel()
		if err == nil {
			c.use(l)
			c.keepTime()
			return
		}
		c.opts.logger.Warn("client: not connected to any server yet; retrying", "addresses", c.target.addrs, "err", err)
	}
}

const reachEvery = 250 * time.Millisecond

// connect makes a transport and asks it what the server can do. The transport's
// constructor knows no context: when ctx ends first, what it comes to is closed
// in the background.
func (c *Client) connect(ctx context.Context) (*link, error) {
	type result struct {
		l   *link
		err error
	}
	done := make(chan result, 1)
	if !c.work(func() {
		l, err := c.transport(ctx)
		if ctx.Err() != nil && l != nil {
			l.Close()
			l, err = nil, ctx.Err()
		}
		done <- result{l, err}
	}) {
		return nil, ErrClosed
	}
	select {
	case r := <-done:
		return r.l, r.err
	case <-ctx.Done():
		c.work(func() {
			if r := <-done; r.l != nil {
				r.l.Close()
			}
		})
		return nil, ctx.Err()
	}
}

func (c *Client) transport(ctx context.Context) (*link, error) {
	o := &opening{ctx: ctx}
	defer o.over()
	l, err := c.linkBy(ctx, o, false)
	if err != nil || c.near == nil {
		return l, err
	}
	if _, streams := l.leases.(native); streams {
		return l, nil
	}
	l.Close() // others tell of changes on connections that ask for it
	return c.linkBy(ctx, o, true)
}

// linkBy makes a transport and asks the server what it can do. track: its
// connections are to tell of changes.
func (c *Client) linkBy(ctx context.Context, o *opening, track bool) (*link, error) {
	rc, err := c.dialTransport(o, track)
	if err != nil {
		return nil, err
	}
	t := c.newTransport(rc, &c.handshakes)
	l := &link{Client: t, cluster: t.cluster}
	if l.cluster && !track {
		err = c.startRouter(ctx, l, true)
	}
	if err == nil {
		l.leases, err = c.probe(ctx, l)
	}
	if err != nil {
		l.Close()
		return nil, err
	}
	// With several addresses, or after the failover of a Redis server, a second connection could reach other data.
	if _, cached := l.leases.(native); cached && !t.cluster && len(c.target.addrs) == 1 {
		t.lone = c.newLoneConn(c.life, c.transportOptions(&opening{done: true, handshakes: new(handshakes)}, true, false))
	}
	return l, nil
}

// opening bounds the connections of a transport that is being made by the
// context of who makes it, though the transport does not know it.
type opening struct {
	ctx        context.Context
	handshakes *handshakes // tracks the transport's connections; nil for the client's own tracker

	mu    sync.Mutex
	stops []func() bool
	done  bool
}

// bind breaks conn when the context ends, unless the opening is over before.
func (o *opening) bind(conn net.Conn) net.Conn {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.done {
		o.stops = append(o.stops, context.AfterFunc(o.ctx, func() { conn.Close() }))
	}
	return conn
}

// scope is ctx, ended with the opening's context as well while it lasts.
func (o *opening) scope(ctx context.Context) (context.Context, func()) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.done {
		return ctx, func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(o.ctx, cancel)
	return ctx, func() { stop(); cancel() }
}

func (o *opening) over() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.done = true
	for _, stop := range o.stops {
		stop()
	}
	o.stops = nil
}

func (c *Client) dialTransport(o *opening, track bool) (rueidis.Client, error) {
	if c.opts.routing == Single {
		return single(c.transportOptions(o, true, track))
	}
	rc, err := rueidis.NewClient(c.transportOptions(o, false, track))
	switch {
	case err != nil && c.opts.routing == Auto && strings.Contains(strings.ToUpper(err.Error()), "CLUSTER"):
		return single(c.transportOptions(o, true, track)) // they know of no CLUSTER SLOTS: any of them serves all
	case err == nil && c.opts.routing == Cluster && rc.Mode() != rueidis.ClientModeCluster:
		rc.Close()
		return nil, errors.New("cluster routing is enabled, but the server is not a cluster; remove the WithRouting(Cluster) option")
	case err == nil && c.opts.routing == Auto && rc.Mode() == rueidis.ClientModeCluster:
		if c.behind(o.ctx, rc.Nodes()) {
			rc.Close()
			return single(c.transportOptions(o, true, track))
		}
	}
	return rc, err
}

// behind reports that a cluster's servers cannot be reached where it says they are, only
// at the URL's addresses: through a balancer, or a tunnel. At cached's any-key port those
// serve all. At others' nothing would be lost: all keys of other nodes are out of reach.
func (c *Client) behind(ctx context.Context, nodes map[string]rueidis.Client) bool {
	ctx, cancel := context.WithTimeout(ctx, c.opts.dialTimeout)
	defer cancel()
	for _, seed := range c.target.addrs {
		delete(nodes, seed)
	}
	answers := make(chan error, len(nodes))
	for _, node := range nodes {
		c.work(func() {
			// Not ended by another's answer: who else asks this node waits for the same connection.
			ctx, cancel := context.WithTimeout(c.life, c.opts.dialTimeout)
			defer cancel()
			answers <- node.Do(ctx, node.B().Ping().Build()).Error()
		})
	}
	for range nodes {
		select {
		case err := <-answers:
			if reply, ok := rueidis.IsRedisErr(err); err == nil || ok && reply.IsClusterDown() { // an isolated node fails PING
				return false
			}
		case <-ctx.Done():
			return true // dropped packets cause no error before the timeout
		}
	}
	return len(nodes) > 0
}

// single returns no client with its error: rueidis may return both.
func single(o rueidis.ClientOption) (rueidis.Client, error) {
	rc, err := rueidis.NewClient(o)
	if err != nil && rc != nil {
		rc.Close()
		return nil, err
	}
	return rc, err
}

// transportOptions turns what Dial was told into rueidis's terms. Its own
// retries are off: they know nothing of budgets and outcomes.
func (c *Client) transportOptions(first *opening, one, track bool) rueidis.ClientOption {
	o := rueidis.ClientOption{
		InitAddress:       c.target.addrs,
		Username:          c.target.user,
		Password:          c.target.pass,
		ClientName:        c.opts.name,
		SelectDB:          c.opts.db,
		TLSConfig:         c.opts.tls,
		DisableRetry:      true,
		DisableCache:      !track,
		ForceSingleClient: one,
		ConnWriteTimeout:  c.opts.timeout,
		PipelineMultiplex: c.opts.conns,
		Dialer:            net.Dialer{Timeout: c.opts.dialTimeout, KeepAlive: keepaliveEvery},
		DialCtxFn:         c.dialer(first, one),
		ClientSetInfo:     []string{library, version},

		ReadBufferEachConn:  connBuffer,
		WriteBufferEachConn: connBuffer,
		BlockingPoolCleanup: trimPoolEvery,
		BlockingPoolMinSize: idleConns,
	}
	if track {
		o.NewCacheStoreFn = func(rueidis.CacheStoreOption) rueidis.CacheStore { return &tracker{near: c.near} }
	}
	if f := c.opts.credentials; f != nil {
		o.AuthCredentialsFn = func(rueidis.AuthCredentialsContext) (rueidis.AuthCredentials, error) {
			ctx, cancel := context.WithTimeout(c.life, c.opts.dialTimeout)
			defer cancel()
			user, pass, err := f(ctx)
			if err != nil {
				err = &dialError{err: err, handshake: true, stalled: timedOut(err)}
			}
			return rueidis.AuthCredentials{Username: user, Password: pass}, err
		}
	}
	return o
}

// library is the name that connections announce with CLIENT SETINFO.
const library = "cached-go"

// version repeats server.Version, which this package cannot import. A test in tests/release compares them.
const version = "0.9.0"

// connBuffer is the size of a connection's buffer in each direction. Each call that blocks has a
// connection, so rueidis's 512 KiB are too much. Longer values bypass the buffers.
const connBuffer = 64 << 10

// Blocking calls and transactions take their connections from a pool per node. Every trimPoolEvery,
// rueidis closes all but idleConns of the unused ones.
const (
	trimPoolEvery = 15 * time.Second
	idleConns     = 4
)

// dialer makes connections. A connection that cannot be made is marked, since
// then nothing was sent. One address in use at a time: the next is tried when
// a dial or a handshake fails. The first connections are bound to Dial's context as well.
func (c *Client) dialer(first *opening, rotate bool) func(context.Context, string, *net.Dialer, *tls.Config) (net.Conn, error) {
	h := cmp.Or(first.handshakes, &c.handshakes)
	return func(ctx context.Context, addr string, d *net.Dialer, t *tls.Config) (net.Conn, error) {
		if ctx.Value(waiterKey{}) != nil {
			h.due.Store(true)
			return nil, errMustDetach
		}
		ctx, done := first.scope(ctx)
		defer done()
		dial := func() (net.Conn, error) { return c.dialConn(ctx, first, addr, d, t) }
		if !rotate {
			return h.track(c.life, func() {}, dial)
		}
		var err error
		for range c.target.addrs {
			at := c.address.Load()
			addr = c.target.addrs[int(at)%len(c.target.addrs)]
			var conn net.Conn
			if conn, err = h.track(c.life, func() { c.address.CompareAndSwap(at, at+1) }, dial); err == nil {
				return conn, nil
			}
		}
		return nil, err
	}
}

func (c *Client) dialConn(ctx context.Context, first *opening, addr string, d *net.Dialer, t *tls.Config) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, c.opts.dialTimeout)
	defer cancel()
	defer context.AfterFunc(c.life, cancel)()
	dial := d.DialContext
	if c.opts.dial != nil {
		dial = c.opts.dial
	}
	conn, err := dial(ctx, c.target.network(addr), addr)
	if err != nil {
		return nil, &dialError{err: err}
	}
	if t == nil {
		return first.bind(c.polite(conn)), nil
	}
	if t.ServerName == "" && (c.target.verifyNodeHost || !t.InsecureSkipVerify) {
		t = t.Clone()
		t.ServerName, _, _ = net.SplitHostPort(addr)
	}
	secure := tls.Client(conn, t)
	if err := secure.HandshakeContext(ctx); err != nil {
		conn.Close()
		return nil, &dialError{err: err, handshake: true}
	}
	return first.bind(c.polite(secure)), nil
}

// work runs f in the background until it returns; Close waits for it. False:
// the client is closed.
func (c *Client) work(f func()) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed.Load() {
		return false
	}
	c.workers.Go(f)
	return true
}

// Close ends background loads, waits for calls under way, and closes all
// connections. Calls made later fail with ErrClosed. For a loader that does not end
// with its context it waits until Policy.LoadTimeout, or FillTimeout, has passed since it began.
func (c *Client) Close() error {
	c.mu.Lock()
	again := c.closed.Swap(true)
	c.mu.Unlock()
	if again {
		return nil
	}
	c.end()
	if l := c.link.Load(); l != nil {
		l.Close()
	}
	c.workers.Wait()
	if l := c.link.Load(); l != nil {
		l.Close() // a worker may have connected or started a router meanwhile
		l.readers.close()
	}
	return nil
}

// timeEvery is how often the offset to the server's clock is measured anew.
const timeEvery = 30 * time.Second

// keepTime follows the server's clock, and starts the router once the cluster allows it.
func (c *Client) keepTime() {
	for sleep(c.life, timeEvery) {
		ctx, cancel := context.WithTimeout(c.life, c.opts.timeout)
		l := c.link.Load()
		c.measureTime(ctx, l)
		if _, cached := l.leases.(native); cached && l.redirects() {
			_ = c.startRouter(ctx, l, false) // the next round retries
		}
		cancel()
	}
}

// polite is a connection that, when other calls are under way, lets those go first who are
// about to make one: the next packet then has them all. It costs a system call a packet, here
// and at the server, which is what most of a small request's time goes to.
type polite struct {
	net.Conn
	pending *atomic.Int32
}

func (c *Client) polite(conn net.Conn) net.Conn { return polite{conn, &c.pending} }

func (c polite) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	if c.pending.Load() > 1 {
		runtime.Gosched()
	}
	return n, err
}
