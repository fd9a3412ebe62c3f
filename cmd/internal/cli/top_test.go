package cli

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/cachedserver/cached/server/activity"
)

func busyNode(id string) *activity.Now {
	n := &activity.Now{
		Node: id, Figures: map[string]float32{"commands_per_second": 100, "p99_usec": 1000, "hits_per_second": 9, "misses_per_second": 1},
		Memory: activity.Memory{Used: 1 << 20, Max: 4 << 20, Resident: 2 << 20, Keys: 10, Policy: "allkeys-lru"},
	}
	for i := range 20 {
		n.Commands = append(n.Commands, activity.Command{Name: fmt.Sprint("cmd", i), PerSecond: float64(i), Mean: 10, Ran: 10 * float64(i), P99: float64(100 - i)})
		n.HotKeys = append(n.HotKeys, activity.HotKey{Key: strings.Repeat("größe:", 40) + fmt.Sprint(i), PerSecond: float64(i), Share: float64(i) / 400})
		n.Slow = append(n.Slow, activity.SlowCommand{Time: time.Now().Unix() - int64(i), Usec: 20000, Args: []string{"KEYS", "*"}})
	}
	return n
}

func clusterView() *topView {
	v := &topView{Time: time.Now().UnixMilli(), Figures: map[string]float64{}}
	for _, id := range []string{"a", "b", "c"} {
		v.Nodes = append(v.Nodes, topNode{ID: id, Address: "10.0.0.1:6379", Ready: "yes"})
		v.add(busyNode(id), id)
	}
	v.sortCommands("time")
	return v
}

// TestAPageFitsItsTerminal and shows something of each table where there is room.
func TestAPageFitsItsTerminal(t *testing.T) {
	v := clusterView()
	for _, size := range [][2]int{{80, 23}, {200, 59}, {40, 9}, {20, 3}, {1, 1}} {
		page := v.lines(size[0], size[1])
		text := ""
		for _, l := range page {
			if n := utf8.RuneCountInString(l.text); n > size[0] {
				t.Errorf("%v: %d columns: %s", size, n, l.text)
			}
			text += l.text + "\n"
		}
		if len(page) > size[1] || size[1] > 20 && len(page) < size[1] {
			t.Errorf("%v: %d lines:\n%s", size, len(page), text)
		}
		for _, head := range []string{"NODE", "COMMAND", "HOT KEY", "SLOW COMMAND"} {
			if size[1] > 20 && !strings.Contains(text, head) {
				t.Errorf("%v: no %s:\n%s", size, head, text)
			}
		}
	}
	if all := v.lines(100, 0); len(all) < 5+4+20+20+60 {
		t.Errorf("a snapshot has only %d lines", len(all))
	}
}

func TestNodesAreAddedUp(t *testing.T) {
	v := clusterView()
	if v.Figures["commands_per_second"] != 300 || v.Figures["p99_usec"] != 1000 || v.Memory.Max != 12<<20 || v.Memory.Keys != 30 {
		t.Errorf("%v %+v", v.Figures, v.Memory)
	}
	if len(v.Commands) != 20 || v.Commands[0].Name != "cmd19" || v.Commands[0].PerSecond != 57 {
		t.Errorf("%+v", v.Commands[0])
	}
	if v.sortCommands("p99"); v.Commands[0].Name != "cmd0" {
		t.Errorf("by p99: %+v", v.Commands[0])
	}
	share := 0.0
	for _, c := range v.Commands {
		share += c.Share
	}
	if share < 0.999 || share > 1.001 {
		t.Errorf("the commands have %f of the time", share)
	}
	if k := v.HotKeys[0]; k.PerSecond != 57 || math.Abs(k.Share-19./400) > 1e-6 {
		t.Errorf("%+v", v.HotKeys[0])
	}
	waits := busyNode("e") // most of a command's time is a wait, and none of another's
	waits.Commands = []activity.Command{{Name: "set", PerSecond: 1000, Mean: 5000, Ran: 2000}, {Name: "eval", PerSecond: 1, Mean: 8000, Ran: 8000}}
	one := &topView{Figures: map[string]float64{}}
	one.add(waits, "e")
	if one.sortCommands("time"); one.Commands[0].Name != "eval" || math.Abs(one.Commands[0].Share-0.8) > 1e-6 {
		t.Errorf("by time: %+v", one.Commands[0])
	}
	unbound := busyNode("d")
	unbound.Memory.Max = 0
	if v.add(unbound, "d"); v.Memory.Max != 0 {
		t.Errorf("a node without a bound, and the sum has one: %d", v.Memory.Max)
	}
}

func TestTopCountsAnEvictionOnce(t *testing.T) {
	v := &topView{Figures: map[string]float64{}}
	for range 3 {
		n := busyNode("n")
		n.Figures["evicted_per_second"], n.Figures["leader_evicted_per_second"] = 30, 10
		v.add(n, n.Node)
	}
	v.countRemovalsOnce()
	if got, want := fmt.Sprint(v.summary()), "evicted/s 30 "; !strings.Contains(got, want) {
		t.Errorf("no %q in %s", want, got)
	}
}
