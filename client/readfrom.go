package client

import (
	"bytes"
	"context"
	"crypto/tls"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/redis/rueidis"
)

// ReadFrom selects the nodes that serve reads. Caches and Sessions always read linearizably, so
// only Get, MGet, Do and pipelines that only read can return stale data.
//
// Each ReadFrom that allows stale data has its own connections, so that it affects no other
// call. A read that fails is retried on the leader.
type ReadFrom int64

// The nodes that serve reads.
const (
	// Linearizable is the default. In a cached cluster it spreads reads over the replicas of
	// their keys, and prefers the client's zone (WithZone). Elsewhere it is the same as Leader.
	Linearizable ReadFrom = -3
	// Leader sends all reads to the leader, including those of Caches. They are linearizable too.
	Leader ReadFrom = 0
	// AnyReplica reads by READONLY: from cached what is at most the server's
	// readonly-max-age old (1 s), from a Redis Cluster whatever a replica has.
	AnyReplica ReadFrom = -1
	// Nearest is AnyReplica from a node of the client's zone (WithZone), the leader
	// included, or where there is none from any; of several the one that answers the
	// client soonest, as measured from time to time.
	Nearest ReadFrom = -2
)

// BoundedStale reads see all that was acknowledged more than d before; from a copy that
// is proven to be so fresh, else from the leader. Redis has no such proof: there the
// leader answers.
func BoundedStale(d time.Duration) ReadFrom { return ReadFrom(millis(d)) }

type readFromKey struct{}

// ReadingFrom has the reads made with the returned context answered by r, whatever
// WithReadFrom said.
func ReadingFrom(ctx context.Context, r ReadFrom) context.Context {
	return context.WithValue(ctx, readFromKey{}, r)
}

// level is the command that has a connection's reads answered so.
func (r ReadFrom) level() []string {
	if r > 0 {
		return []string{"CLIENT", "CONSISTENCY", "BOUNDED", strconv.FormatInt(int64(r), 10)}
	}
	return []string{"READONLY"}
}

// readers are the transports for reads that need not be linearizable.
type readers struct {
	mu sync.Mutex
	m  map[ReadFrom]rueidis.Client // nil: being made, or failed a moment ago
}

// readFrom returns the nodes that may serve q. Retries go to the leader.
func (c *Client) readFrom(ctx context.Context, q *request, attempt int) ReadFrom {
	if attempt > 1 || q.ordered || !q.reads() {
		return Leader
	}
	from, ok := ctx.Value(readFromKey{}).(ReadFrom)
	if !ok {
		from = c.opts.readFrom
	}
	if from != Leader && !q.mayLag {
		return Linearizable
	}
	return from
}

// spreadsReads reports whether followers serve the linearizable reads made with ctx.
func (c *Client) spreadsReads(ctx context.Context) bool {
	return c.link.Load().router.Load() != nil && c.readFrom(ctx, &request{kind: read}, 1) != Leader
}

// consistency returns the ReadFrom whose connections r uses. A follower serves an ordinary
// connection linearizably, because it either holds a read lease or forwards the read.
func (r ReadFrom) consistency() ReadFrom {
	if r == Linearizable {
		return Leader
	}
	return r
}

// route returns the transport for q. The member is nil without a router.
func (c *Client) route(l *link, q *request, from ReadFrom) (rueidis.Client, *member) {
	if r := l.router.Load(); r != nil {
		m := r.pick(q, from)
		return m.transport(from.consistency()), m
	}
	return c.reader(l, from.consistency()), nil
}

// reader returns the transport of a link without a router: its own, or one that reads replicas.
func (c *Client) reader(l *link, from ReadFrom) rueidis.Client {
	_, cached := l.leases.(native)
	if from == Leader || !cached && (from > 0 || !l.cluster) {
		return l.Client
	}
	l.readers.mu.Lock()
	defer l.readers.mu.Unlock()
	rc, known := l.readers.m[from]
	if !known {
		if l.readers.m == nil {
			l.readers.m = map[ReadFrom]rueidis.Client{}
		}
		l.readers.m[from] = nil
		c.work(func() { c.makeReader(l, from, cached) })
	}
	if rc == nil {
		return l.Client
	}
	return rc
}

