package main

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/port"
)

// The mirror chapter: three nodes send copies of their sessions to another cluster, of one node.

const (
	mirrorRate    = 5000 // sessions written a second
	mirrorFor     = 20 * time.Second
	mirrorProbe   = 20 * time.Millisecond // between the sessions whose way is timed
	mirrorKeys    = 1_000_000             // changed while the clusters are apart,
	mirrorTimes   = 10                    // so often each
	mirrorApart   = 10 * time.Minute
	mirrorMemory  = 512 << 20 // maxmemory of each node
	mirrorPatient = 3 * time.Minute
	oneWay        = 25 * time.Millisecond
)

// regions are a cluster and the one that it mirrors to.
type regions struct {
	home  target
	away  target
	proxy *proxy // between them
	at    string // where the proxy listens
}

func (r *regions) close() {
	r.home.close()
	r.away.close()
	if r.proxy != nil {
		r.proxy.close()
	}
}

func (b *bench) startRegions() (r *regions, err error) {
	r = &regions{}
	bound := []string{"--maxmemory", strconv.Itoa(mirrorMemory)}
	if r.home, err = b.threeNodes(0, bound...); err != nil {
		return nil, err
	}
	proxyPort, err := port.Free()
	if err == nil {
		r.at = fmt.Sprintf("127.0.0.1:%d", proxyPort)
		r.away, err = b.startCluster(1, 0, append(bound, "--replicas", "1")...)
	}
	if err != nil {
		r.home.close()
	}
	return r, err
}

// join has the sessions mirrored over a way that takes so long.
func (r *regions) join(delay time.Duration) (err error) {
	if r.proxy != nil {
		r.proxy.close()
	}
	if r.proxy, err = listenFor(r.away.nodes[0].Addr, r.at, delay); err != nil {
		return err
	}
	return r.ask("MIRROR", "ADD", "away", r.at, "PREFIX", "session:")
}

func (r *regions) ask(words ...string) error {
	c, err := peer.Dial(r.home.nodes[0].Addr)
	if err != nil {
		return err
	}
	defer c.Close()
	_, err = c.Do(words...)
	return err
}

// mirrors measures how late copies are, what they cost, and what an outage leaves to be sent.
func (b *bench) mirrors() error {
	r, err := b.startRegions()
	if err != nil {
		return err
	}
	defer r.close()
	for _, delay := range []time.Duration{0, oneWay} {
		if err := r.join(delay); err != nil {
			return err
		}
		late, err := r.lateness()
		if err != nil {
			return err
		}
		what := "no network delay"
		if delay > 0 {
			what = fmt.Sprintf("a one-way network delay of %d ms", delay.Milliseconds())
		}
		w := row{Chapter: "mirrors", What: "p99 mirroring lag at 5,000 writes per second, with " + what, Unit: "ms", Ours: late.quantile(99), Note: fmt.Sprintf("median lag: %.0f ms", late.quantile(50))}
		w.Target, w.Met = limit(w.Ours, float64((time.Second + 2*delay).Milliseconds()), 0)
		b.report.add(w)
	}
	return b.apart(r)
}

// lateness writes sessions and times how long some of them take to the other cluster.
func (r *regions) lateness() (late latencies, err error) {
	writer, err := peer.Dial(r.home.nodes[0].Addr)
	if err != nil {
		return late, err
	}
	defer writer.Close()
	reader, err := peer.Dial(r.away.nodes[0].Addr)
	if err != nil {
		return late, err
	}
	defer reader.Close()
	began, written := time.Now(), map[string]time.Time{}
	var waiting []string
	for i := 0; time.Since(began) < mirrorFor; i++ {
		due := began.Add(time.Duration(i) * mirrorProbe)
		time.Sleep(time.Until(due))
		probe := fmt.Sprint("session:probe:", began.UnixNano(), ":", i)
		each := int(mirrorRate * mirrorProbe / time.Second)
		for k := range each - 1 {
			writer.Queue("SET", fmt.Sprint("session:", (i*each+k)%100_000), hundredBytes, "EX", "1000")
		}
		writer.Queue("SET", probe, "x", "EX", "1000")
		written[probe] = time.Now()
		waiting = append(waiting, probe)
		if err := drain(writer, each); err != nil {
			return late, err
		}
		for len(waiting) > 0 { // those that have come, in about their order
			n, err := reader.Int("EXISTS", waiting[0])
			if err != nil {
				return late, err
			}
			if n == 0 {
				break
			}
			late.ms = append(late.ms, float64(time.Since(written[waiting[0]]).Microseconds())/1000)
			waiting = waiting[1:]
		}
	}
	return late, nil
}

// drain sends what is queued, and reads so many answers.
func drain(c *peer.Client, n int) error {
	err := c.Flush()
	for ; n > 0 && err == nil; n-- {
		_, err = c.Read()
	}
	return err
}

