package clustered

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/redis/rueidis"

	"github.com/cachedserver/cached/client"
)

// awaitInvalidation waits until an invalidation of key has followed the last reply with the value "old".
func (p *pipe) awaitInvalidation(key, after string) {
	p.g.t.Helper()
	p.g.Await("an invalidation after "+after, func() bool {
		p.do("PING")
		for _, got := range slices.Backward(p.log) {
			if got == "invalidate -" || got == p.g.expand("invalidate "+key) {
				return true
			}
			if slices.Contains(strings.Fields(got), "old") {
				return false
			}
		}
		return true
	})
}

func invalidationsFollowReplies(g *leasedCluster) {
	const set, overwrite = "SET $b# old", "SET $b# new"
	writers := g.dialAll()
	for _, c := range []struct {
		options, setup, read, write string
		readFirst                   bool // the write waits for the read's reply
	}{
		{"", set, "SET $a 1; SET $c 1; GET $b#", overwrite, false},
		{"", set, "SET $c 1; MGET $a $b#", overwrite, false},
		{"", set, "SET $c 1; GET $b#; SET $b# new", "PING", false},
		{"", set, "MULTI; SET $c 1; GET $b#; EXEC", overwrite, false},
		{"", set, "EVAL return(redis.call('GET',KEYS[1])) 1 $b#; SET $c 1", overwrite, false},
		{"", set, "EVAL return(redis.call('GET',ARGV[1])) 1 $a $b#; SET $c 1", overwrite, true},
		{"", "PING", "GET $c; XREAD BLOCK 0 STREAMS $b# 0", "XADD $b# 1 f old; XADD $b# 2 f new", false},
		{"", "PING", "GET $c; XREAD BLOCK 0 STREAMS $a# $b# 0 0", "XADD $b# 1 f old; XADD $b# 2 f new", false},
		{"BCAST", set, "SET $a 1; SET $c 1; GET $b#", overwrite, false},
		{"BCAST; CLIENT CONSISTENCY LOCAL", set, "SET $b# new; PING; GET $b#", "PING", false},
		{"NOLOOP", "PING", "SET $b# old; GET $b#", overwrite, true},
		{"OPTIN", "PING", "SET $b# old; MULTI; CLIENT CACHING YES; GET $b#; EXEC", overwrite, true},
	} {
		const rounds = 6
		g.runs++
		trackers := g.dialAll("HELLO 3; CLIENT TRACKING ON " + c.options)
		for n := range rounds {
			writers[0].do(numbered(c.setup, n))
		}
		for n := range rounds {
			p := trackers[n%3]
			p.log = nil
			if p.send(numbered(c.read, n)); c.readFirst {
				p.replies()
			}
			writers[1].do(numbered(c.write, n))
			p.replies()
			if strings.Contains(c.read, "XREAD") { // the reply may have included both entries
				writers[1].do(numbered("DEL $b#", n))
			}
			p.awaitInvalidation(numbered("$b#", n), c.options+" "+c.read)
		}
	}
}

// cachedRead reads a key through a client-side cache. hit reports whether the value was a local copy.
type cachedRead func(id string) (value string, hit bool, err error)

// rueidisCache returns a reader whose requests share a pipeline with writes to another partition.
func (g *leasedCluster) rueidisCache(addr string, options ...string) cachedRead {
	c, err := rueidis.NewClient(rueidis.ClientOption{
		InitAddress: []string{addr}, ForceSingleClient: true, AlwaysPipelining: true, PipelineMultiplex: -1, ClientTrackingOptions: options,
		Dialer: net.Dialer{Timeout: time.Minute}, ConnWriteTimeout: time.Minute,
	})
	if err != nil {
		g.t.Fatal(err)
	}
	g.t.Cleanup(c.Close)
	return func(id string) (string, bool, error) {
		written := make(chan error)
		go func() { written <- c.Do(g.t.Context(), c.B().Incr().Key(g.expand("$c")).Build()).Error() }()
		r := c.DoCache(g.t.Context(), c.B().Get().Key(id).Cache(), time.Hour)
		if err := <-written; err != nil {
			return "", false, err
		}
		value, err := r.ToString()
		return value, r.IsCacheHit(), err
	}
}

func (g *leasedCluster) nearCache(addr string) cachedRead {
	c, err := client.Dial(g.t.Context(), "redis://"+addr,
		client.WithRouting(client.Single), client.WithNearCache(1<<20, time.Hour), client.WithTimeouts(time.Minute, time.Minute))
	if err != nil {
		g.t.Fatal(err)
	}
	g.t.Cleanup(func() { c.Close() })
	cache := client.NewCache(c, "near", client.Text(), client.Policy{TTL: time.Hour, Near: true})
	return func(id string) (string, bool, error) {
		value, meta, err := cache.GetOrLoad(g.t.Context(), id, func(context.Context) (client.Loaded[string], error) {
			return client.Loaded[string]{}, client.ErrNotFound
		})
		return value, meta.Source == client.FromNear, err
	}
}

// libraryCachesConverge reads keys while they are overwritten. Afterwards, each cache must hold the last values.
func libraryCachesConverge(g *leasedCluster) {
	var caches []cachedRead
	for _, n := range g.Nodes {
		caches = append(caches, g.rueidisCache(n.Addr()), g.rueidisCache(n.Addr(), "BCAST"), g.nearCache(n.Addr()))
	}
	const writes = "SET $a #; SET $b #; LEASEFILL near:$a * VALUE #; LEASEFILL near:$b * VALUE #"
	writers, ids := g.dialAll(), strings.Fields(g.expand("$a $b"))
	writers[0].do("PREFIX SET near:$a LEVEL local")
	defer writers[0].do("PREFIX DEL near:$a")
	for n := 1; n <= 6; n++ {
		w := writers[n%3]
		w.do(numbered(writes, -n))
		var readers sync.WaitGroup
		for _, read := range caches {
			for _, id := range ids {
				readers.Go(func() {
					if _, _, err := read(id); err != nil {
						g.t.Error(err)
					}
				})
			}
		}
		w.send(numbered(writes, n))
		readers.Wait()
		w.replies()
		g.Await("every cache to hold the last values", func() bool {
			current := true
			for _, read := range caches {
				for _, id := range ids {
					value, hit, err := read(id)
					current = current && err == nil && hit && value == fmt.Sprint(n)
				}
			}
			return current
		})
	}
}
