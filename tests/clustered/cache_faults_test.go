package clustered

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/bus/sim"
	"github.com/cachedserver/cached/cluster/wal/simdisk"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// A cache may forget any value, but a read returns the latest acknowledged value or a miss. Each key here has one
// writer, which stores increasing versions and then removes them in the way of some cache library.
func TestCacheNeverReturnsARemovedValue(t *testing.T) {
	for seed := range suite.Rounds(2, 4) {
		nodes, split := 3+2*(seed%2), seed != 0 && seed != 3
		t.Run(fmt.Sprintf("seed %d with %d nodes", seed, nodes), func(t *testing.T) {
			testcluster.RunVirtual(t, func(t *testing.T, c *testcluster.InProcess) {
				w := startCacheWorld(t, c, nodes, uint64(seed))
				if split {
					splitCache(t, c)
				}
				harness.DialWire(t, c.Nodes[0].Addr()).Run(t, "SET job kept")

				stop := w.startClients()
				first := w.epoch()
				for _, fault := range w.faults() {
					time.Sleep(time.Second)
					fault()
					c.Await("recovery", func() bool { return c.Healthy(3) })
				}
				time.Sleep(time.Second)
				stop()

				if w.epoch() == first || w.hits.Load() < 100 {
					t.Errorf("the run proves little: epochs %d to %d, %d hits", first, w.epoch(), w.hits.Load())
				}
				harness.Expect(t, harness.DialWire(t, c.Nodes[0].Addr()), "GET job", `"kept"`, "SELECT 1", "OK", "SET fresh v", "OK")
			})
		})
	}
}

type cacheWorld struct {
	*testcluster.InProcess
	t     *testing.T
	seed  uint64
	dirs  []string
	addrs []atomic.Value // of the client ports, which change with a restart
	hits  atomic.Int64
	done  atomic.Bool
}

func startCacheWorld(t *testing.T, c *testcluster.InProcess, nodes int, seed uint64) *cacheWorld {
	w := &cacheWorld{InProcess: c, t: t, seed: seed, addrs: make([]atomic.Value, nodes)}
	for i := range nodes {
		w.dirs = append(w.dirs, t.TempDir())
		c.Join(w.listen(i))
	}
	c.Await("a healthy cluster", func() bool { return c.Healthy(3) })
	c.Network.Set(sim.Options{})
	return w
}

func (w *cacheWorld) listen(i int) *server.Server {
	flags := append(cacheFlags("auto"), "--evict-db", "1,2,3,4", "--cluster-enabled", "yes", "--auto-split", "no", "--cluster-write-timeout", "2s")
	if len(w.Nodes) > 0 {
		flags = append(flags, "--join", w.BusAddr((i+1)%len(w.Nodes)))
	}
	srv := w.Listen(w.dirs[i], flags...)
	w.addrs[i].Store(srv.Addr())
	return srv
}

func (w *cacheWorld) id(i int) cluster.NodeID { return w.Nodes[i].Node().ID() }

func (w *cacheWorld) firstPartition() cluster.Partition {
	topology := w.Nodes[0].Node().Topology()
	return topology.Partition(topology.Layout().Cache().First())
}

func (w *cacheWorld) epoch() uint64 { return w.firstPartition().Epoch }

// voters returns the nodes that store the first cache partition, with its leader first.
func (w *cacheWorld) voters() []int {
	return w.votersOf(w.Nodes[0].Node().Topology().Layout().Cache().First())
}

func (w *cacheWorld) votersOf(p int) (list []int) {
	part := w.Nodes[0].Node().Topology().Partition(p)
	for i := range w.Nodes {
		if w.id(i) == part.Leader {
			list = slices.Insert(list, 0, i)
		} else if slices.ContainsFunc(part.Replicas, func(r cluster.Replica) bool { return r.Node == w.id(i) }) {
			list = append(list, i)
		}
	}
	return list
}

