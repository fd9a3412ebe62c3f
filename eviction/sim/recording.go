package sim

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// A recording is the file that cached trace writes:
//
//	# cached trace: sample-rate=0.1
//	timestamp,key,size,ttl,op,db,partition
//	1700000000.123,k5f1c0e2a9b3d4c67,148,60,hit,0,3
//	# cached trace: reads=10 dropped=0 missing-nodes=0
//
// The ops are hit, miss, peek, set, expire, del and flush. The size of an absent key is 0. The last
// line counts the reads of all keys, sampled or not.
const (
	RecordingMark   = "# cached trace:"
	RecordingHeader = "timestamp,key,size,ttl,op,db,partition"
)

type recording struct {
	traffic
	columns *table // nil before the header
	facts   map[string]float64
	misses  []int // indexes of requests
}

// recordingFacts reads the rest of a line that starts with RecordingMark.
func (b *builder) recordingFacts(text []byte) error {
	if b.form == nil {
		b.form = &recording{traffic: newTraffic(b), facts: map[string]float64{}}
	}
	r, ok := b.form.(*recording)
	for fact := range strings.FieldsSeq(strings.TrimRight(string(text), `",;`)) {
		name, value, _ := strings.Cut(fact, "=")
		if !ok || name == "sample-rate" && r.columns != nil {
			return errors.New("the file combines several traces: pass each as a separate file")
		}
		r.facts[name], _ = strconv.ParseFloat(value, 64)
	}
	if !ok || !(r.facts["sample-rate"] > 0 && r.facts["sample-rate"] <= 1) {
		return errors.New("the sample-rate must be above 0 and at most 1")
	}
	b.trace.SampleRate = r.facts["sample-rate"]
	return nil
}

func (r *recording) line(_ *builder, line []byte) error {
	if r.columns == nil {
		t, header, err := newTable(line, r.separators)
		var titles []string
		if err == nil && header {
			titles, _ = t.split(line) // newTable has parsed it
		}
		if strings.Join(titles, ",") != RecordingHeader {
			return errors.New("expected the header " + RecordingHeader)
		}
		r.columns = t
		return nil
	}
	f, err := r.columns.split(line)
	if err != nil {
		return err
	}
	size, err1 := number("size", cell(f, 2))
	ttl, err2 := number("ttl", cell(f, 3))
	db, err3 := strconv.Atoi(cell(f, 5))
	partition, err4 := strconv.Atoi(cell(f, 6))
	if cmp.Or(err1, err2, err3, err4) != nil {
		return errors.New("the line is incomplete or damaged: expected " + RecordingHeader)
	}
	if err := r.clock.set(f[0]); err != nil {
		return err
	}
	if r.scope = (keyScope{db, partition}); f[4] == "flush" {
		r.flush(r.scope)
		return nil
	}
	return r.access(f[4], r.key([]byte(f[1])), size, ttl)
}

func (r *recording) access(op string, key, size, ttl uint32) error {
	missed := op == "miss" || op == "peek" && size == 0
	if missed {
		r.misses = append(r.misses, len(r.trace.Keys))
	}
	switch h := &r.history[key]; op {
	case "hit":
		h.size, h.ttl = size, max(h.ttl, ttl) // a refill would get the whole TTL, not the remaining one
		r.read(key, OpDefault, false)
	case "miss":
		r.read(key, OpLookup, true)
	case "peek":
		r.read(key, OpPeek, missed)
	case "set":
		r.write(key, size, ttl)
	case "expire":
		r.expire(key, ttl)
	case "del":
		r.emit(key, OpDelete, false)
	default:
		return fmt.Errorf("unknown op %.32q: expected hit, miss, peek, set, expire, del or flush", op)
	}
	return nil
}

// fewSampledKeys is the number of keys below which a sample's results are noticeably random.
const fewSampledKeys = 2000

func (r *recording) end() {
	t := r.trace
	r.complete()
	t.missed = make([]bool, len(t.Keys))
	for _, i := range r.misses {
		t.missed[i] = true
	}
	reads, finished := r.facts["reads"]
	switch dropped, missing := r.facts["dropped"], r.facts["missing-nodes"]; {
	case !finished:
		r.note("The recording lacks its last line, so it may be incomplete, and hot keys may distort the results.")
	case dropped > 0 || missing > 0:
		r.note("The recording is incomplete (dropped events: %.0f, missing nodes: %.0f), so the results are less accurate.", dropped, missing)
	case t.SampleRate < 1 && reads >= 1:
		t.readBias = float64(t.Reads(0)) / (reads * t.SampleRate)
	}
	if t.SampleRate < 1 && len(r.history) < fewSampledKeys {
		r.note("The sample has only %d keys. Record with a higher --sample for accurate results.", len(r.history))
	}
}
