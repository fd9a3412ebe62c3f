package client

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"time"
)

// Option changes how Dial sets up a Client.
type Option func(*options)

// options are what Dial was told, with defaults for the rest.
type options struct {
	tls         *tls.Config
	credentials func(context.Context) (user, pass string, err error)
	dial        func(ctx context.Context, network, addr string) (net.Conn, error)
	dialTimeout time.Duration
	timeout     time.Duration // of one command
	retry       RetryPolicy
	readFrom    ReadFrom
	zone        string
	routing     Routing
	lazy        bool
	nearBytes   int
	nearStale   time.Duration
	hooks       []Hook
	logger      *slog.Logger
	hasLogger   bool // WithLogger was given
	name        string
	callName    func(context.Context) string
	db          int
	conns       int // log2 of the pipelined connections a node; 0: by processors
	now         func() time.Time
	scripts     bool // never use the server's own lease commands

	allowEviction bool
}

func defaults() options {
	return options{
		dialTimeout: 2 * time.Second,
		timeout:     3 * time.Second,
		retry:       RetryPolicy{Attempts: 3, Base: 5 * time.Millisecond, Cap: 200 * time.Millisecond, Ratio: 0.1},
		readFrom:    Linearizable,
		logger:      slog.New(slog.DiscardHandler),
		name:        "cached-go",
		now:         time.Now,
	}
}

// WithTLS has connections made over TLS. A rediss:// URL alone does so with the
// system's roots. If c has no ServerName, each node's certificate must be valid for
// the host that the client dials. If c has no RootCAs, the URL's CA file applies.
func WithTLS(c *tls.Config) Option { return func(o *options) { o.tls = c } }

// WithCredentials has each new connection ask who it is, so that passwords can
// be rotated without a restart. It goes before what the URL says.
func WithCredentials(f func(context.Context) (user, pass string, err error)) Option {
	return func(o *options) { o.credentials = f }
}

// WithTimeouts bounds making a connection (2 s) and, for calls whose context
// has no earlier deadline, waiting for an answer (3 s). Zero keeps the default.
func WithTimeouts(dial, command time.Duration) Option {
	return func(o *options) {
		if dial > 0 {
			o.dialTimeout = dial
		}
		if command > 0 {
			o.timeout = command
		}
	}
}

// WithRetry changes how often and how soon requests that may be repeated are.
func WithRetry(p RetryPolicy) Option { return func(o *options) { o.retry = p } }

// WithReadFrom selects the nodes of a cluster that serve reads. The default is Linearizable.
// ReadingFrom overrides it for one call.
func WithReadFrom(r ReadFrom) Option { return func(o *options) { o.readFrom = r } }

// WithZone says in which zone the program runs, as nodes are told theirs (cached's --zone,
// Valkey's availability-zone): Linearizable and Nearest prefer the nodes of that zone.
func WithZone(name string) Option { return func(o *options) { o.zone = name } }

// WithRouting says who finds the node of a key. The default is Auto.
func WithRouting(r Routing) Option { return func(o *options) { o.routing = r } }

// WithLazyDial has Dial succeed though no server can be reached: calls fail with
// ErrUnavailable, and Caches do what their Policy.OnDown says, until one can.
func WithLazyDial() Option { return func(o *options) { o.lazy = true } }

// WithNearCache keeps up to maxBytes of what Caches with Policy.Near read in
// this process. The server tells of changes; however that goes, nothing older
// than maxStale is returned.
func WithNearCache(maxBytes int, maxStale time.Duration) Option {
	return func(o *options) { o.nearBytes, o.nearStale = maxBytes, maxStale }
}

// WithHook adds a hook; the first added is the outermost.
func WithHook(h Hook) Option { return func(o *options) { o.hooks = append(o.hooks, h) } }

// WithLogger has the client tell of what no caller hears: lost connections,
// failed refreshes in the background. Where that comes of a call, the handler gets the values of its
// context. The default is silence, except that the warning about Policy.Near without WithNearCache
// goes to slog.Default.
func WithLogger(l *slog.Logger) Option { return func(o *options) { o.logger, o.hasLogger = l, true } }

// misuseLogger returns the logger for mistakes in the calling program, which must not go unnoticed.
func (o *options) misuseLogger() *slog.Logger {
	if o.hasLogger {
		return o.logger
	}
	return slog.Default()
}

// WithDialer has connections made by f.
func WithDialer(f func(ctx context.Context, network, addr string) (net.Conn, error)) Option {
	return func(o *options) { o.dial = f }
}

// WithName gives the connections a name (CLIENT SETNAME).
func WithName(name string) Option { return func(o *options) { o.name = name } }

// WithCallName gives a connection another name while it runs a call, as CLIENT LIST and SLOWLOG show it: f
// returns it for the call's context, without spaces, or "" for none. So an operator finds the request that a slow or
// waiting call belongs to. It costs two more commands in the packet of each such call. Pipelines, transactions and
// reads that a Redis tracks for the near cache are not named.
func WithCallName(f func(context.Context) string) Option {
	return func(o *options) { o.callName = f }
}

// WithDatabase selects a database. It goes before what the URL says.
func WithDatabase(db int) Option { return func(o *options) { o.db = db } }

// WithEvictionAllowed lets queues, sessions and locks store keys that the server can evict. By default, they protect
// their keys with a prefix rule, or else return ErrEvictable.
func WithEvictionAllowed() Option { return func(o *options) { o.allowEviction = true } }

// WithClock replaces the clock that ages what Caches keep; for tests. Timeouts
// and deadlines stay on the machine's.
func WithClock(now func() time.Time) Option { return func(o *options) { o.now = now } }

// Routing says who finds the node that owns a key.
type Routing uint8

// Who finds a key's node.
const (
	// Auto asks the first server. In a cluster, requests go directly to the nodes that
	// CLUSTER SLOTS names. A cached cluster still accepts any keys in one command. If no
	// node is reachable at its own address, or there is no cluster, Auto is Single.
	Auto Routing = iota
	// Single sends everything to one address of the list, and to the next when it
	// fails: right for cached's any-key port behind a balancer.
	Single
	// Cluster routes by slots and fails when the server is no cluster.
	Cluster
)

// RetryPolicy says how requests that may be repeated are.
type RetryPolicy struct {
	Attempts  int           // in all, the first included; 1: none is repeated
	Base, Cap time.Duration // of the wait between attempts, doubled each time, jittered
	// Ratio is the budget: retries may make up this share of the requests over
	// time, so that a failing server is not buried under them.
	Ratio float64
}

// Hook stands around each request; see the packages clientotel and clientprom.
type Hook interface {
	// Command runs next, which sends the request, and returns its error (or
	// another). keys is the number of keys when the client knows it.
	Command(ctx context.Context, name string, keys int, next func(context.Context) error) error
}

// LoadHook is a Hook that also stands around the loads of Caches.
type LoadHook interface {
	Hook
	// Load runs next, the loader of the cache so named.
	Load(ctx context.Context, cache string, next func(context.Context) error) error
}
