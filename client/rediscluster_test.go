package client_test

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/internal/test/suite"
)

// redisCluster starts three Redis masters that share the slots.
func redisCluster(t *testing.T) string {
	t.Helper()
	ctx := timeout(t)
	const nodes = 3
	var addrs []string
	var each []*client.Client
	for i := range nodes {
		addr := redisServer(t, "--cluster-enabled", "yes", "--cluster-node-timeout", "2000", "--cluster-port", fmt.Sprint(freePort(t)))
		addrs = append(addrs, addr)
		c, err := client.Dial(ctx, "redis://"+addr, client.WithRouting(client.Single))
		must(t, err)
		defer c.Close()
		each = append(each, c)
		_, err = c.Do(ctx, "CLUSTER ADDSLOTSRANGE", i*client.Slots/nodes, (i+1)*client.Slots/nodes-1)
		must(t, err)
		if i > 0 {
			v, err := each[0].Do(ctx, "CONFIG GET", "cluster-port")
			must(t, err)
			m, err := v.Map()
			must(t, err)
			bus, err := m["cluster-port"].Text()
			must(t, err)
			host, port, _ := net.SplitHostPort(addrs[0])
			_, err = c.Do(ctx, "CLUSTER MEET", host, port, bus)
			must(t, err)
		}
	}
	for _, c := range each {
		for end := time.Now().Add(time.Minute); ; time.Sleep(20 * time.Millisecond) {
			v, err := c.Do(ctx, "CLUSTER INFO")
			must(t, err)
			info, _ := v.Text()
			slots, _ := c.Do(ctx, "CLUSTER SLOTS")
			rows, _ := slots.Array()
			if strings.Contains(info, "cluster_state:ok") && len(rows) == nodes {
				break
			}
			if time.Now().After(end) {
				t.Fatalf("the Redis cluster does not form: %s", info)
			}
		}
	}
	return "redis://" + strings.Join(addrs, ",")
}

func TestARedisClusterIsRoutedBySlots(t *testing.T) {
	suite.Extended(t)
	if testing.Short() {
		t.Skip("starts three servers: left out with -short")
	}
	t.Parallel()
	w := world{name: "redis cluster", url: redisCluster(t)}
	c, ctx := w.dial(t), timeout(t)

	top, err := c.Topology(ctx)
	must(t, err)
	if !top.Cluster || len(top.Shards) != 3 {
		t.Fatalf("topology %+v", top)
	}
	crossSlotCallsFail(t, c)
	values, keys := map[string][]byte{}, []string{}
	for i := range 100 {
		k := fmt.Sprint("k", i)
		keys, values[k] = append(keys, k), []byte(k)
	}
	for _, ttl := range []time.Duration{0, time.Minute} {
		must(t, c.MSet(ctx, values, ttl))
		found, err := c.MGet(ctx, keys...)
		must(t, err)
		equal(t, "found", len(found), 100)
	}
	seen := map[string]bool{}
	for k, err := range c.Scan(ctx, "k*") {
		must(t, err)
		seen[k] = true
	}
	equal(t, "scanned", len(seen), 100)
	n, err := c.Del(ctx, keys...)
	must(t, err)
	equal(t, "deleted", n, 100)

	p := c.Pipeline()
	for _, k := range keys {
		p.Do("INCR", k)
	}
	_, err = p.Exec(ctx)
	must(t, err)
	must(t, c.Tx(ctx, []string{"{t}1"}, func(tx *client.Tx) error {
		_, err := tx.Do(ctx, "GET", "{t}1")
		tx.Queue("SET", "{t}1", 1)
		tx.Queue("SET", "{t}2", 2)
		return err
	}))
	v, err := c.Script(`return redis.call('GET', KEYS[2])`).Run(ctx, []string{"{t}1", "{t}2"})
	must(t, err)
	two, err := v.Int()
	must(t, err)
	equal(t, "{t}2", two, 2)

	policy := client.Policy{TTL: time.Minute, NegativeTTL: time.Minute}
	a, b := texts(c, policy), texts(w.dial(t), policy)
	var calls atomic.Int64
	var wg sync.WaitGroup
	for i := range 200 {
		k := []*client.Cache[string]{a, b}[i%2]
		wg.Go(func() {
			v, _, err := k.GetOrLoad(ctx, fmt.Sprint(i%4/2), func(context.Context) (client.Loaded[string], error) {
				calls.Add(1)
				time.Sleep(50 * time.Millisecond)
				return client.Loaded[string]{Value: "v"}, nil
			})
			if v != "v" || err != nil {
				t.Errorf("%q, %v", v, err)
			}
		})
	}
	wg.Wait()
	equal(t, "loads", calls.Load(), 2)
	m, err := a.GetOrLoadMany(ctx, []string{"0", "1", "2", "3"}, func(_ context.Context, ids []string) (map[string]client.Loaded[string], error) {
		m := map[string]client.Loaded[string]{}
		for _, id := range ids {
			m[id] = client.Loaded[string]{Value: "m", Tags: []string{"t", "u"}}
		}
		return m, nil
	})
	must(t, err)
	equal(t, "many", fmt.Sprint(m), "map[0:v 1:v 2:m 3:m]")
	must(t, b.InvalidateTags(ctx, "u"))
	_, err = b.Get(ctx, "2")
	equal(t, "after the tag", err, client.ErrNotFound)
	must(t, b.Invalidate(ctx, "0", "1", "2"))
	_, err = a.Get(ctx, "0")
	equal(t, "after the invalidation", err, client.ErrNotFound)

	near := client.NewCache(w.dial(t, client.WithNearCache(1<<20, nearly)), "text", client.Text(), client.Policy{TTL: time.Minute, Near: true})
	warm(t, near, "9", value("old", &calls))
	must(t, b.Put(ctx, "9", "new"))
	settle(t, near, "9", "new", value("old", &calls))
}

