package replication

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// floodedDeletions exceeds the tombstones that a region of newRegions can hold.
const floodedDeletions = 22_000

// regions are two clusters that mirror their sessions to each other.
type regions struct {
	t        *testing.T
	clusters [2]*testcluster.InProcess
	wires    [2]*harness.Wire
	ways     [2]*detour // from each region to the other
}

func newRegions(t *testing.T) *regions {
	r := &regions{t: t}
	for i := range r.clusters {
		r.clusters[i] = lone(t, "--partitions", "1", "--maxmemory", "32mb", "--maxmemory-policy", "noeviction")
		r.wires[i] = harness.DialWire(t, r.clusters[i].Nodes[0].Addr())
	}
	for i, w := range r.wires {
		r.ways[i] = newDetour(t, r.clusters[1-i].Nodes[0].Addr())
		harness.Expect(t, w, fmt.Sprintf("MIRROR ADD other %s PREFIX session:", r.ways[i].Addr()), "OK")
	}
	r.settle()
	return r
}

func (r *regions) cut() {
	for _, way := range r.ways {
		way.lead("")
	}
	time.Sleep(roundEvery) // the last round ends
}

// heal restores the link from one region, lets it catch up, and then restores the other.
func (r *regions) heal(first int) {
	for _, i := range []int{first, 1 - first} {
		r.ways[i].lead(r.clusters[1-i].Nodes[0].Addr())
		r.awaitSent(i)
	}
	r.settle()
}

func (r *regions) awaitSent(i int) {
	r.t.Helper()
	r.clusters[i].Await("nothing is left to send", func() bool {
		return mirrorFigure(r.t, r.wires[i], "to-send") == 0 && mirrorFigure(r.t, r.wires[i], "refused") == 0
	})
}

func (r *regions) settle() {
	r.t.Helper()
	r.awaitSent(0)
	r.awaitSent(1)
}

// age waits until both regions know that their writes were delivered, and have released their tombstones.
func (r *regions) age() {
	r.settle()
	time.Sleep(cursorsLogged)
}

func (r *regions) flood(i int) { r.wires[i].Each(r.t, floodedDeletions, "DEL session:flood:%d") }

func (r *regions) expectBoth(command, want string) {
	r.t.Helper()
	for i, w := range r.wires {
		if got := w.Do(r.t, command); got != want {
			r.t.Errorf("region %d: %s: %s, want %s", i, command, got, want)
		}
	}
}

// TestMirrorModelOfTwoRegions writes, deletes and extends sessions in two regions. The last write or deletion must
// win in both, whatever happens to the TTLs. Some outages have more deletions than tombstones.
func TestMirrorModelOfTwoRegions(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	if suite.RunsAlone(t) {
		return
	}
	const keys = 40
	r, random := newRegions(t), rand.New(rand.NewPCG(suite.Seed(t), 2))
	want := map[string]string{}

	for round := 0; round < suite.Nightly(4, 16) && !t.Failed(); round++ {
		outage, flooded := round > 0, round%2 == 1
		forgetful := random.IntN(2)
		if outage {
			r.age()
			r.cut()
		}
		if flooded {
			r.flood(forgetful)
		}

		var history []string
		unsent := map[string]bool{} // written during this round in the region that has room for tombstones
		for step := range 3 * keys {
			i, key := random.IntN(2), fmt.Sprint("session:", random.IntN(keys))
			w, value := r.wires[i], fmt.Sprint(round, "-", step)
			var command string

			switch kind := random.IntN(10); {
			case kind < 2:
				command, want[key] = fmt.Sprintf("SET %s %s EX 100000", key, value), `"`+value+`"`
				unsent[key] = unsent[key] || i != forgetful
			case kind == 2:
				w.Each(t, 2000, "SET "+key+" %d") // far more than one write per millisecond
				command, want[key] = fmt.Sprintf("SET %s %s", key, value), `"`+value+`"`
				unsent[key] = unsent[key] || i != forgetful
			case kind < 5 && flooded && i == forgetful && unsent[key]:
				continue // it cannot be decided; see TestMirrorReportsWhatItCannotDecide
			case kind < 5:
				command, want[key] = "DEL "+key, "(nil)"
			default:
				ttl := 50_000 + random.IntN(100_000)
				command = []string{
					fmt.Sprintf("EXPIRE %s %d", key, ttl), fmt.Sprintf("GETEX %s EX %d", key, ttl), "PERSIST " + key,
					fmt.Sprintf("EVAL return(redis.call('expire',KEYS[1],%d)) 1 %s", ttl, key),
				}[random.IntN(4)]
			}

			history = append(history, fmt.Sprintf("%d: %s: %s", i, command, w.Do(t, command)))
			time.Sleep(2 * time.Millisecond) // stamps order the writes of different regions
		}
		r.heal(random.IntN(2))

		for key, value := range want {
			r.expectBoth("GET "+key, value)
			r.expectBoth("PEXPIRETIME "+key, r.wires[0].Do(t, "PEXPIRETIME "+key))
		}
		if t.Failed() {
			t.Logf("round %d, flooded: %t in region %d:\n%s", round, flooded, forgetful, strings.Join(history, "\n"))
		}
	}
}

