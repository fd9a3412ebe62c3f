package main

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
)

const perKeyCount = 1_000_000

// perKey measures the RSS per string key.
func (b *bench) perKey() error {
	specs := b.standaloneSpecs()
	for _, size := range []int{64, 200} {
		for _, ttl := range []bool{false, true} {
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
			w := row{Chapter: "perkey", What: fmt.Sprintf("1 M keys, %d B values%s", size, map[bool]string{true: ", TTL"}[ttl]),
				Unit: "RSS B/key", Ours: bytes[0], Peer: bytes[best], Best: specs[best].Name}
			w.Target, w.Met = limit(w.Ours/w.Peer, map[int]float64{64: 0.75, 200: 0.85}[size], 0)
			b.report.add(w)
		}
	}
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
