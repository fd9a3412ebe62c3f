package main

import (
	"fmt"
	"strings"
)

// orderingLoad is a workload that a client without cluster support sends to any node.
type orderingLoad struct {
	what     string
	commands string // separated by commas; a word that ends in a colon is the prefix of a random key
	replies  int    // as in drive
	depth    int
	total    int
}

var orderingLoads = []orderingLoad{
	{"SET 100 B", "SET s: VALUE", 0, 1, 8_000},
	{"SET 100 B", "SET s: VALUE", 0, 16, 48_000},
	{"GET 100 B", "GET s:", 0, 16, 96_000},
	{"HSET 100 B", "HSET h: field VALUE", 0, 16, 48_000},
	{"EXPIRE", "EXPIRE h: 3600", 0, 16, 48_000},
	{"SADD", "SADD set: member", 0, 16, 48_000},
	{"SET 100 B and SADD", "SET s: VALUE, SADD set: member", 0, 16, 8_000},
	{"MSET of 4 keys", "MSET" + strings.Repeat(" s: VALUE", 4), 0, 1, 4_000},
	{"MGET of 4 keys", "MGET" + strings.Repeat(" s:", 4), 5, 1, 8_000},
	{"MGET of 4 keys", "MGET" + strings.Repeat(" s:", 4), 5, 16, 24_000},
	{"PUBLISH 100 B", "PUBLISH news VALUE", 0, 1, 16_000},
	{"PUBLISH 100 B", "PUBLISH news VALUE", 0, 16, 96_000},
}

func (o orderingLoad) request(_, i int) (calls [][]string) {
	for line := range strings.SplitSeq(o.commands, ",") {
		args := strings.Fields(strings.ReplaceAll(line, "VALUE", hundredBytes))
		for j := range args {
			if strings.HasSuffix(args[j], ":") {
				args[j] += numbered((i + j*7919) % fewKeys)
			}
		}
		calls = append(calls, args)
	}
	return calls
}

// ordering measures the cost of strict-keys and strict-order.
func (b *bench) ordering() error {
	return b.compareOrdering(b, "not strict", "--strict-keys", "", "--strict-order", "no")
}

// compareOrdering compares a cluster of 16 partitions with one of the baseline's build that has the given settings.
func (b *bench) compareOrdering(baseline *bench, baselineName string, settings ...string) error {
	ours, err := b.threeNodes(0, "--partitions", "16")
	if err != nil {
		return err
	}
	defer ours.close()
	theirs, err := baseline.threeNodes(0, append(settings, "--partitions", "16")...)
	if err != nil {
		return err
	}
	defer theirs.close()
	for _, o := range orderingLoads {
		w := b.scaled(way{chapter: "ordering", what: o.what, conns: 50, depth: o.depth, total: o.total})
		if !b.timed.selects(w.name()) {
			continue
		}
		sides := []*contender{{t: ours}, {t: theirs, name: baselineName}}
		for _, side := range sides {
			d := &drive{distinct: fewKeys, request: o.request, replies: o.replies, conns: w.conns, depth: w.depth}
			for _, node := range side.t.nodes {
				d.servers = append(d.servers, node.Addr)
			}
			d.prepare()
			side.run = byDrive(d)
		}
		if err := b.pairRows(w, sides); err != nil {
			return fmt.Errorf("ordering: %w", err)
		}
	}
	return nil
}