// replicaOf starts a replica of the second master, which has the clock of a Cache's tags,
// and returns its address once the cluster tells of it.
func replicaOf(t *testing.T, url string) string {
	t.Helper()
	ctx := timeout(t)
	second := strings.Split(strings.TrimPrefix(url, "redis://"), ",")[1]
	addr := redisServer(t, "--cluster-enabled", "yes", "--cluster-node-timeout", "2000", "--cluster-port", fmt.Sprint(freePort(t)))
	ask := func(addr string) func(args ...any) client.Value {
		c, err := client.Dial(ctx, "redis://"+addr, client.WithRouting(client.Single))
		must(t, err)
		t.Cleanup(func() { c.Close() })
		return func(args ...any) client.Value {
			v, err := c.Do(ctx, args...)
			must(t, err)
			return v
		}
	}
	master, replica := ask(second), ask(addr)
	m, err := master("CONFIG GET", "cluster-port").Map()
	must(t, err)
	bus, _ := m["cluster-port"].Text()
	host, port, _ := net.SplitHostPort(second)
	replica("CLUSTER MEET", host, port, bus)
	id, err := master("CLUSTER MYID").Text()
	must(t, err)
	for end := time.Now().Add(time.Minute); ; time.Sleep(20 * time.Millisecond) {
		nodes, _ := replica("CLUSTER NODES").Text()
		if strings.Contains(nodes, id) && !strings.Contains(nodes, "handshake") {
			break
		}
		if time.Now().After(end) {
			t.Fatalf("the replica does not hear of its master: %s", nodes)
		}
	}
	replica("CLUSTER REPLICATE", id)
	for end := time.Now().Add(time.Minute); ; time.Sleep(20 * time.Millisecond) {
		info, _ := replica("INFO", "replication").Text()
		rows, _ := master("CLUSTER SLOTS").Array()
		parts, _ := rows[1].Array()
		if strings.Contains(info, "master_link_status:up") && len(parts) > 3 {
			return addr
		}
		if time.Now().After(end) {
			t.Fatalf("no replica: %s", info)
		}
	}
}

func TestReplicasOfARedisClusterAnswer(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	url := redisCluster(t)
	addr := replicaOf(t, url)
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute) // the masters may not know of it yet
	defer cancel()
	look, err := client.Dial(ctx, "redis://"+addr, client.WithRouting(client.Single))
	must(t, err)
	t.Cleanup(func() { look.Close() })
	asked := func() bool {
		v, err := look.Do(ctx, "INFO", "commandstats")
		must(t, err)
		stats, _ := v.Text()
		_, err = look.Do(ctx, "CONFIG RESETSTAT")
		must(t, err)
		return strings.Contains(stats, "cmdstat_get:") || strings.Contains(stats, "cmdstat_mget:")
	}
	c, err := client.Dial(ctx, url)
	must(t, err)
	t.Cleanup(func() { c.Close() })
	replicated := func(prefix string) string {
		for i := 0; ; i++ {
			if id := fmt.Sprint(i); client.Slot(prefix+id)/(client.Slots/3+1) == 1 {
				return id
			}
		}
	}
	key := "a" + replicated("a")
	must(t, c.Set(ctx, key, []byte("v"), 0))
	for has := int64(0); has == 0 && ctx.Err() == nil; time.Sleep(5 * time.Millisecond) {
		v, err := look.Do(ctx, "DBSIZE")
		must(t, err)
		has, _ = v.Int()
	}
	read := func(ctx context.Context) {
		t.Helper()
		b, err := c.Get(ctx, key)
		must(t, err)
		equal(t, "value", string(b), "v")
	}
	for _, from := range []client.ReadFrom{client.Leader, client.BoundedStale(time.Hour)} {
		for range 20 {
			read(client.ReadingFrom(ctx, from))
			time.Sleep(5 * time.Millisecond)
		}
		equal(t, "the replica is asked, which proves nothing", asked(), false)
	}
	for _, from := range []client.ReadFrom{client.AnyReplica, client.Nearest} {
		old := client.ReadingFrom(ctx, from)
		for end := time.Now().Add(time.Minute); ; time.Sleep(5 * time.Millisecond) {
			read(old)
			if from == client.Nearest && time.Until(end) < 59*time.Second || asked() {
				break
			}
			if time.Now().After(end) {
				t.Fatal("the replica is never asked")
			}
		}
	}
	// What a Cache promises of invalidations does not hold of copies.
	k, tag := texts(c, client.Policy{TTL: time.Minute}), replicated("cached:tag:")
	load := func(context.Context) (client.Loaded[string], error) {
		return client.Loaded[string]{Value: "v", Tags: []string{tag}}, nil
	}
	old := client.ReadingFrom(ctx, client.AnyReplica)
	asked()
	for range 10 {
		_, _, err := k.GetOrLoad(old, replicated("text:"), load)
		must(t, err)
		must(t, k.InvalidateTags(old, tag))
	}
	equal(t, "the replica is asked for a Cache", asked(), false)
}
