package main

import (
	"bufio"
	"bytes"
	"cmp"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/internal/loadgen"
)

const featuresChapter = "features"

var featuresSection = section{
	title: "Pub/sub, tracking and data types",
	method: "Each [workload](../../tests/bench/WORKLOADS.md#features) runs on a standalone node, with a small and a large input. " +
		"The results are CPU microseconds per request, and include the delivery of all messages.",
	chapters: []string{featuresChapter},
	notes:    "A result without a ratio has no baseline, because the Redis server was built without the JSON and Bloom filter modules.",
}

// featureLoad is a workload that may need listening clients.
type featureLoad struct {
	commandLoad
	factor int // of the large size to the small one

	listen   string // as many clients as the size send this command, and each receives a message per request
	tracked  bool   // the requests' connections track keys, and redirect their invalidations to one client
	notified bool   // that client receives as many invalidations per request as the size
}

func (f featureLoad) each(loads ...[]commandLoad) (all []featureLoad) {
	for _, l := range slices.Concat(loads...) {
		f.commandLoad = l
		small, large := f, f
		if large.size *= f.factor; l.keys == keysFromSize {
			small.keys, large.keys = small.size, large.size
		}
		all = append(all, small, large)
	}
	return all
}

func featureLoads() []featureLoad {
	single := commandLoad{size: 100, unit: "subscribers", depth: 1, conns: 1}
	subscribers := commandLoad{size: 100, unit: "subscribers", depth: 1, fewest: 10 * timedConns} // so that messages share writes
	keys := commandLoad{size: 1000, unit: "keys", keys: keysFromSize, perKey: "SET k:$i " + hundredBytes}
	batch := commandLoad{size: 10, unit: "keys", depth: 1, refill: "MGET [ k:$u ]"}
	stream := commandLoad{size: 100, unit: "entries", keys: keysFromSize, perKey: "XADD a $i-0 field " + hundredBytes, setup: "XGROUP CREATE a g 0"}
	pending := stream.withSetup("XREADGROUP GROUP g c STREAMS a >")
	document := commandLoad{size: 10, unit: "objects",
		setup: `JSON.SET a $$ {"items":[]};JSON.ARRAPPEND a $$.items [ {"id":$j,"name":"item$j","price":$r.5,"tags":["a","b"]} ]`}
	filter := commandLoad{size: 1000, unit: "items", keys: keysFromSize, setup: "BF.RESERVE a 0.01 $n;BF.MADD a [ m$h ];BF.MADD grown [ m$h ]"}
	scored := commandLoad{size: 100, unit: "members", setup: "ZADD a [ $j m$j ]"}
	counted := commandLoad{size: 1000, unit: "elements", setup: "PFADD a [ m$j ]"}
	bitmaps := commandLoad{size: 10_000, unit: "B", setup: "SET a $v;SET b $v"}
	return slices.Concat(
		featureLoad{factor: 10, listen: "SUBSCRIBE k:1"}.each(
			single.with("PUBLISH by one client = PUBLISH k:1 "+hundredBytes, "PUBLISH of 10 KB by one client = PUBLISH k:1 "+strings.Repeat(hundredBytes, 100)),
			subscribers.with("PUBLISH by 50 clients = PUBLISH k:1 "+hundredBytes)),
		featureLoad{factor: 10, listen: "CLIENT TRACKING ON BCAST PREFIX k"}.each(subscribers.with("SET with BCAST tracking = SET k:$i value")),
		featureLoad{factor: 100, tracked: true}.each(keys.with("GET with tracking = GET k:$k")),
		featureLoad{factor: 10, tracked: true, notified: true}.each(batch.with("MSET of tracked keys = MSET [ k:$u value ]")),
		featureLoad{factor: 100}.each(
			scored.with("ZINCRBY a 7 m$r"), counted.with("PFADD a m$r"), bitmaps.with("BITCOUNT a", "BITOP AND to a b"),
			stream.onCopies().with("XREADGROUP GROUP g c COUNT 1 STREAMS c:$g >"),
			pending.onCopies().with("XACK c:$g g $e-0"),
			pending.with("XAUTOCLAIM of 10 = XAUTOCLAIM a g d 0 $r-0 COUNT 10"),
			document.pipelined(1).withPayload("JSON.GET", "a").with("JSON.SET of a document = JSON.SET to $$ $p", "JSON.GET of a document = JSON.GET a",
				"JSON.GET with a filter = JSON.GET a $$.items[?(@.id==$r)].name"),
			document.with("JSON.GET of a field = JSON.GET a $$.items[-$r].name", "JSON.NUMINCRBY a $$.items[-$r].id 1"),
			filter.with("BF.ADD a m$r", "BF.EXISTS a m$r", "BF.EXISTS on a grown filter = BF.EXISTS grown m$r")),
	)
}

