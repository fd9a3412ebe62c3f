package main

import (
	"errors"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"path/filepath"
	"slices"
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
	flag.IntVar(&o.ramMiB, "ram", 1200, "capacity: total RSS of each deployment, in `MiB`")
}

// capacityReport compares deployments that have the same total RAM.
type capacityReport struct {
	Corpus       string
	RAMMiB, Keys int
	Results      []capacityResult // the first is the baseline
}

// capacitySetup is a deployment of the capacity chapter. The zero value is Redis with one replica.
type capacitySetup struct {
	label                     string
	cache, split, compression bool // cache means that the keys are in a cache database
}

var (
	threeReplicas   = capacitySetup{label: "Database 0, three replicas"}
	unsplitCache    = capacitySetup{label: "Cache database", cache: true}
	splitCache      = capacitySetup{label: "Cache database, split", cache: true, split: true}
	compressedCache = capacitySetup{label: "Cache database, split, compression", cache: true, split: true, compression: true}
)

// capacityResult holds the measurements of one deployment.
type capacityResult struct {
	Label        string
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
	setups := []capacitySetup{{}, threeReplicas, unsplitCache, splitCache, compressedCache}
	results := make([]capacityResult, len(setups))
	errs, slots := make([]error, len(results)), make(chan struct{}, max(1, b.full.parallel))
	var running sync.WaitGroup
	for i := len(results) - 1; i >= 0; i-- { // the slowest runs start first
		slots <- struct{}{}
		running.Go(func() {
			if err := b.measureCapacity(w, setups[i], &results[i]); err != nil {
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

// startCapacity starts a deployment, and returns its label.
func (b *bench) startCapacity(s capacitySetup) (t target, label string, err error) {
	if s == (capacitySetup{}) {
		bin, label, err := findCurrent("Redis")
		if err == nil {
			t, err = rival{bin: bin, label: label}.replicated(1, 0, "--maxmemory-policy", "allkeys-lfu")
		}
		return t, label + ", primary and replica", err
	}

	settings := []string{"--maxmemory-policy", ourPolicy}
	if s.cache {
		settings = []string{"--evict-db", cacheDB}
	}
	if s.compression {
		settings = append(settings, "--value-compression", "yes")
	}
	// Strict order would run a pipeline's writes to different partitions one after another. It stores nothing per key.
	settings = append(settings, "--strict-keys", "", "--maxmemory", fmt.Sprintf("%dmb", b.equalRAM.ramMiB/3))

	shape := onePartition
	shape.split = s.split
	t, err = b.startShape(shape, 0, settings...)
	return t, s.label, err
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
		if r.Label == compressedCache.label && r.Keys < 2*c.Results[0].Keys {
			missed = append(missed, r.Label+": holds less than twice as many keys as Redis")
		}
	}
	return missed
}

// relativeKeys returns the keys of a deployment divided by those of the baseline, or NaN if it has not been measured.
func (c *capacityReport) relativeKeys(label string) float64 {
	if c != nil {
		if i := slices.IndexFunc(c.Results, func(r capacityResult) bool { return r.Label == label }); i >= 0 {
			return float64(c.Results[i].Keys) / float64(c.Results[0].Keys)
		}
	}
	return math.NaN()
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
		t.set(r.Label, "Keys relative to Redis", times(c.relativeKeys(r.Label)))
		t.set(r.Label, "Hit ratio, %", fmt.Sprintf("%.1f", r.HitPercent))
	}
	return t.markdown() + fmt.Sprintf("\nEach deployment had %d MiB of RAM in total. The workload used %s keys. Their values were taken from %s.\n",
		c.RAMMiB, number(float64(c.Keys)), c.Corpus)
}
