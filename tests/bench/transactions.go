package main

import (
	"errors"
	"time"

	"github.com/cachedserver/cached/protocol"
)

// oneSlot is the peer of transactions over two partitions.
const oneSlot = "cached with one {tag}"

// inTwoPartitions is a way of the chapter.
func inTwoPartitions(op string, conns, total int, delay time.Duration) way {
	w := newWay(op, conns, 1, total)
	w.chapter, w.delay, w.where = "transactions", delay, ", in two partitions"
	return w
}

// transactions sets EXEC and scripts whose keys lie in two partitions beside those of one slot.
func (b *bench) transactions() error {
	for _, x := range []struct {
		delay time.Duration
		ways  []way
	}{
		{0, []way{inTwoPartitions("exec2", 50, 10_000, 0), inTwoPartitions("eval2", 50, 10_000, 0), inTwoPartitions("exec2", 1, 1_000, 0)}},
		{5 * time.Millisecond, []way{inTwoPartitions("exec2", 1, 40, 5*time.Millisecond)}},
	} {
		if err := b.twoPartitions(x.ways, x.delay); err != nil {
			return err
		}
	}
	return nil
}

func (b *bench) twoPartitions(ways []way, delay time.Duration) error {
	t, err := b.threeNodes(delay, "--leaders-follow-traffic", "no") // the client's routing table must stay valid
	if err != nil {
		return err
	}
	defer t.close()
	leads, err := leaders(t)
	if err != nil {
		return err
	}
	if delay > 0 {
		if leads, err = leaderOfFirstSlot(leads); err != nil {
			return err
		}
	}
	for _, w := range ways {
		w = b.scaled(w)
		together, apart := clusterDrive(w, leads), clusterDrive(w, leads)
		apart.request = secondKeyAnywhere(together.request, w.keys)
		if delay > 0 {
			apart.request = coordinatedHere(together.request, apart.servers, leads)
			apart.distinct = w.total
		}
		sides := []*contender{{t: t, run: byDrive(apart)}, {name: oneSlot, t: t, run: byDrive(together)}}
		if err := b.pairRows(w, sides); err != nil {
			return err
		}
	}
	return nil
}

// leaderOfFirstSlot keeps the one node that coordinatedHere is sure to find keys for. Any other may lead only the
// highest slots.
func leaderOfFirstSlot(leads map[string]func(int) bool) (map[string]func(int) bool, error) {
	for addr, has := range leads {
		if has(0) && len(leads) > 1 {
			return map[string]func(int) bool{addr: has}, nil
		}
	}
	return nil, errors.New("the partitions have fewer than two leaders")
}

// coordinatedHere has the second key of an EXEC lie in a higher partition that another node leads. That takes the most
// round trips of those that the node asked coordinates; another node would forward it first, as any write.
func coordinatedHere(request func(s, i int) [][]string, servers []string, leads map[string]func(int) bool) func(s, i int) [][]string {
	slot := func(key string) int { return int(protocol.Slot([]byte(key))) }
	return func(s, i int) [][]string {
		for n := i * 100; ; n++ {
			calls, second := request(s, n), numbered(n*7919)+":2"
			if slot(second) > slot(calls[1][1]) && !leads[servers[s]](slot(second)) {
				calls[2][1] = second
				return calls
			}
		}
	}
}

// secondKeyAnywhere has the second key of a request lie in any slot.
func secondKeyAnywhere(request func(s, i int) [][]string, keys int) func(s, i int) [][]string {
	return func(s, i int) [][]string {
		calls := request(s, i)
		last := calls[max(len(calls)-2, 0)] // before EXEC, or the only one
		last[len(last)-2] = numbered(i*7919%keys) + ":2"
		return calls
	}
}