// features measures pub/sub, tracking and the commands of several data types on a standalone node.
func (b *bench) features() error {
	var servers lineup
	defer servers.close()
	if err := servers.addStandalone(b.standaloneSpecs()); err != nil {
		return err
	}
	for _, l := range featureLoads() {
		b.measureRow(featuresChapter, l.name(), func() error {
			for _, p := range servers {
				p.audience = new(audience)
				defer p.audience.close()
				if err := l.attach(p); err != nil {
					return fmt.Errorf("%s: listeners: %w", p.name, err)
				}
			}
			return b.compareLoad(featuresChapter, l.commandLoad, servers)
		})
	}
	return nil
}

// attach connects the workload's clients. New connections end the tracking of the previous workload.
func (f featureLoad) attach(p *endpoint) error {
	if err := p.connect(cmp.Or(f.conns, timedConns)); err != nil {
		return err
	}
	if f.listen != "" || f.notified {
		p.audience.perRequest = f.size
	}
	for i := 0; f.listen != "" && i < f.size; i++ {
		if _, err := p.audience.add(p.addrs[0], f.listen); err != nil {
			return err
		}
	}
	if !f.tracked {
		return nil
	}
	id, err := p.audience.add(p.addrs[0], "CLIENT ID")
	command := appendCommand(nil, []string{"CLIENT", "TRACKING", "ON", "REDIRECT", strings.TrimPrefix(id, ":")})
	for i := 0; err == nil && i < len(p.sockets); i++ {
		err = p.sockets[i : i+1].send(&sequence{requests: &texts{command, []int{len(command)}}, left: 1, depth: 1, sent: make([]time.Time, 1)})
	}
	return err
}

// audience is a set of clients that count the messages they receive. It counts colons, because Redis combines
// invalidations and each channel or key has exactly one.
type audience struct {
	conns      []net.Conn
	perRequest int
	missing    atomic.Int64
}

// add connects a RESP3 client that sends a command and then listens. It returns the last line of the reply.
func (a *audience) add(addr, command string) (reply string, err error) {
	c, err := net.Dial("tcp", addr)
	if err != nil {
		return "", err
	}
	a.conns = append(a.conns, c)
	if _, err := fmt.Fprintf(c, "HELLO 3\r\n%s\r\nPING\r\n", command); err != nil {
		return "", err
	}
	for lines := bufio.NewScanner(c); lines.Scan(); reply = lines.Text() {
		if lines.Text() == "+PONG" {
			go io.Copy(a, c) //nolint:errcheck // await reports missing messages
			return reply, nil
		}
	}
	return "", io.ErrUnexpectedEOF
}

// Write counts received messages.
func (a *audience) Write(p []byte) (int, error) {
	a.missing.Add(-int64(bytes.Count(p, []byte{':'})))
	return len(p), nil
}

// await waits for the messages of more requests. a may be nil.
func (a *audience) await(requests int) error {
	if a == nil {
		return nil
	}
	a.missing.Add(int64(requests * a.perRequest))
	for start := time.Now(); a.missing.Load() > 0; time.Sleep(time.Millisecond) {
		if time.Since(start) > loadgen.ReplyTimeout {
			return fmt.Errorf("%d messages did not arrive", a.missing.Load())
		}
	}
	return nil
}

func (a *audience) close() {
	for _, c := range a.conns {
		c.Close()
	}
}

// featureRow returns the CPU time of a workload, which may have no baseline.
func featureRow(what string, sides []*contender) row {
	if len(sides) > 1 {
		return bestRow(featuresChapter, what, cpuMetric, sides)
	}
	got := sides[0].got[cpuMetric]
	return row{Chapter: featuresChapter, What: what, Unit: units[cpuMetric], Ours: median(got), RawOurs: got}
}

// featuresTable shows both sizes of a workload in one line.
func featuresTable(rows []row) string {
	t := table{corner: "Workload"}
	for _, w := range rows {
		parts := strings.Split(w.What, ", ") // the label, the size and the client's settings
		input, result := "Small input", "CPU us, small"
		if slices.Contains(t.rows, parts[0]) {
			input, result = "Large input", "CPU us, large"
		}
		t.set(parts[0], input, parts[1])
		t.set(parts[0], result, cell(w))
	}
	return t.markdown()
}
