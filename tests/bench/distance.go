package main

import (
	"fmt"
	"time"
)

const distanceChapter = "distance"

// The deployments of the distance chapter, apart from a cluster with one partition.
const (
	onLeader     = "three nodes, clients on the leader"
	waitingRival = "baseline with `WAIT 1`"
	asyncRival   = "baseline, asynchronous"
)

func delayName(delay time.Duration) string { return fmt.Sprintf("%g ms between nodes", ms(delay)) }

// distance measures the latency of the web tier with distant replicas.
func (b *bench) distance() error {
	for _, delay := range []time.Duration{libraryDelay, 5 * time.Millisecond} {
		b.measureRow(distanceChapter, delayName(delay), func() error { return b.compareDistant(delay) })
	}
	return nil
}

func (b *bench) compareDistant(delay time.Duration) error {
	s := webSetting{data: webKeys, delay: delay}
	servers, err := b.startWebTier(s, b.rivals, onePartition)
	if err != nil {
		return err
	}
	defer servers.close()
	spread, async := servers[0], servers[1]
	leaders, err := spread.cluster.Leaders()
	if err != nil {
		return err
	}
	async.name = asyncRival
	direct := &endpoint{target: spread.target, name: onLeader, addrs: []string{leaders[0].Addr()}}
	waiting := &endpoint{target: async.target, name: waitingRival, addrs: async.addrs, waits: true}
	for _, p := range (lineup{direct, waiting}) {
		if err := p.connect(webConns); err != nil {
			return err
		}
		defer func() { p.sockets.close() }()
	}
	sides, err := b.interleaveWeb(lineup{spread, direct, waiting, async}, s, typicalLoad, b.timed.warmUp, b.timed.webRun)
	if err != nil {
		return err
	}
	for i, baseline := range []webSide{sides[2], sides[2], {}, {}} {
		b.addWebRows(distanceChapter, delayName(delay), webUnits, sides[i], baseline)
	}
	return nil
}
