package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

const (
	joinChapter  = "join"
	durationUnit = "Duration, s"
)

var joinSetting = webSetting{data: commandLoad{size: 1000, keys: manyKeys}}

// join measures the latency of the web tier while a fourth server receives its data. Each round uses new servers.
func (b *bench) join() error {
	var before, during [2]webSide
	for round := range b.pairs {
		if err := b.joinRound(round, &before, &during); err != nil {
			return err
		}
	}
	shown := []string{getMedianUnit, getTailUnit, setMedianUnit, setTailUnit, durationUnit}
	b.addWebRows(joinChapter, "before the join", shown, before[0], before[1])
	b.addWebRows(joinChapter, "during the join", shown, during[0], during[1])
	return nil
}

func (b *bench) joinRound(round int, before, during *[2]webSide) error {
	shape := onePartition
	shape.name, shape.split = shape.name+", split", true // before the split, a new node receives no data
	servers, err := b.startWebTier(joinSetting, b.rivals, shape)
	if err != nil {
		return err
	}
	defer servers.close()
	for turn := range servers {
		i := (round + turn) % len(servers)
		p := servers[i]
		calm, err := p.runWarmWeb(joinSetting, typicalLoad, b.timed.warmUp, b.timed.webRun)
		if err != nil {
			return fmt.Errorf("%s: %w", p.name, err)
		}
		joining, err := b.runDuringJoin(p)
		if err != nil {
			return fmt.Errorf("%s: join: %w", p.name, err)
		}
		before[i], during[i] = webSide{p.name, append(before[i].runs, calm)}, webSide{p.name, append(during[i].runs, joining)}
	}
	return nil
}

// runDuringJoin sends requests from the start of a new server until that server has its data.
func (b *bench) runDuringJoin(p *endpoint) (webResult, error) {
	ctx, stop := context.WithCancel(context.Background())
	var result webResult
	loaded := make(chan error)
	go func() {
		var err error
		result, err = p.runWeb(ctx, joinSetting, typicalLoad, testcluster.Timeout)
		loaded <- err
	}()
	start := time.Now()
	var err error
	if p.cluster != nil {
		err = joinNode(p.cluster)
	} else {
		err = b.rivals[0].joinReplica(p.addrs[0])
	}
	took := time.Since(start)
	stop()
	if err := errors.Join(err, <-loaded); err != nil {
		return result, err
	}
	result.byUnit[durationUnit] = took.Seconds()
	return result, nil
}

func joinNode(c *testcluster.Cluster) error {
	added, err := c.Add()
	if err != nil {
		return err
	}
	return awaitJoin(func() bool {
		s, err := c.Node(0).Status()
		return err == nil && len(s.Moves) == 0 && slices.ContainsFunc(s.Nodes, func(n cluster.NodeStatus) bool {
			return string(n.ID) == added.ID && n.Replicas > 0 && n.Replicas == n.Wanted && n.Filling == 0
		})
	})
}

// joinReplica runs another replica until it has loaded the primary's data.
func (r rival) joinReplica(primary string) error {
	replica, err := peer.Start(r.spec("--replicaof", strings.Replace(primary, ":", " ", 1)))
	if err != nil {
		return err
	}
	defer replica.Kill()
	c, err := peer.Dial(replica.Addr)
	if err != nil {
		return err
	}
	defer c.Close()
	return awaitJoin(func() bool {
		info, err := c.Info("replication")
		return err == nil && info["master_link_status"] == "up"
	})
}

// awaitJoin polls slowly, because status requests compete with the measured requests.
func awaitJoin(done func() bool) error {
	for start := time.Now(); !done(); time.Sleep(250 * time.Millisecond) {
		if time.Since(start) > testcluster.Timeout {
			return fmt.Errorf("the new server lacks its data after %s", testcluster.Timeout)
		}
	}
	return nil
}