// apart changes sessions again and again while the other cluster cannot be reached.
func (b *bench) apart(r *regions) error {
	keys, lasts := mirrorKeys, mirrorApart
	if b.quick {
		keys, lasts = keys/10, lasts/30
	}
	if err := r.join(0); err != nil {
		return err
	}
	if _, err := r.settled(); err != nil {
		return err
	}
	before, err := r.figures()
	if err != nil {
		return err
	}
	r.proxy.close()
	away, err := peer.Dial(r.away.nodes[0].Addr)
	if err != nil {
		return err
	}
	defer away.Close()
	if _, err := away.Do("CLIENT", "KILL", "TYPE", "normal", "SKIPME", "yes"); err != nil {
		return err
	}
	writer, err := peer.Dial(r.home.nodes[0].Addr)
	if err != nil {
		return err
	}
	defer writer.Close()
	peak, began := r.watchMemory(), time.Now()
	for i := 0; i < keys*mirrorTimes; i += 1000 {
		time.Sleep(time.Until(began.Add(lasts / time.Duration(keys*mirrorTimes) * time.Duration(i))))
		for k := range 1000 {
			writer.Queue("SET", fmt.Sprint("session:apart:", (i+k)%keys), hundredBytes)
		}
		if err := drain(writer, 1000); err != nil {
			return err
		}
	}
	if r.proxy, err = listenFor(r.away.nodes[0].Addr, r.at, 0); err != nil {
		return err
	}
	took, err := r.settled()
	if err != nil {
		return err
	}
	after, err := r.figures()
	if err != nil {
		return err
	}
	w := row{Chapter: "mirrors", What: fmt.Sprintf("updates sent per key after an outage in which %d keys were each overwritten %d times", keys, mirrorTimes), Unit: "x",
		Ours: float64(after-before) / float64(keys), Note: fmt.Sprintf("catch-up took %.1f s", took.Seconds())}
	w.Target, w.Met = limit(w.Ours, 1.01, 0)
	b.report.add(w)
	for i, rss := range peak() {
		w := row{Chapter: "mirrors", What: "peak memory per node in the " + []string{"source", "target"}[i] + " cluster", Unit: "RSS MiB", Ours: float64(rss) / (1 << 20)}
		w.Target, w.Met = limit(w.Ours, mirrorMemory>>20+24, 0)
		b.report.add(w)
	}
	return nil
}

// watchMemory samples the nodes' memory until peak is called, which returns the most that one at home and the one
// away have had.
func (r *regions) watchMemory() (peak func() [2]int64) {
	stop, most := make(chan struct{}), make(chan [2]int64)
	go func() {
		var seen [2]int64
		for {
			for i, p := range slices.Concat(r.home.nodes, r.away.nodes) {
				rss, _ := p.RSS() // a node that has ended fails the run elsewhere
				seen[i/len(r.home.nodes)] = max(seen[i/len(r.home.nodes)], rss)
			}
			select {
			case <-stop:
				most <- seen
				return
			case <-time.After(100 * time.Millisecond):
			}
		}
	}()
	return func() [2]int64 {
		close(stop)
		return <-most
	}
}

// figures is how many keys were sent.
func (r *regions) figures() (sent int64, err error) {
	c, err := peer.Dial(r.home.nodes[0].Addr)
	if err != nil {
		return 0, err
	}
	defer c.Close()
	list, err := c.Do("MIRROR", "LIST")
	if err != nil {
		return 0, err
	}
	row, _ := list.([]any)[0].([]any)
	i := slices.IndexFunc(row, func(v any) bool { return v == "sent" })
	n, there := row[i+1].(int64)
	if !there {
		return 0, fmt.Errorf("MIRROR LIST: %v", row)
	}
	return n, nil
}

// settled waits until the other cluster has all.
func (r *regions) settled() (took time.Duration, err error) {
	c, err := peer.Dial(r.home.nodes[0].Addr)
	if err != nil {
		return 0, err
	}
	defer c.Close()
	for began := time.Now(); time.Since(began) < mirrorPatient; time.Sleep(50 * time.Millisecond) {
		list, err := c.Do("MIRROR", "LIST")
		if err != nil {
			return 0, err
		}
		if strings.Contains(fmt.Sprint(list), "to-send 0 ") {
			return time.Since(began), nil
		}
	}
	return 0, fmt.Errorf("after %s the other cluster has not all", mirrorPatient)
}

const noMirror = "cached without a mirror"

// besideMirror sets writes of keys that are not mirrored beside a cluster without a mirror.
func (b *bench) besideMirror() error {
	r, err := b.startRegions()
	if err != nil {
		return err
	}
	defer r.close()
	if err := r.join(0); err != nil {
		return err
	}
	plain, err := b.threeNodes(0, "--maxmemory", strconv.Itoa(mirrorMemory))
	if err != nil {
		return err
	}
	defer plain.close()
	w := b.scaled(newWay("set", 50, 16, 300_000))
	w.chapter, w.where = "unmirrored", ", unmirrored keys"
	var sides []*contender
	for _, t := range []target{r.home, plain} {
		leads, err := leaders(t)
		if err != nil {
			return err
		}
		sides = append(sides, &contender{t: t, run: byDrive(clusterDrive(w, leads))})
	}
	sides[1].name = noMirror
	return b.pairRows(w, sides)
}
