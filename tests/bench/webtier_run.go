package main

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/cachedserver/cached/internal/loadgen"
)

const (
	webConns = 60
	// fillerKeys and the keys that are read together exceed the maxmemory of fullSettings.
	fillerKeys = 2 * manyKeys
)

// The data of the web tier, and the templates of its requests.
var (
	webKeys        = commandLoad{size: 200, keys: manyKeys}
	webGet         = strings.Fields("GET item:$k")
	webOverwrite   = strings.Fields("SET item:$k $v EX 86400")
	waitForReplica = strings.Fields("WAIT 1 0")
	webInsert      = strings.Fields("SET new:$i $v EX 86400")
)

// prepareWeb opens the connections and writes the keys. It writes through all addresses, so that
// the leaders have no reason to move. With full memory, the keys that are read are the newest.
func (p *endpoint) prepareWeb(s webSetting) error {
	if err := p.connect(webConns); err != nil {
		return err
	}
	if s.full {
		if err := p.fill("filler", commandLoad{size: s.data.size, keys: fillerKeys}); err != nil {
			return err
		}
	}
	if err := p.fill("item", s.data); err != nil || !s.full {
		return err
	}
	_, err := p.keysAfterEviction(fillerKeys + s.data.keys)
	return err
}

// fill writes numbered keys with a prefix. It pauses between batches, so that asynchronous replicas keep up.
func (p *endpoint) fill(prefix string, data commandLoad) error {
	return p.sendEach(&expander{load: data}, "SET "+prefix+":$i $v EX 86400")
}

// sendEach sends the commands for each key of a workload, in batches of a limited size.
func (p *endpoint) sendEach(e *expander, commands ...string) error {
	data, templates := e.load, each(commands, strings.Fields)
	var writes texts
	for i := 0; i < data.keys; p.settle() {
		for writes = (texts{writes.all[:0], writes.ends[:0]}); i < data.keys && len(writes.all) < maxRequestBytes; i++ {
			for _, template := range templates {
				e.encode(&writes, template, i)
			}
		}
		if err := p.send(&sequence{requests: &writes, left: len(writes.ends), depth: min(200, 1+200_000/data.size)}, 6); err != nil {
			return err
		}
	}
	return nil
}

// keysAfterEviction returns the number of keys. It fails if all the written keys are still there.
func (p *endpoint) keysAfterEviction(written int) (int64, error) {
	reply, err := p.do("DBSIZE")
	keys, _ := reply.(int64)
	if err == nil && keys >= int64(written) {
		err = errors.New("no key was evicted, so memory is not full; write more keys")
	}
	return keys, err
}

// webResult is the result of one run.
type webResult struct {
	byUnit map[string]float64
	unsent float64 // the fraction of the requests that were still waiting for a connection at the end
}

// runWarmWeb is runWeb after a warm-up with the same workload.
func (p *endpoint) runWarmWeb(s webSetting, l webLoad, warmUp, d time.Duration) (webResult, error) {
	if p.cluster == nil {
		warmUp /= 10 // only a cluster adapts to its traffic
	}
	if warmUp > 0 {
		if _, err := p.runWeb(s, l, warmUp); err != nil {
			return webResult{}, fmt.Errorf("warm-up: %w", err)
		}
	}
	return p.runWeb(s, l, d)
}

// runWeb sends a workload for d.
func (p *endpoint) runWeb(s webSetting, l webLoad, d time.Duration) (webResult, error) {
	if p.web.expander.load.size != s.data.size {
		p.web.expander.value = nil
	}
	p.web.expander.load = s.data
	w := &webRun{load: l, set: webOverwrite, webEncoder: &p.web, wait: p.waits}
	if s.full {
		w.set = webInsert
	}
	before, err := p.cpu()
	if err != nil {
		return webResult{}, err
	}
	if err := p.sockets.sendRandomly(w, l.rate, d); err != nil {
		return webResult{}, errors.Join(err, p.connect(len(p.sockets)))
	}
	all, busiest, err := p.cpuSince(before)
	return w.result(all, busiest), err
}

// The kinds of requests, which are the tags of their batches.
const (
	getRequest = iota
	setRequest
)

// webEncoder is kept across runs, so that allocating large requests does not count as latency.
type webEncoder struct {
	expander expander
	encoded  texts // shared by all connections, because the driver writes a batch before it asks for the next
	serial   int   // numbers the requests, so that no run repeats the keys of another
}

// webRun is the loadgen.Workload of one run. Each batch is one request.
type webRun struct {
	*webEncoder
	load    webLoad
	set     []string             // the template of a SET
	wait    bool                 // send WAIT 1 with each SET
	deck    []int                // the rest of a permutation of 0 to 99
	elapsed func() time.Duration // since the start of the run

	latencies        [2][]time.Duration // by kind
	answered, unsent int
}

// randomKind draws without replacement, so that even a short run has the right share of SETs.
func (w *webRun) randomKind() int {
	if len(w.deck) == 0 {
		w.deck = rand.Perm(100)
	}
	drawn := w.deck[0]
	w.deck = w.deck[1:]
	if drawn < w.load.setPercent {
		return setRequest
	}
	return getRequest
}

// Next encodes a request of a random kind.
func (w *webRun) Next(b *loadgen.Batch) bool {
	template := webGet
	if b.Tag = w.randomKind(); b.Tag == setRequest {
		template = w.set
	}
	w.encoded = texts{all: w.encoded.all[:0], ends: w.encoded.ends[:0]}
	w.expander.encode(&w.encoded, template, w.serial)
	w.serial++
	if w.wait && b.Tag == setRequest {
		w.expander.encode(&w.encoded, waitForReplica, 0)
	}
	b.Out, b.Expect = w.encoded.all, len(w.encoded.ends)
	return true
}

// Answered records the latency since the request was due, which includes any wait for a free connection.
func (w *webRun) Answered(b *loadgen.Batch) {
	w.answered++
	w.latencies[b.Tag] = append(w.latencies[b.Tag], w.elapsed()-b.Due)
}

// Unsent records how long a request has waited so far, so that an overloaded server cannot hide its backlog.
func (w *webRun) Unsent(due time.Duration) {
	w.unsent++
	kind := w.randomKind()
	w.latencies[kind] = append(w.latencies[kind], w.elapsed()-due)
}

// result scales the servers' CPU time to the nominal rate, because the number of requests in a run is random.
func (w *webRun) result(all, busiest time.Duration) webResult {
	answered := max(w.answered, 1)
	seconds := float64(answered) / float64(w.load.rate)
	r := webResult{
		byUnit: map[string]float64{coresUnit: all.Seconds() / seconds, busiestUnit: busiest.Seconds() / seconds},
		unsent: float64(w.unsent) / float64(answered+w.unsent),
	}
	for kind, names := range [][2]string{getRequest: {getMedianUnit, getTailUnit}, setRequest: {setMedianUnit, setTailUnit}} {
		if sorted := slices.Sorted(slices.Values(w.latencies[kind])); len(sorted) > 0 {
			r.byUnit[names[0]], r.byUnit[names[1]] = ms(percentile(sorted, 50)), ms(percentile(sorted, 99))
		}
	}
	return r
}
