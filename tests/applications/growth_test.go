package applications

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// grow takes a full cluster with partitions auto from three nodes to six, under the application, transfers and
// web traffic. No client may see an error. It splits when the application's prefix is detected, and returns the number
// of filler keys that three nodes held.
func (d *deployment) grow(app *program, prefix string) int {
	t, first := d.t, d.cluster.Node(0)
	load := &traffic{deployment: d}
	load.ctx, load.cancel = context.WithCancel(t.Context())
	defer load.stop()
	for _, n := range d.cluster.Nodes() {
		load.connect(n)
	}
	app.awaitRounds(5)
	before, err := countFillers(first.Client(t))
	check(t, err)
	fewest := before
	load.repeat(first, 200*time.Millisecond, func(c *peer.Client) error {
		count, err := countFillers(c)
		fewest = min(fewest, count)
		return err
	})

	d.addNodes()
	load.connect(d.cluster.Node(nodes)) // this node has no replica until the split
	d.awaitProposal(prefix)
	d.split()
	check(t, d.cluster.AwaitSettled(patience))
	app.awaitRounds(1)
	load.stop()
	// The Go heap takes 5 to 9 MiB of these small nodes, depending on the load. The limits here and in checkDoubled allow for that.
	if t.Logf("%d keys on three nodes, and at least %d while growing", before, fewest); fewest < before*3/4 {
		t.Error("growing evicted more than a quarter of the keys")
	}
	d.checkUndisturbed(app)
	pause := regexp.MustCompile(`"paused":"[^"]*"`)
	for _, n := range d.cluster.Nodes() {
		t.Logf("%s: %s", n.ID, pause.FindString(n.Log()))
	}
	return before
}

// growAgain takes the cluster from six nodes to nine under the application.
func (d *deployment) growAgain(app *program) {
	d.addNodes()
	check(d.t, d.cluster.AwaitSettled(patience))
	app.awaitRounds(2)
	d.checkUndisturbed(app)
}

func (d *deployment) addNodes() {
	t := d.t
	for range nodes {
		_, err := d.cluster.Add("--partitions", "16") // the default, as if the node had only --join
		check(t, err)
	}
	check(t, d.cluster.AwaitHealthy(patience))
}

func (d *deployment) checkUndisturbed(app *program) {
	t := d.t
	if strings.Contains(app.log.String(), "instance 0:") || d.cut.Load() > 0 { // other instances exit after an error
		t.Error("the application saw an error or lost a connection")
	}
	check(t, d.cluster.VerifyReplicas(patience))
}

// checkColocated checks that the split has colocated the prefixes by itself, so that adding them changes nothing.
func (d *deployment) checkColocated(prefixes ...string) {
	plan, err := d.cluster.Node(0).Do("NODE", "COLOCATE", strings.Join(prefixes, " "))
	if err != nil || !strings.Contains(fmt.Sprint(plan), `"changes":false`) {
		d.t.Errorf("the split has not colocated %q: %v, %v", prefixes, plan, err)
	}
}

// checkDoubled fills the grown cluster, and compares its number of keys with the result of grow.
func (d *deployment) checkDoubled(before int) {
	const unused = 1 << 20 // keepFull never reaches this key
	t, first := d.t, d.cluster.Node(0)
	check(t, filler.Load(first.Addr(), unused, unused+fillerCount*5/4))
	after, err := countFillers(first.Client(t))
	check(t, err)
	if t.Logf("%d keys on six nodes (%.2fx)", after, float64(after)/float64(before)); after < before*3/2 {
		t.Errorf("want about twice the %d keys of three nodes", before)
	}
}

// awaitProposal waits until the transactions on a prefix have run for long enough to be proposed.
func (d *deployment) awaitProposal(prefix string) {
	var reply any
	for end := time.Now().Add(patience); time.Now().Before(end); time.Sleep(time.Second) {
		var p struct{ Added []string }
		reply, _ = d.cluster.Node(0).Do("NODE", "COLOCATION")
		covers := func(rule string) bool { return strings.HasPrefix(prefix, rule) }
		if json.Unmarshal(fmt.Appendf(nil, "%s", reply), &p) == nil && slices.ContainsFunc(p.Added, covers) {
			return
		}
	}
	d.t.Fatalf("%s is not proposed: %s", prefix, reply)
}