// faults returns one fault of each kind, in the order of the seed.
func (w *cacheWorld) faults() []func() {
	list := []func(){
		func() { w.crash(w.voters()[:1]) },
		func() { w.crash(w.voters()) },
		func() { w.isolate(w.voters()[:1], 3*time.Second) },
		func() { // two of five nodes are away until their partition has restarted without them
			w.isolate(w.voters(), map[int]time.Duration{3: 15 * time.Second, 5: 36 * time.Second}[len(w.Nodes)])
		},
		func() { // the replica that was fenced outlives its survivor
			voters := w.voters()
			w.Network.Pause(w.id(voters[0]))
			time.Sleep(3 * time.Second)
			w.Network.Crash(w.id(voters[1]))
			w.Network.Resume(w.id(voters[0]))
			w.crash(voters[1:2])
		},
		func() { // its replicas move to other nodes, if there are any
			id, admin := w.id(w.voters()[0]), harness.DialWire(w.t, w.Nodes[0].Addr())
			admin.Do(w.t, "NODE DRAIN "+id)
			time.Sleep(5 * time.Second)
			admin.Do(w.t, "NODE UNDRAIN "+id)
		},
	}
	rand.New(rand.NewPCG(w.seed, 0)).Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	return list
}

func (w *cacheWorld) crash(nodes []int) {
	for _, i := range nodes {
		w.Network.Crash(w.id(i))
	}
	for _, i := range nodes {
		testcluster.CloseServers(0, w.Nodes[i])
	}
	time.Sleep(2 * time.Second)
	for _, i := range nodes {
		srv := w.listen(i)
		if err := srv.OpenCluster(); err != nil {
			w.t.Fatal(err)
		}
		w.Nodes[i] = srv
	}
}

func (w *cacheWorld) isolate(nodes []int, d time.Duration) {
	var inside, outside []cluster.NodeID
	for i := range w.Nodes {
		if slices.Contains(nodes, i) {
			inside = append(inside, w.id(i))
		} else {
			outside = append(outside, w.id(i))
		}
	}
	w.Network.Partition(inside, outside)
	time.Sleep(d)
	w.Network.HealAll()
}

// cachedKey is what the clients know about a key.
type cachedKey struct {
	name string

	mu      sync.Mutex
	floor   int          // older versions were replaced or removed
	unknown map[int]bool // versions whose write may still arrive
	gone    map[int]bool // versions that a client has seen, and then missed
	seen    int
}

func (w *cacheWorld) startClients() (stop func()) {
	var clients sync.WaitGroup
	var keys []*cachedKey
	for style := range 2 * cacheStyles {
		k := &cachedKey{name: fmt.Sprint("page:", style), unknown: map[int]bool{}, gone: map[int]bool{}}
		keys = append(keys, k)
		clients.Go(func() { w.write(k, style) })
	}
	for node := range w.addrs {
		clients.Go(func() {
			c := &cacheClient{world: w, node: node}
			defer c.close()
			for i := 0; !w.done.Load(); i++ {
				w.read(c, keys[i%len(keys)])
				time.Sleep(40 * time.Millisecond)
			}
		})
	}
	return func() {
		w.done.Store(true)
		clients.Wait()
	}
}

func (w *cacheWorld) read(c *cacheClient, k *cachedKey) {
	k.mu.Lock()
	floor, seen, gone := k.floor, k.seen, len(k.gone) > 0 && k.gone[k.seen]
	k.mu.Unlock()
	reply, ok := c.do("GET " + k.name)
	if !ok {
		return
	}

	k.mu.Lock()
	defer k.mu.Unlock()
	version, err := strconv.Atoi(string(reply.Str))
	if err != nil {
		k.gone[seen] = true
		return
	}
	w.hits.Add(1)
	if version < floor && !k.unknown[version] || version == seen && gone {
		w.t.Errorf("node %d returned version %d of %s, which was removed; the floor is %d", c.node, version, k.name, floor)
	}
	k.seen = max(k.seen, version)
}

const cacheStyles = 5

