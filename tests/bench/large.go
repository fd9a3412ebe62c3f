package main

import (
	"slices"
	"strings"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
)

// large measures how long other clients wait while one writes or reads a value of 64 MB.
func (b *bench) large() error {
	ours, theirs, err := b.sides(ourPolicy, redisPolicy, "--maxmemory", "4gb")
	if err != nil {
		return err
	}
	defer ours.Kill()
	defer theirs.Kill()
	value := strings.Repeat("v", 64<<20)
	for _, c := range []struct {
		words []string
		goal  float64 // ms; 0: none
	}{
		{[]string{"SET", "string", value}, 10},
		{[]string{"GET", "string"}, 0},
		{[]string{"HSET", "hash", "field", value}, 0},
	} {
		var waits, times [2][]float64
		for i := range 2 * b.pairs {
			side := (i + i/2) % 2
			wait, took, err := longestWait([]*peer.Process{ours, theirs}[side], c.words)
			if err != nil {
				return err
			}
			waits[side], times[side] = append(waits[side], ms(wait)), append(times[side], ms(took))
		}
		wait := pairedRow("large", c.words[0]+" of 64 MB", "highest probe latency ms", waits)
		if c.goal > 0 {
			wait.Target, wait.Met = limit(wait.Ours, c.goal, 0)
		}
		b.report.add(wait)
		b.report.add(pairedRow("large", wait.What, "command duration ms", times))
	}
	return nil
}

// longestWait sends one command, and probes the server until a moment after its reply.
func longestWait(p *peer.Process, words []string) (wait, took time.Duration, err error) {
	c, err := peer.Dial(p.Addr)
	if err != nil {
		return 0, 0, err
	}
	defer c.Close()
	c.Queue(words...)
	seen, err := probe(p, func(*peer.Process) error {
		began := time.Now()
		err := c.Flush()
		if err == nil && words[0] == "GET" {
			_, err = c.Skip()
		} else if err == nil {
			_, err = c.Read()
		}
		took = time.Since(began)
		time.Sleep(300 * time.Millisecond) // the old value is freed
		return err
	})
	if err != nil {
		return 0, 0, err
	}
	return slices.Max(seen.took), took, nil
}

// pairedRow is the row of a figure that was taken of both sides in turn: ours first.
func pairedRow(chapter, what, unit string, got [2][]float64) row {
	return row{Chapter: chapter, What: what, Unit: unit, RawOurs: got[0], RawPeer: got[1],
		Ours: median(got[0]), Peer: median(got[1]), Ratio: median(ratios(got[0], got[1]))}
}
