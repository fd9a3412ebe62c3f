package operations

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/rueidis"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// library is a client that programs use, which repeats by itself what may be repeated.
type library struct {
	name  string
	get   func(ctx context.Context, key string) (string, error)
	set   func(ctx context.Context, key, value string) error // marked as one that may be repeated
	incr  func(ctx context.Context, key string) error        // not marked
	doubt func(error) bool                                   // incr's connection ended, and it may have been done
	close func()
}

// sdk is ours, at the any-key ports.
func sdk(t *testing.T, r *testcluster.Cluster) library {
	t.Helper()
	var addrs []string
	for _, b := range r.Nodes() {
		addrs = append(addrs, b.Addr())
	}
	c, err := client.Dial(t.Context(), "redis://"+strings.Join(addrs, ","))
	if err != nil {
		t.Fatal(err)
	}
	return library{
		name: "SDK",
		get: func(ctx context.Context, key string) (string, error) {
			v, err := c.Get(ctx, key)
			return string(v), err
		},
		set: func(ctx context.Context, key, value string) error {
			return c.Set(client.Idempotent(ctx), key, []byte(value), 0)
		},
		incr: func(ctx context.Context, key string) error {
			_, err := c.Do(ctx, "INCR", key)
			return err
		},
		doubt: func(err error) bool { return errors.Is(err, client.ErrAmbiguous) },
		close: func() { c.Close() },
	}
}

// clusterClient is rueidis, at the cluster ports.
func clusterClient(t *testing.T, r *testcluster.Cluster) library {
	t.Helper()
	var o rueidis.ClientOption
	for _, b := range r.Nodes() {
		o.InitAddress = append(o.InitAddress, b.ClusterAddr())
	}
	return rueidisClient(t, "rueidis", o)
}

// rueidisClient connects with the given options. The name is the prefix of its keys.
func rueidisClient(t *testing.T, name string, o rueidis.ClientOption) library {
	t.Helper()
	c, err := rueidis.NewClient(o)
	if err != nil {
		t.Fatal(err)
	}
	return library{
		name: name,
		get: func(ctx context.Context, key string) (string, error) {
			return c.Do(ctx, c.B().Get().Key(key).Build()).ToString()
		},
		set: func(ctx context.Context, key, value string) error {
			return c.Do(ctx, c.B().Set().Key(key).Value(value).Build().ToRetryable()).Error()
		},
		incr: func(ctx context.Context, key string) error {
			return c.Do(ctx, c.B().Incr().Key(key).Build()).Error()
		},
		doubt: func(err error) bool {
			_, replied := rueidis.IsRedisErr(err)
			return !replied && !errors.Is(err, context.DeadlineExceeded)
		},
		close: c.Close,
	}
}

// use has programs work with a library until the function returned is called, which
// judges: what may be repeated never failed, and what may not was done once, or is in
// doubt because a connection ended.
func use(t *testing.T, l library) (judge func()) {
	const programs = 4
	var work sync.WaitGroup
	stop := make(chan struct{})
	var all [programs]program
	for i := range all {
		p := &all[i]
		p.library, p.name = l, l.name+strconv.Itoa(i)
		work.Go(func() {
			for {
				select {
				case <-stop:
					return
				case <-time.After(time.Millisecond):
					p.step(t)
				}
			}
		})
	}
	return func() {
		t.Helper()
		close(stop)
		work.Wait()
		defer l.close()
		rounds, doubts := 0, 0
		for i := range all {
			rounds, doubts = rounds+all[i].rounds, doubts+all[i].doubts
		}
		t.Logf("%s: %d rounds, %d writes in doubt", l.name, rounds, doubts)
		if rounds < 100 {
			t.Errorf("%s: next to nothing went on", l.name)
		}
	}
}

// program is one user of a library: nobody else writes its keys.
type program struct {
	library
	name           string
	rounds, doubts int
	counted        int // INCRs acknowledged
}

// step writes, reads it back, and counts, for which one key of each partition has its turn.
func (p *program) step(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	p.rounds++
	key, value := p.name+":"+strconv.Itoa(p.rounds%100), strconv.Itoa(p.rounds)
	if err := p.set(ctx, key, value); err != nil {
		t.Errorf("%s: SET: %v", p.name, err)
	} else if got, err := p.get(ctx, key); err != nil || got != value {
		t.Errorf("%s: GET: %q, %v; it was set to %s", p.name, got, err, value)
	}
	switch err := p.incr(ctx, p.name); {
	case err == nil:
		p.counted++
	case p.doubt(err):
		p.doubts++
	default:
		t.Errorf("%s: INCR: %v", p.name, err)
	}
	got, err := p.get(ctx, p.name)
	if n, _ := strconv.Atoi(got); err != nil && p.counted > 0 || n < p.counted || n > p.counted+p.doubts { //nolint:errcheck // 0 shows
		t.Errorf("%s: counted %q, %v; %d were acknowledged, %d are in doubt", p.name, got, err, p.counted, p.doubts)
	}
}
