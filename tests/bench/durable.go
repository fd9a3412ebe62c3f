package main

import "github.com/cachedserver/cached/internal/test/peer"

// durable is the chapter of writes that go to disk before or soon after they are answered.
const durable = "durable"

// durableWrites sets a node beside a Redis, and a cluster beside a Redis with two replicas,
// all with appendonly yes.
func (b *bench) durableWrites() error {
	for _, sync := range []string{"everysec", "always"} {
		settings := []string{"--appendonly", "yes", "--appendfsync", sync}
		total := 40_000
		if sync == "always" {
			total = 10_000
		}
		ways := func(where string) (list []way) {
			for _, w := range []way{newWay("set", 50, 1, total), newWay("set", 50, 16, 5*total)} {
				w.chapter, w.where = durable, ", appendfsync "+sync+where
				list = append(list, w)
			}
			return list
		}
		if err := b.durableAlone(ways(""), settings); err != nil {
			return err
		}
		if err := b.clusterTable(ways(", three nodes"), 0, settings...); err != nil {
			return err
		}
	}
	return nil
}

func (b *bench) durableAlone(ways []way, settings []string) error {
	ours, theirs, err := b.sides(ourPolicy, redisPolicy, settings...)
	if err != nil {
		return err
	}
	defer ours.Kill()
	defer theirs.Kill()
	for _, w := range ways {
		w = b.scaled(w)
		side := func(name string, p *peer.Process) *contender {
			return &contender{name: name, t: target{nodes: []*peer.Process{p}}, run: byDrive(aloneDrive(w, p.Addr))}
		}
		if err := b.pairRows(w, []*contender{side("", ours), side("redis", theirs)}); err != nil {
			return err
		}
	}
	return nil
}
