package main

import (
	"context"
	"errors"
	"strconv"
	"sync"
	"time"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/internal/test/peer"
)

const (
	sdkGoroutines = 64
	sdkKeys       = 1000
	sdkCalls      = 1000 // of a goroutine in a run
	sdkPairs      = 12   // for each pair of other chapters: the difference is smaller than the noise of one
)

// sdk sets a hit of Cache.GetOrLoad beside a GET of the same client.
func (b *bench) sdk() error {
	p, err := peer.Start(b.ours(ourPolicy, "--maxmemory", "2gb"))
	if err != nil {
		return err
	}
	defer p.Kill()
	ctx := context.Background()
	c, err := client.Dial(ctx, "redis://"+p.Addr)
	if err != nil {
		return err
	}
	defer c.Close()
	cache := client.NewCache(c, "bench", client.Text(), client.Policy{TTL: time.Hour})
	load := func(context.Context) (client.Loaded[string], error) {
		return client.Loaded[string]{Value: hundredBytes}, nil
	}
	sides := [2]func(id string) error{
		func(id string) error { _, _, err := cache.GetOrLoad(ctx, id, load); return err },
		func(id string) error { _, err := c.Get(ctx, "bench:"+id); return err },
	}
	if _, err := callTogether(sides[0]); err != nil { // loads all
		return err
	}
	var got [2][]float64
	for i := range 2 * sdkPairs * b.pairs {
		side := (i + i/2) % 2
		us, err := callTogether(sides[side])
		if err != nil {
			return err
		}
		got[side] = append(got[side], us)
	}
	r := pairedRow("sdk", "GetOrLoad hit, 64 goroutines", "us per call", got)
	r.PeerIs = "Client.Get"
	r.Target, r.Met = limit(r.Ratio, 1.05, 0)
	b.report.add(r)
	return nil
}

// callTogether has all goroutines make their calls, and returns the microseconds from one call's end to the next.
func callTogether(call func(id string) error) (us float64, err error) {
	ids := make([]string, sdkKeys)
	for i := range ids {
		ids[i] = strconv.Itoa(i)
	}
	var all sync.WaitGroup
	errs, began := make([]error, sdkGoroutines), time.Now()
	for g := range errs {
		all.Go(func() {
			for i := 0; i < sdkCalls && errs[g] == nil; i++ {
				errs[g] = call(ids[(g*7919+i)%sdkKeys])
			}
		})
	}
	all.Wait()
	return float64(time.Since(began).Microseconds()) / (sdkGoroutines * sdkCalls), errors.Join(errs...)
}
