package main

import (
	"fmt"
	"slices"
	"time"
)

const oneAddressChapter = "oneaddress"

// multiKey returns a workload of unpipelined requests, each for n keys of the keyspace.
func multiKey(n int) commandLoad {
	return commandLoad{size: n, unit: "keys", keys: manyKeys, perKey: "SET key:$i " + hundredBytes, reuse: true, depth: 1}
}

func twoKeyScript() commandLoad {
	return keyspace.pipelined(1).script("script on two keys", "2 key:$k other:$k $v",
		"redis.call('SET', KEYS[1], ARGV[1]) return redis.call('SET', KEYS[2], ARGV[1])")
}

func oneAddressLoads() []commandLoad {
	single := keyspace.pipelined(1)
	lists := commandLoad{size: 100, depth: 1, refill: "RPUSH from:$g [ value ]", grouped: true}
	sets := commandLoad{size: 1000, unit: "members", depth: 1, setup: "SADD a [ m$j ];SADD b [ m$h ]"}
	absent := multiKey(10)
	absent.unit = "absent keys"
	return slices.Concat(
		single.with("GET key:$k"),
		keyspace.with("GET key:$k"),
		single.with("SET key:$k $v"),
		keyspace.with("SET key:$k $v"),
		multiKey(10).with("MGET [ key:$k ]"),
		multiKey(100).with("MGET [ key:$k ]"),
		multiKey(10).with("MSET [ key:$k "+hundredBytes+" ]"),
		multiKey(10).withRefill("MSET [ old:$u value ]").with("DEL [ old:$u ]"),
		absent.with("DEL [ absent:$k ]"),
		[]commandLoad{single.script("script on one key", "1 key:$k $v", "return redis.call('SET', KEYS[1], ARGV[1])"), twoKeyScript()},
		lists.with("RPOPLPUSH from:$g to:$g"),
		sets.with("SINTER of two sets = SINTER a b"),
	)
}

// oneAddress measures a cluster with one partition whose clients all use the client port of one node.
func (b *bench) oneAddress() error {
	var servers lineup
	defer servers.close()
	if err := b.addCluster(&servers, "cached", onePartition, 1); err != nil {
		return err
	}
	if err := b.addPrimaries(&servers, 0); err != nil {
		return err
	}
	servers[0].convergeTimeout = b.timed.converge
	b.compareLoads(oneAddressChapter, oneAddressLoads(), servers)
	return nil
}

func (b *bench) addCluster(servers *lineup, name string, s clusterShape, entryNodes int) error {
	t, err := b.startShape(s, 0)
	if err != nil {
		return err
	}
	return servers.add(name, t, entryNodes)
}

// addPrimaries adds a primary with two replicas for each rival.
func (b *bench) addPrimaries(servers *lineup, delay time.Duration, settings ...string) error {
	for _, r := range b.rivals {
		t, err := r.replicated(2, delay, settings...)
		if err != nil {
			return err
		}
		if err := servers.add(r.label, t, 1); err != nil {
			return err
		}
	}
	return nil
}

// converge sends requests until the first node leads every partition of which it has a replica. It returns
// immediately if that is already so. After a timeout, it sets p.unconverged and does not wait again.
func (p *endpoint) converge() error {
	e := &expander{load: commandLoad{command: "SET warm:$i value"}}
	for start := time.Now(); p.convergeTimeout > 0; {
		followed, err := p.followedRanges()
		if p.unconverged = p.unconverged && followed > 0; err != nil || followed == 0 || p.unconverged {
			return err
		}
		if p.unconverged = time.Since(start) > p.convergeTimeout; p.unconverged {
			say("the leaders have not converged after %s", p.convergeTimeout)
			break
		}
		if err := p.send(&sequence{requests: &e.requests, left: e.grow(2048), depth: 16}, len(p.sockets)); err != nil {
			return fmt.Errorf("wait for the leaders to move: %w", err)
		}
		time.Sleep(50 * time.Millisecond)
	}
	return nil
}

// caveat returns the text that marks a row as measured before the leaders had converged, or "".
func (p *endpoint) caveat() string {
	if p.unconverged {
		return "leaders had not converged"
	}
	return ""
}

// followedRanges returns the number of slot ranges for which the first node is a follower.
func (p *endpoint) followedRanges() (n int, err error) {
	first := p.cluster.Node(0)
	ranges, err := placement(first)
	for _, r := range ranges {
		for i, node := range r.([]any)[2:] {
			if i > 0 && node.([]any)[1] == int64(first.Endpoint().ClusterPort) {
				n++
			}
		}
	}
	return n, err
}
