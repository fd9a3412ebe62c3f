package main

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"

	"github.com/cachedserver/cached/internal/test/peer"
)

const (
	smallChapter = "small"
	// RSS is measured at smallKeys and at twice as many, where a hash table is equally full.
	smallKeys  = 250_000
	smallBatch = 1000
)

// smallValue is a kind of value and the command that creates it.
type smallValue struct {
	name, command string
	appendArgs    func(args []string, random *rand.Rand) []string
}

var smallValues = []smallValue{
	{"Counter", "INCRBY", func(args []string, random *rand.Rand) []string {
		return append(args, strconv.Itoa(random.IntN(1_000_000)))
	}},
	{"Set of 20 integers", "SADD", func(args []string, random *rand.Rand) []string {
		for range 20 {
			args = append(args, strconv.Itoa(random.IntN(1_000_000)))
		}
		return args
	}},
	{"Hash of 8 fields", "HSET", func(args []string, random *rand.Rand) []string {
		for field := range 8 {
			args = append(args, "field"+strconv.Itoa(field), filler[:8+random.IntN(9)])
		}
		return args
	}},
}

// footprint is a server's RSS in bytes with no keys, with smallKeys, and with twice as many.
// The cost per key uses the anonymous part, because the resident pages of the executable come and go.
type footprint struct{ total, anonymous [3]int64 }

func (f footprint) step() int64           { return f.anonymous[2] - f.anonymous[1] }
func (f footprint) perKey() float64       { return float64(f.step()) / smallKeys }
func (f footprint) fixedMiB() float64     { return mebibytes(f.total[2] - 2*f.step()) }
func (f footprint) growthPerKey() float64 { return float64(f.total[2]-f.total[0]) / (2 * smallKeys) }

// small measures the fixed overhead and the cost per key of small values.
func (b *bench) small() error {
	specs := b.standaloneSpecs()
	for _, v := range smallValues {
		results, errs := make([]footprint, len(specs)), make([]error, len(specs))
		var running sync.WaitGroup
		for i, s := range specs {
			running.Go(func() { results[i], errs[i] = v.measure(s) })
		}
		running.Wait()
		if err := errors.Join(errs...); err != nil {
			return err
		}
		ours := results[0]
		for i, theirs := range results[1:] {
			add := func(unit string, metric func(footprint) float64) {
				w := row{Chapter: smallChapter, What: v.name, Unit: unit, Ours: metric(ours), Peer: metric(theirs), PeerIs: specs[i+1].Name}
				b.report.add(w)
			}
			add("cost per key, B", footprint.perKey)
			add("fixed overhead, MiB", footprint.fixedMiB)
			add("growth from empty, B/key", footprint.growthPerKey)
		}
	}
	return nil
}

func (v smallValue) measure(s peer.Spec) (f footprint, err error) {
	p, err := peer.Start(s)
	if err != nil {
		return f, err
	}
	defer p.Kill()
	c, err := peer.Dial(p.Addr)
	if err != nil {
		return f, err
	}
	defer c.Close()
	keys, random := 0, rand.New(rand.NewPCG(1, 1))
	for step := range f.total {
		for ; keys < step*smallKeys; keys += smallBatch {
			if err := v.writeBatch(c, keys, random); err != nil {
				return f, fmt.Errorf("%s on %s: %w", v.command, s.Name, err)
			}
		}
		if f.total[step], err = settledRSS(p); err != nil {
			return f, err
		}
		if f.anonymous[step], err = p.AnonymousRSS(); err != nil {
			return f, err
		}
	}
	return f, nil
}

func (v smallValue) writeBatch(c *peer.Client, first int, random *rand.Rand) error {
	var args []string
	for i := range smallBatch {
		args = v.appendArgs(append(args[:0], v.command, peer.Keys20(first+i)), random)
		c.Queue(args...)
	}
	err := c.Flush()
	for i := 0; i < smallBatch && err == nil; i++ {
		_, err = c.Skip()
	}
	return err
}
