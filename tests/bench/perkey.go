package main

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
)

const (
	perKeyChapter = "perkey"
	perKeyCount   = 1_000_000
	scheduledRow  = "100,000 scheduled jobs of 1,200 B"
	densityRow    = "Full cache on three nodes, 200 B values, TTL"
	densityUnit   = "keys per GiB of a node's RSS"
)

// perKey measures the RSS per string key.
func (b *bench) perKey() error {
	specs := b.standaloneSpecs()
	for _, size := range []int{64, 200} {
		for _, ttl := range []bool{false, true} {
			name := fmt.Sprintf("1 M keys, %d B values%s", size, map[bool]string{true: ", TTL"}[ttl])
			if !b.timed.selects(name) {
				continue
			}
			bytes, errs := make([]float64, len(specs)), make([]error, len(specs))
			var running sync.WaitGroup
			for i, s := range specs {
				running.Go(func() { bytes[i], errs[i] = keyBytes(s, size, ttl) })
			}
			running.Wait()
			if err := errors.Join(errs...); err != nil {
				return err
			}
			best := 1 + slices.Index(bytes[1:], slices.Min(bytes[1:]))
			w := row{Chapter: perKeyChapter, What: name, Unit: "RSS B/key", Ours: bytes[0], Peer: bytes[best], Best: specs[best].Name}
			b.report.add(w)
		}
	}
	b.measureRow(perKeyChapter, scheduledRow, b.scheduledJobs)
	b.measureRow(perKeyChapter, densityRow, b.density)
	return nil
}

// scheduledJobs measures the RSS per member of a sorted set whose members are whole payloads.
func (b *bench) scheduledJobs() error {
	var servers lineup
	defer servers.close()
	if err := servers.addStandalone(b.standaloneSpecs()); err != nil {
		return err
	}

	jobs := &expander{load: commandLoad{size: 1200, keys: 100_000}}
	var bytes []float64
	for _, p := range servers {
		empty, err := settledRSS(p.nodes[0])
		if err != nil {
			return err
		}
		if err := p.sendEach(jobs, "ZADD schedule $k $i:$v"); err != nil {
			return fmt.Errorf("fill %s: %w", p.name, err)
		}
		full, err := settledRSS(p.nodes[0])
		if err != nil {
			return err
		}
		bytes = append(bytes, float64(full-empty)/float64(jobs.load.keys))
	}

	best := 1 + slices.Index(bytes[1:], slices.Min(bytes[1:]))
	b.report.add(row{Chapter: perKeyChapter, What: scheduledRow, Unit: "RSS B/job", Ours: bytes[0], Peer: bytes[best], Best: servers[best].name})
	return nil
}

// density counts the keys of full, replicated caches, relative to the whole RSS of a node.
func (b *bench) density() error {
	var servers lineup
	defer servers.close()
	if err := b.addCaches(&servers, "--maxmemory", "512mb"); err != nil {
		return err
	}
	data := commandLoad{size: 200, keys: 2_300_000}
	var perGiB []float64
	for _, p := range servers {
		if err := p.fill("product:page", data); err != nil {
			return fmt.Errorf("fill %s: %w", p.name, err)
		}
		time.Sleep(2 * time.Second) // as in settledRSS
		keys, err := p.keysAfterEviction(data.keys)
		if err != nil {
			return fmt.Errorf("%s: %w", p.name, err)
		}
		rss, err := p.meanRSS()
		if err != nil {
			return err
		}
		perGiB = append(perGiB, float64(keys<<30)/float64(rss))
	}
	b.report.add(row{Chapter: perKeyChapter, What: densityRow, Unit: densityUnit, Ours: perGiB[0], Peer: perGiB[1], Best: servers[1].name})
	return nil
}

// keyBytes fills a new server and returns the growth of its RSS per key.
func keyBytes(s peer.Spec, size int, ttl bool) (float64, error) {
	p, err := peer.Start(s)
	if err != nil {
		return 0, err
	}
	defer p.Kill()
	empty, err := settledRSS(p)
	if err != nil {
		return 0, err
	}
	l := peer.Loader{Key: peer.Keys20, Value: peer.Fixed(size)}
	if ttl {
		l.TTL = func(i int) time.Duration { return time.Hour + time.Duration(i%3600)*time.Second }
	}
	if err := l.Load(p.Addr, 0, perKeyCount); err != nil {
		return 0, err
	}
	rss, err := settledRSS(p)
	return float64(rss-empty) / perKeyCount, err
}