// split requests the split, because a cluster that is in use would wait for minutes.
// An attempt is refused or aborted if a node is slow.
func (d *deployment) split() {
	first := d.cluster.Node(0)
	for end := time.Now().Add(patience); time.Now().Before(end); time.Sleep(500 * time.Millisecond) {
		if _, err := first.Do("NODE", "SPLIT"); err != nil {
			d.t.Logf("NODE SPLIT: %v", err)
		}
		if s, err := first.Status(); err == nil && s.Count == layout.SplitCount {
			return
		}
	}
	d.t.Fatalf("the cluster has not split after %s", patience)
}

func countFillers(c *peer.Client) (int, error) {
	reply, err := c.Do("KEYS", "key:*")
	keys, _ := reply.([]any)
	return len(keys), err
}

// traffic is a set of clients that never retry or reconnect.
type traffic struct {
	*deployment
	ctx     context.Context
	cancel  context.CancelFunc
	clients sync.WaitGroup
}

func (l *traffic) connect(n *testcluster.Node) {
	l.repeat(n, 200*time.Millisecond, transfers(n.ID))
	l.repeat(n, 10*time.Millisecond, webRequests(n.ID))
}

// repeat calls request until it fails, or until one call has begun after stop.
func (l *traffic) repeat(n *testcluster.Node, pause time.Duration, request func(*peer.Client) error) {
	c := n.Client(l.t)
	l.clients.Go(func() {
		for last := false; !last; time.Sleep(pause) {
			last = l.ctx.Err() != nil
			if err := request(c); err != nil {
				l.t.Errorf("client of %s: %v", n.ID, err)
				return
			}
		}
	})
}

func (l *traffic) stop() {
	l.cancel()
	l.clients.Wait()
}

// transferScript moves an amount between two of the accounts KEYS[2..]. It returns the sum of all
// balances, and the number of transfers that KEYS[1] has counted.
const transferScript = `
redis.call('DECRBY', KEYS[2 + ARGV[1]], ARGV[3])
redis.call('INCRBY', KEYS[2 + ARGV[2]], ARGV[3])
local sum = 0
for i = 2, #KEYS do sum = sum + (redis.call('GET', KEYS[i]) or 0) end
return {sum, redis.call('INCR', KEYS[1])}`

// transfers returns a request that fails if a transfer was partial, lost or repeated. All clients share the accounts.
func transfers(client string) func(*peer.Client) error {
	done := 0
	return func(c *peer.Client) error {
		done++
		from := rand.IntN(3)
		reply, err := c.Do("EVAL", transferScript, "4", "transfers:"+client, "account:{a}", "account:{b}", "account:{c}",
			strconv.Itoa(from), strconv.Itoa((from+1)%3), strconv.Itoa(done))
		if want := []int{0, done}; err == nil && fmt.Sprint(reply) != fmt.Sprint(want) {
			return fmt.Errorf("the sum of the balances and the number of transfers are %v, want %v", reply, want)
		}
		return err
	}
}

// webRequests returns a request that reads a page and fails if it is stale. It writes after a miss and after every tenth hit.
func webRequests(client string) func(*peer.Client) error {
	written := map[string]string{}
	return func(c *peer.Client) error {
		key := fmt.Sprint("page:", client, ":", rand.IntN(50))
		page, err := c.Do("GET", key)
		switch {
		case err != nil:
		case page != nil && page != written[key]:
			err = fmt.Errorf("%s is %v, want %s", key, page, written[key])
		case page == nil || rand.IntN(10) == 0:
			written[key] = fmt.Sprintf("%0200d", rand.Int())
			_, err = c.Do("SET", key, written[key], "EX", "3600")
		}
		return err
	}
}
