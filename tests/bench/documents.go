package main

import (
	"fmt"

	"github.com/cachedserver/cached/internal/test/peer"
)

// beside is a command and the plain one that does the same for a value without a form, on the
// same server.
type beside struct {
	what, peer  string
	ours, plain func(i int) [][]string
	distinct    int // requests
	depths      []int
	total       int     // requests of a run without a pipeline
	goal        float64 // processor time against the peer's
}

// order is a document of a kilobyte, as shops keep them; no two are the same.
func order(i int) string {
	return fmt.Sprintf(`{"id":"ord-%08d","created":"2026-03-14T09:%02d:%02dZ","status":"shipped","currency":"EUR","total":%d.5,"paid":true,`+
		`"customer":{"id":%d,"name":"Maria Keller","email":"maria.keller.%d@example.com","phone":"+49 511 555 0142","language":"de","company":null},`+
		`"shipping":{"street":"Lange Straße 14","city":"Hannover","postcode":"30159","country":"DE","carrier":"parcel service","tracking":"JD%012d"},`+
		`"items":[{"sku":"KB-2201","name":"Keyboard with 88 keys, backlit","quantity":1,"price":89.9,"tags":["input","usb"]},`+
		`{"sku":"CB-0107","name":"Cable, two metres, braided","quantity":%d,"price":7.25,"tags":["cable"]},`+
		`{"sku":"MS-4410","name":"Mouse for the left hand","quantity":1,"price":45,"tags":["input","usb","ergonomic"]}],`+
		`"note":"Please ring at the back door, since the bell in front does not work. If nobody is in, leave it with the neighbours on the second floor, and send a message that says so."}`,
		i, i/60%60, i%60, i%900+100, i+1, i, i*7919, i%9+1)
}

// catalogue is a document of 100 KB: a hundred orders.
func catalogue() string {
	text := `{"count":1,"orders":[`
	for i := range 100 {
		if i > 0 {
			text += ","
		}
		text += order(i)
	}
	return text + "]}"
}

func besides() []beside {
	one := func(words ...string) [][]string { return [][]string{words} }
	whole := catalogue()
	return []beside{
		{"JSON.SET 1 KB", "SET",
			func(i int) [][]string { return one("JSON.SET", "json:"+numbered(i), "$", order(i)) },
			func(i int) [][]string { return one("SET", numbered(i), order(i)) }, manyKeys, []int{1, 16, 64}, 4_000, 1.5},
		{"JSON.GET 1 KB", "GET",
			func(i int) [][]string { return one("JSON.GET", "json:"+numbered(i)) },
			func(i int) [][]string { return one("GET", numbered(i)) }, manyKeys, []int{1, 16, 64}, 4_000, 1.5},
		{"JSON.NUMINCRBY in 100 KB", "JSON.GET and JSON.SET of the document",
			func(int) [][]string { return one("JSON.NUMINCRBY", "json:whole", "$.orders[50].customer.id", "1") },
			func(int) [][]string {
				return [][]string{{"JSON.GET", "json:whole"}, {"JSON.SET", "json:whole", "$", whole}}
			}, 1, []int{1}, 1_000, 0.05},
		{"BF.ADD", "SADD",
			func(i int) [][]string { return one("BF.ADD", "bloom", numbered(i)) },
			func(i int) [][]string { return one("SADD", "set", numbered(i)) }, manyKeys, []int{1, 16}, 4_000, 1.1},
		{"BF.EXISTS", "SISMEMBER",
			func(i int) [][]string { return one("BF.EXISTS", "bloom", numbered(i)) },
			func(i int) [][]string { return one("SISMEMBER", "set", numbered(i)) }, manyKeys, []int{1, 16}, 4_000, 1.1},
	}
}

// documents compares JSON and Bloom filters with plain values on one server.
func (b *bench) documents() error {
	p, err := peer.Start(b.ours(ourPolicy, "--maxmemory", "2gb"))
	if err != nil {
		return err
	}
	defer p.Kill()
	c, err := peer.Dial(p.Addr)
	if err != nil {
		return err
	}
	defer c.Close()
	if err := prepareBesides(c); err != nil {
		return err
	}
	for _, x := range besides() {
		for _, depth := range x.depths {
			if err := b.compareBeside(x, depth, p); err != nil {
				return fmt.Errorf("%s: %w", x.what, err)
			}
		}
	}
	return nil
}

// prepareBesides makes the values that are changed as a whole.
func prepareBesides(c *peer.Client) error {
	for _, words := range [][]string{{"JSON.SET", "json:whole", "$", catalogue()}, {"BF.RESERVE", "bloom", "0.01", "100000"}} {
		if _, err := c.Do(words...); err != nil {
			return err
		}
	}
	return nil
}

func (b *bench) compareBeside(x beside, depth int, p *peer.Process) error {
	total := x.total
	if depth > 1 {
		total *= 10
	}
	if b.quick {
		total /= 2
	}
	what := fmt.Sprintf("%s, 50 conns", x.what)
	if depth > 1 {
		what += fmt.Sprintf(", pipeline %d", depth)
	}
	var sides [2]*drive
	for i, request := range []func(int) [][]string{x.ours, x.plain} {
		sides[i] = &drive{servers: []string{p.Addr}, conns: 50, depth: depth, total: total, distinct: x.distinct, request: func(_, i int) [][]string { return request(i) }}
	}
	var got [2][2][]float64 // of each side: ops/s and processor time
	one := target{nodes: []*peer.Process{p}}
	for i := range b.pairs {
		for k := range sides {
			side := (i + k) % 2
			o, err := one.measure(total, sides[side].outcome)
			if err != nil {
				return err
			}
			got[side][0], got[side][1] = append(got[side][0], o.rps), append(got[side][1], o.usec)
		}
	}
	for i, unit := range []string{"ops/s", "server CPU us/op"} {
		r := row{Chapter: "documents", What: what, Unit: unit, PeerIs: x.peer, RawOurs: got[0][i], RawPeer: got[1][i],
			Ours: median(got[0][i]), Peer: median(got[1][i]), Ratio: median(ratios(got[0][i], got[1][i]))}
		if i == 1 {
			r.Target, r.Met = limit(r.Ratio, x.goal, 0)
		}
		b.report.add(r)
	}
	return nil
}
