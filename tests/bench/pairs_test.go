package main

import (
	"slices"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/loadgen"
)

func TestEachGoalIsOfARow(t *testing.T) {
	var names []string
	for _, w := range []way{
		newWay("set", 50, 16, 1).of(fewKeys), newWay("set", 50, 1, 1), newWay("set", 50, 16, 1), newWay("get", 50, 1, 1), newWay("set", 1, 1, 1),
		newWay("exec", 50, 1, 1), newWay("eval", 50, 1, 1), newWay("blpop", 50, 1, 1), newWay("large", 50, 1, 1),
	} {
		names = append(names, w.name())
		for _, w.delay = range []time.Duration{time.Millisecond, 5 * time.Millisecond} {
			names = append(names, w.name())
		}
	}
	for _, w := range []way{inTwoPartitions("exec2", 50, 1, 0), inTwoPartitions("eval2", 50, 1, 0), inTwoPartitions("exec2", 1, 1, 5*time.Millisecond)} {
		names = append(names, w.name())
	}
	for _, g := range goals {
		if !slices.Contains(names, g.what) || !slices.Contains(units[:], g.unit) || g.least == 0 == (g.most == 0) {
			t.Errorf("%+v", g)
		}
	}
}

func TestGoalsAreOfOurFigureOrOfTheRatio(t *testing.T) {
	for _, c := range []struct {
		r           row
		target, met string
	}{
		{row{What: "SET 100 B, one conn", PeerIs: "redis", Unit: units[1], Ours: 80, Ratio: 1.5}, "<= 90 us", "yes"},
		{row{What: "SET 100 B, 50 conns", PeerIs: "redis", Unit: units[0], Ours: 1, Ratio: 0.8}, ">= 0.9", "no"},
		{row{What: "SET 100 B, 50 conns", PeerIs: "redis", Unit: units[2], Ours: 1, Ratio: 9}, "", ""},
		{row{Chapter: durable, What: "any", PeerIs: "redis", Unit: units[0], Ratio: 0.81}, ">= 0.8", "yes"},
		{row{What: "any, one partition", PeerIs: sixteen, Unit: units[0], Ratio: 0.95}, ">= 1", "accepted"},
	} {
		if c.r.aim(); c.r.Target != c.target || c.r.Met != c.met {
			t.Errorf("%s, %s: %q %q, want %q %q", c.r.What, c.r.Unit, c.r.Target, c.r.Met, c.target, c.met)
		}
	}
}

func TestADriveCountsTheRepliesOfATransaction(t *testing.T) {
	for name, reply := range map[string]string{
		"exec":  "+OK\r\n+QUEUED\r\n*1\r\n+OK\r\n",
		"exec2": "+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n+OK\r\n+OK\r\n",
		"blpop": ":1\r\n*2\r\n$3\r\nkey\r\n$1\r\nv\r\n",
	} {
		for i := range reply { // in two parts, wherever they are cut
			w := loadgen.Counter{Expect: operations[name].replies, Arrays: true}
			if err := w.Take([]byte(reply[:i])); err != nil || i > 0 && w.Expect == 0 {
				t.Errorf("%s, %d bytes: %d left, %v", name, i, w.Expect, err)
			}
			if err := w.Take([]byte(reply[i:])); err != nil || w.Expect != 0 || w.Errors > 0 {
				t.Errorf("%s, cut at %d: %d left, %v", name, i, w.Expect, err)
			}
		}
	}
}