func TestMirrorKeepsASlidingSessionAliveInBothRegions(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	if suite.RunsAlone(t) {
		return
	}
	r := newRegions(t)
	east, west := r.wires[0], r.wires[1]
	harness.Expect(t, east, "SET session:slides x", "OK", "PEXPIRE session:slides 8000", "(integer) 1", "SET session:ends x EX 1000", "OK")
	r.age()

	// Both keys expire in the east while the west extends them, but only one was meant to.
	r.cut()
	harness.Expect(t, west, "EXPIRE session:slides 2000", "(integer) 1")
	harness.Expect(t, east, "PEXPIRE session:ends 1", "(integer) 1")
	time.Sleep(2 * time.Millisecond)
	harness.Expect(t, west, "EXPIRE session:ends 2000", "(integer) 1")
	r.flood(0) // the sweep for these deletions must spare the key that has merely expired
	east.AwaitReply(t, "EXISTS session:slides session:ends", "(integer) 0")
	r.heal(0)

	r.expectBoth("GET session:slides", `"x"`)
	r.expectBoth("GET session:ends", "(nil)")
}

func TestMirrorReportsWhatItCannotDecide(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	if suite.RunsAlone(t) {
		return
	}
	r := newRegions(t)
	east, west := r.wires[0], r.wires[1]
	r.cut()
	harness.Expect(t, west, "SET session:1 x", "OK")
	r.flood(0)
	harness.Expect(t, east, "DEL session:1", "(integer) 0")
	time.Sleep(5 * time.Second) // a change that arrives sooner was only on its way
	r.heal(0)

	r.expectBoth("GET session:1", `"x"`)
	if got := east.Do(t, "NODE STATUS"); !strings.Contains(got, "deleted keys may exist again") {
		t.Errorf("NODE STATUS: %s", got)
	}
}

func TestMirrorCountsAndExplainsAnOverwrittenQueue(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	if suite.RunsAlone(t) {
		return
	}
	r := newRegions(t)
	east, west := r.wires[0], r.wires[1]
	harness.Expect(t, east, "RPUSH session:queue old1 old2", "(integer) 2")
	r.settle()

	for first := range 2 { // the west's change is replaced, or the east ignores it
		r.cut()
		west.Do(t, "RPUSH session:queue new")
		time.Sleep(2 * time.Millisecond)
		east.Do(t, "LMOVE session:queue session:queue LEFT RIGHT")
		r.heal(first)

		if lost := [2]int64{mirrorFigure(t, east, "lost"), mirrorFigure(t, west, "lost")}; lost != [2]int64{0, int64(first + 1)} {
			t.Errorf("lost writes: %v", lost)
		}
	}

	if got := west.Do(t, "NODE EXPLAIN session:queue"); !strings.Contains(got, "by the cluster of mirror") || !strings.Contains(got, "other") {
		t.Errorf("NODE EXPLAIN: %s", got)
	}
}

func TestMirrorHealsAStampThatHasRunIntoTheFuture(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	if suite.RunsAlone(t) {
		return
	}
	l := connectClusters(t, lone(t), lone(t))
	// Until a mirror has reached its target, the source gives each write a higher stamp.
	l.way.lead("")
	harness.Expect(t, l.home, fmt.Sprintf("MIRROR ADD m %s PREFIX session:", l.way.Addr()), "OK")
	time.Sleep(cursorsLogged)
	l.home.Each(t, 150_000, "SET session:busy %d")
	harness.Expect(t, l.home, "SET session:busy last", "OK", "SET session:other x", "OK")

	l.way.lead(l.to.Nodes[0].Addr())
	l.away.AwaitReply(t, "MGET session:busy session:other", "1) \"last\"\n2) \"x\"")
}
