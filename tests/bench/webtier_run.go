package main

import (
	"errors"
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
	webKeys      = commandLoad{size: 200, keys: manyKeys}
	webGet       = strings.Fields("GET item:$k")
	webOverwrite = strings.Fields("SET item:$k $v EX 86400")
	webInsert    = strings.Fields("SET new:$i $v EX 86400")
)

// prepareWeb opens the connections and writes the keys. It writes through all addresses, so that
// the leaders have no reason to move. With full memory, the keys that are read are the newest.
func (p *endpoint) prepareWeb(s webSetting) error {
	if err := p.connect(webConns); err != nil {
		return err
	}
	e, writes := &expander{load: webKeys}, &texts{}
	add := func(template string, keys int) {
		words := strings.Fields(template)
		for i := range keys {
			e.encode(writes, words, i)
		}
	}
	if s.full {
		add("SET filler:$i $v EX 86400", fillerKeys)
	}
	add("SET item:$i $v EX 86400", webKeys.keys)
	if err := p.send(&sequence{requests: writes, left: len(writes.ends), depth: 200}, 6); err != nil || !s.full {
		return err
	}
	reply, err := p.do("DBSIZE")
	if keys, _ := reply.(int64); err == nil && keys >= int64(len(writes.ends)) {
		return errors.New("no key was evicted, so memory is not full; raise fillerKeys")
	}
	return err
}

// webResult is the result of one run.
type webResult struct {
	byUnit map[string]float64
	unsent float64 // the fraction of the requests that were still waiting for a connection at the end
}

// runWeb sends a workload for d.
func (p *endpoint) runWeb(s webSetting, l webLoad, d time.Duration) (webResult, error) {
	w := &webRun{load: l, set: webOverwrite, expander: expander{load: webKeys}, serial: &p.serial}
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
	after, err := p.cpu()
	return w.result(after - before), err
}

// The kinds of requests, which are the tags of their batches.
const (
	getRequest = iota
	setRequest
)

// webRun is the loadgen.Workload of one run. Each batch is one request.
type webRun struct {
	load     webLoad
	set      []string // the template of a SET
	expander expander
	encoded  texts
	serial   *int                 // numbers the requests across runs, so that no run repeats the keys of another
	elapsed  func() time.Duration // since the start of the run

	latencies        [2][]time.Duration // by kind
	answered, unsent int
}

func (w *webRun) randomKind() int {
	if rand.IntN(100) < w.load.setPercent {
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
	w.encoded = texts{all: b.Out, ends: w.encoded.ends[:0]}
	w.expander.encode(&w.encoded, template, *w.serial)
	*w.serial++
	b.Out, b.Expect = w.encoded.all, 1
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
func (w *webRun) result(cpu time.Duration) webResult {
	answered := max(w.answered, 1)
	r := webResult{
		byUnit: map[string]float64{coresUnit: cpu.Seconds() / float64(answered) * float64(w.load.rate)},
		unsent: float64(w.unsent) / float64(answered+w.unsent),
	}
	for kind, names := range [][2]string{getRequest: {getMedianUnit, getTailUnit}, setRequest: {setMedianUnit, setTailUnit}} {
		if sorted := slices.Sorted(slices.Values(w.latencies[kind])); len(sorted) > 0 {
			r.byUnit[names[0]], r.byUnit[names[1]] = ms(percentile(sorted, 50)), ms(percentile(sorted, 99))
		}
	}
	return r
}
