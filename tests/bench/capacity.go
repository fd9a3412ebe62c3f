package main

import (
	"errors"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"path/filepath"
	"strconv"
	"sync"

	"github.com/cachedserver/cached/internal/test/peer"
)

const capacityChapter = "capacity"

// capacityOptions holds the flags of the capacity chapter.
type capacityOptions struct {
	corpus string
	ramMiB int
}

func (o *capacityOptions) registerFlags() {
	flag.StringVar(&o.corpus, "corpus", "", "capacity: `directories` with HTML files, package.json files and uncompressed Debian Packages files, separated as in PATH")
	flag.IntVar(&o.ramMiB, "ram", 1650, "capacity: total RSS of each deployment, in `MiB`")
}

// capacityReport compares deployments that have the same total RAM.
type capacityReport struct {
	Corpus       string
	RAMMiB, Keys int
	Results      []capacityResult // the first is the baseline
}

// capacityResult describes one deployment and its measurements.
type capacityResult struct {
	Label       string
	Replicas    int // of a cached cluster; 0 for Redis
	Compression bool

	MaxmemoryMiB float64 // of each process
	RSSMiB       float64 // the highest sum over all processes
	Keys         int64
	HitPercent   float64
	WarmUpGets   int
	Errors       int
	FirstError   string `json:",omitempty"`
}

// capacity measures how many keys each deployment holds in the same total RAM, and its hit ratio.
func (b *bench) capacity() error {
	c, err := readCorpus(filepath.SplitList(b.equalRAM.corpus))
	if err == nil {
		err = c.checkSize()
	}
	if err != nil {
		return err
	}
	w := newCorpusWorkload(c, workingSetFactor*int64(b.equalRAM.ramMiB)<<20)
	results := []capacityResult{{}, {Replicas: 3}, {Replicas: 2}, {Replicas: 2, Compression: true}}
	errs, slots := make([]error, len(results)), make(chan struct{}, max(1, b.full.parallel))
	var running sync.WaitGroup
	for i := len(results) - 1; i >= 0; i-- { // the slowest runs start first
		slots <- struct{}{}
		running.Go(func() {
			if err := b.measureCapacity(w, &results[i]); err != nil {
				errs[i] = fmt.Errorf("%s: %w", results[i].Label, err)
			}
			<-slots
		})
	}
	running.Wait()
	if err = errors.Join(errs...); err == nil {
		b.report.Capacity = &capacityReport{c.describe(), b.equalRAM.ramMiB, len(w.values), results}
		b.violations = append(b.violations, b.report.Capacity.violations()...)
	}
	return err
}

// startCapacity starts the deployment that r describes, and sets its label.
func (b *bench) startCapacity(r *capacityResult) (target, error) {
	if r.Replicas == 0 {
		bin, label, err := findCurrent("Redis")
		if err != nil {
			return target{}, err
		}
		r.Label = label + ", primary and replica"
		return rival{bin: bin, label: label}.replicated(1, 0, "--maxmemory-policy", "allkeys-lfu")
	}
	r.Label = fmt.Sprintf("Three nodes, `replicas %d`", r.Replicas)
	settings := []string{"--replicas", strconv.Itoa(r.Replicas), "--maxmemory-policy", ourPolicy,
		"--maxmemory", fmt.Sprintf("%dmb", b.equalRAM.ramMiB/3)}
	if r.Compression {
		r.Label, settings = r.Label+", compression", append(settings, "--value-compression", "yes")
	}
	return b.threeNodes(0, settings...)
}

// corpusWorkload has keys with Zipf popularity, whose values alternate between JSON and HTML.
type corpusWorkload struct {
	workload
	values map[string][]byte // by key, with the RESP terminator
}

func newCorpusWorkload(c corpus, workingSet int64) corpusWorkload {
	var formats [2][][]byte
	random := rand.New(rand.NewPCG(1, 1))
	for f, values := range [][]string{c.json, c.html} {
		for _, i := range random.Perm(len(values)) {
			formats[f] = append(formats[f], []byte(values[i]+"\r\n"))
		}
	}
	var keys []request
	values := map[string][]byte{}
	for i := 0; workingSet > 0; i++ {
		key, format := peer.Keys20(i), formats[i%2]
		value := format[i/2%len(format)]
		values[key], keys = value, append(keys, request{key, len(value) - 2})
		workingSet -= int64(keys[i].size)
	}
	return corpusWorkload{zipfOver(keys), values}
}

// violations lists the limits that the results miss.
func (c *capacityReport) violations() (missed []string) {
	for _, r := range c.Results {
		if r.Errors > 0 {
			missed = append(missed, fmt.Sprintf("%s: %d error replies, first: %s", r.Label, r.Errors, r.FirstError))
		}
		if math.Abs(r.RSSMiB/float64(c.RAMMiB)-1) > rssTolerance {
			missed = append(missed, fmt.Sprintf("%s: the total RSS is %.0f MiB instead of %d MiB", r.Label, r.RSSMiB, c.RAMMiB))
		}
		if r.Replicas == 2 && r.Compression && r.Keys < 2*c.Results[0].Keys {
			missed = append(missed, r.Label+": holds less than twice as many keys as Redis")
		}
	}
	return missed
}

func (c *capacityReport) markdown() string {
	if c == nil {
		return ""
	}
	t := table{corner: "Deployment"}
	for _, r := range c.Results {
		t.set(r.Label, "`maxmemory`, MiB", fmt.Sprintf("%.0f", r.MaxmemoryMiB))
		t.set(r.Label, "Total RSS, MiB", fmt.Sprintf("%.0f", r.RSSMiB))
		t.set(r.Label, "Keys held", number(float64(r.Keys)))
		t.set(r.Label, "Keys relative to Redis", fmt.Sprintf("%.2f×", float64(r.Keys)/float64(c.Results[0].Keys)))
		t.set(r.Label, "Hit ratio, %", fmt.Sprintf("%.1f", r.HitPercent))
	}
	return t.markdown() + fmt.Sprintf("\nEach deployment had %d MiB of RAM in total. The workload used %s keys. Their values were taken from %s.\n",
		c.RAMMiB, number(float64(c.Keys)), c.Corpus)
}