// makeReader connects. After a failure the next call tries again, a moment later.
func (c *Client) makeReader(l *link, from ReadFrom, cached bool) {
	rc, err := c.dialReader(l, from, cached)
	if err != nil {
		c.opts.logger.Warn("client: failed to open a connection for reading from replicas; reads go to the leader until a retry succeeds", "err", err)
		sleep(c.life, reachEvery)
	}
	l.readers.mu.Lock()
	defer l.readers.mu.Unlock()
	if err != nil {
		delete(l.readers.m, from)
		return
	}
	l.readers.m[from] = c.newTransport(rc, &c.handshakes)
}

func (c *Client) dialReader(l *link, from ReadFrom, cached bool) (rueidis.Client, error) {
	first := &opening{ctx: c.life}
	defer first.over()
	o := c.transportOptions(first, !l.cluster, false)
	if cached {
		o.DialCtxFn = levelled(o.DialCtxFn, from.level())
	}
	if !l.cluster {
		return single(o)
	}
	o.SendToReplicas = func(rueidis.Completed) bool { return true }
	o.ClusterOption.ShardsRefreshInterval = replicasEvery
	if from != Nearest {
		return rueidis.NewClient(o)
	}
	d := &distances{zone: c.opts.zone}
	o.ReadNodeSelector, o.EnableReplicaAZInfo = d.nearest, d.zone != ""
	rc, err := rueidis.NewClient(o)
	if err == nil {
		d.measure(c.life, rc, c.opts.timeout)
		c.work(func() {
			for sleep(c.life, timeEvery) {
				d.measure(c.life, rc, c.opts.timeout)
			}
		})
	}
	return rc, err
}

// replicasEvery is how often readers look who has copies: of a new one no answer tells.
const replicasEvery = 5 * time.Second

// close is called when nobody makes readers any more.
func (rs *readers) close() {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	for _, rc := range rs.m {
		if rc != nil {
			rc.Close()
		}
	}
}

// distances are how long nodes took to answer last.
type distances struct {
	zone string   // of the client, whose nodes are nearer than all others; "": not known
	m    sync.Map // address: time.Duration
}

func (d *distances) measure(ctx context.Context, rc rueidis.Client, most time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, most)
	defer cancel()
	for addr, node := range rc.Nodes() {
		began := time.Now()
		if node.Do(ctx, node.B().Ping().Build()).Error() != nil {
			d.m.Delete(addr)
			continue
		}
		d.m.Store(addr, time.Since(began))
	}
}

// nearest picks one of a slot's nodes; of those that do not answer the leader.
func (d *distances) nearest(_ uint16, nodes []rueidis.NodeInfo) (best int) {
	least, near := time.Duration(1<<63-1), false
	for i, n := range nodes {
		took, answers := d.m.Load(n.Addr)
		if !answers {
			continue
		}
		here := d.zone != "" && n.AZ == d.zone
		if here && !near || here == near && took.(time.Duration) < least {
			best, least, near = i, took.(time.Duration), here
		}
	}
	return best
}

type dialFunc = func(context.Context, string, *net.Dialer, *tls.Config) (net.Conn, error)

// levelled has connections say a command when they begin. The transport knows no
// commands of ours to begin with, so it is put in the place of one that is only for
// information.
func levelled(dial dialFunc, command []string) dialFunc {
	place, words := wire("CLIENT", "SETINFO", "LIB-VER", version), wire(command...)
	return func(ctx context.Context, addr string, d *net.Dialer, t *tls.Config) (net.Conn, error) {
		conn, err := dial(ctx, addr, d, t)
		if err != nil {
			return nil, err
		}
		return &levelConn{Conn: conn, place: place, words: words}, nil
	}
}

type levelConn struct {
	net.Conn
	place, words []byte // place nil: it is said
}

// Write is called by one goroutine at a time, first with all the transport begins with.
func (c *levelConn) Write(b []byte) (int, error) {
	if c.place == nil {
		return c.Conn.Write(b)
	}
	before, after, found := bytes.Cut(b, c.place)
	if !found {
		return c.Conn.Write(b)
	}
	c.place = nil
	if _, err := c.Conn.Write(bytes.Join([][]byte{before, c.words, after}, nil)); err != nil {
		return 0, err
	}
	return len(b), nil
}

// wire is a command as it is sent.
func wire(words ...string) []byte {
	b := append(strconv.AppendInt([]byte("*"), int64(len(words)), 10), "\r\n"...)
	for _, w := range words {
		b = append(strconv.AppendInt(append(b, '$'), int64(len(w)), 10), "\r\n"+w+"\r\n"...)
	}
	return b
}