// write stores and removes versions of a key until the run ends.
func (w *cacheWorld) write(k *cachedKey, style int) {
	rnd := rand.New(rand.NewPCG(w.seed, uint64(style)))
	c := &cacheClient{world: w}
	defer c.close()
	pause := func() { time.Sleep(time.Duration(rnd.IntN(600)) * time.Millisecond) }

	for version := 1; !w.done.Load(); version++ {
		if rnd.IntN(4) == 0 {
			c.close()
			c.node = rnd.IntN(len(w.addrs))
		}
		expand := strings.NewReplacer("$k", k.name, "$v", strconv.Itoa(version)).Replace
		run := func(lines string) (protocol.Reply, bool) { return c.do(strings.Split(expand(lines), ";")...) }

		k.mu.Lock()
		k.unknown[version] = true
		k.mu.Unlock()
		store := [cacheStyles]string{
			"SET $k $v",
			"MSET other:$k $v $k $v",
			"LEASEFILL $k * VALUE $v TAGS 1 tag:$k",
			"MULTI;SADD tag:$k $k;SET $k $v;EXEC",
			"LEASE $k FOR 60000",
		}[style%cacheStyles]
		stored, ok := run(store)
		k.mu.Lock()
		k.unknown[version] = !ok
		k.mu.Unlock()
		if pause(); !ok {
			continue
		}

		switch style % cacheStyles {
		case 0:
			_, ok = run("DEL $k")
		case 1:
			_, ok = run("MULTI;DEL other:$k;DEL $k;EXEC")
		case 2:
			_, ok = run("INVALIDATETAG tag:$k")
		case 3: // a library that finds no tag set deletes nothing
			var members protocol.Reply
			if members, ok = run("SMEMBERS tag:$k"); ok && len(members.Elems) > 0 {
				_, ok = run("DEL $k tag:$k")
			}
		case 4: // a slow loader fills after the invalidation, while another one holds a lease
			_, ok = run("INVALIDATE $k")
		}
		if ok {
			k.mu.Lock()
			k.floor = version + 1
			k.mu.Unlock()
		}
		if pause(); ok && len(stored.Elems) > 2 && style%cacheStyles == 4 {
			run("LEASE $k FOR 100")
			run(fmt.Sprintf("LEASEFILL $k %s VALUE $v", stored.Elems[2].Str))
			pause()
		}
	}
}

// cacheClient is a connection to database 1 of one node, which reconnects after any failure.
type cacheClient struct {
	world *cacheWorld
	node  int
	wire  *harness.Wire
}

// do sends commands and returns the last reply. ok is false if any of them has failed.
func (c *cacheClient) do(lines ...string) (last protocol.Reply, ok bool) {
	if c.wire == nil {
		conn, err := testcluster.Dial(c.world.addrs[c.node].Load().(string))
		if err != nil {
			return last, false
		}
		c.wire = &harness.Wire{Conn: conn, In: protocol.NewDecoder(conn)}
		if _, ok := c.do("SELECT 1"); !ok {
			return last, false
		}
	}

	c.wire.Conn.SetDeadline(time.Now().Add(20 * time.Second))
	for _, line := range lines {
		c.wire.Send(strings.Fields(line)...)
	}
	for range lines {
		var err error
		if last, err = c.wire.In.Read(); err != nil || strings.Contains(protocol.Format(last), "(error)") {
			c.close()
			return last, false
		}
	}
	return last, true
}

func (c *cacheClient) close() {
	if c.wire != nil {
		c.wire.Conn.Close()
		c.wire = nil
	}
}

func TestCacheServesWhileAllDisksAreFull(t *testing.T) {
	testcluster.RunVirtual(t, func(t *testing.T, c *testcluster.InProcess) {
		var disks []*simdisk.Disk
		c.Options.AdjustCluster = func(o *cluster.Options) {
			disks = append(disks, simdisk.New())
			o.LogFS = disks[len(disks)-1]
		}
		world := startCacheWorld(t, c, 3, 0)
		w := harness.DialWire(t, c.Nodes[0].Addr()).WithPreciseErrors(t)
		w.Run(t, "SELECT 1; SET page old; SELECT 0")

		// The simulated disk holds only the WAL. A node also probes its data directory, and retries the WAL
		// whenever that succeeds. A directory in place of the reserve makes every probe fail.
		synctest.Wait() // no probe is running
		for i, disk := range disks {
			disk.Fill()
			reserve := filepath.Join(world.dirs[i], "reserve")
			if err := errors.Join(os.Remove(reserve), os.MkdirAll(filepath.Join(reserve, "occupied"), 0o700)); err != nil {
				t.Fatal(err)
			}
		}
		refusesJobs := func() bool { return strings.Contains(w.Do(t, "RPUSH jobs "+strings.Repeat("x", 8000)), "MISCONF") }
		c.Await("a refused job", refusesJobs)
		time.Sleep(time.Minute)
		if !refusesJobs() {
			t.Fatal("jobs are no longer refused with MISCONF")
		}

		for i, node := range c.Nodes {
			key := fmt.Sprint("page", i)
			harness.Expect(t, harness.DialWire(t, node.Addr()), "SELECT 1", "OK", "GET page", `"old"`, "SET "+key+" new", "OK",
				"MULTI", "OK", "DEL "+key, "QUEUED", "EXEC", "1) (integer) 1")
		}
	})
}
