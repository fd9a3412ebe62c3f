package main

import (
	"fmt"
	"strings"
	"time"
)

// drive is a client of many connections on one thread, lighter than redis-benchmark, that
// can send what redis-benchmark cannot: each connection to a server of its own,
// keys that a server leads, and pairs of commands that count as one.
type drive struct {
	servers  []string                       // connections are dealt to them in turn
	distinct int                            // requests prepared for a server
	request  func(server, i int) [][]string // of a number below distinct; its commands count as one
	replies  int                            // to a request, as loadgen.Counter counts; 0: one to each of its commands
	conns    int
	depth    int
	total    int

	texts []texts // of the requests, by server; made once
}

// texts are encoded requests, in one piece: what a client holds that many hundred thousand
// times must not keep its collector busy.
type texts struct {
	all  []byte
	ends []int
}

func (t *texts) at(i int) []byte {
	if i == 0 {
		return t.all[:t.ends[0]]
	}
	return t.all[t.ends[i-1]:t.ends[i]]
}

// prepare encodes the requests.
func (d *drive) prepare() {
	if d.texts != nil {
		return
	}
	d.texts = make([]texts, len(d.servers))
	for s := range d.servers {
		t := &d.texts[s]
		for i := range d.distinct {
			for _, args := range d.request(s, i) {
				t.all = appendCommand(t.all, args)
			}
			t.ends = append(t.ends, len(t.all))
		}
	}
}

// driven is what came of a drive.
type driven struct {
	took      time.Duration
	latencies []time.Duration // of each batch, sorted
}

func (d driven) p99() float64 {
	return float64(d.latencies[len(d.latencies)*99/100].Microseconds()) / 1000
}

// outcome runs a drive, which does not know what it costs a server.
func (d *drive) outcome() (outcome, error) {
	res, err := d.run()
	if err != nil {
		return outcome{}, err
	}
	return outcome{rps: float64(d.total) / res.took.Seconds(), p99: res.p99()}, nil
}

func appendCommand(b []byte, args []string) []byte {
	b = fmt.Appendf(b, "*%d\r\n", len(args))
	for _, a := range args {
		b = fmt.Appendf(b, "$%d\r\n%s\r\n", len(a), a)
	}
	return b
}

var hundredBytes = strings.Repeat("x", 100)
