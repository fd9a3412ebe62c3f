package cluster_test

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/internal/nodetest"
	"github.com/cachedserver/cached/cluster/meta"
)

// status asks the running member that has the newest metadata.
func (w *lifecycleWorld) status() *cluster.Status {
	var asked *nodetest.Peer
	nodetest.Eventually(w.t, time.Minute, "a running member", func() string {
		for _, id := range w.nodeIDs() {
			if n := w.running[id]; n != nil && n.Metadata.IsMember() && (asked == nil || n.Meta().Version > asked.Meta().Version) {
				asked = n
			}
		}
		if asked == nil {
			asked = w.metaLeader()
		}
		if asked == nil {
			return "none"
		}
		return ""
	})
	w.statusCalls.Add(1)
	defer w.statusCalls.Add(1)
	return asked.Status(w.t.Context())
}

// settledStatus returns a status that has stopped changing and does not advise waiting.
func (w *lifecycleWorld) settledStatus() *cluster.Status {
	var st *cluster.Status
	previous := ""
	for range 30 {
		time.Sleep(4 * time.Second)
		st = w.status()
		waits := slices.ContainsFunc(st.Problems, func(p cluster.Problem) bool { return strings.HasPrefix(p.Remedy, "wait") })
		starts := st.State == "ok" && slices.ContainsFunc(st.Nodes, func(n cluster.NodeStatus) bool { return n.Answers && !n.Ready })
		current := fmt.Sprint(st.Problems)
		if !waits && !starts && current == previous {
			return st
		}
		previous = current
	}
	w.t.Fatalf("waiting does not help:\n%s", nodetest.DescribeStatus(st))
	return nil
}

// followAdvice does what Status advises until the cluster is healthy. Where the advice offers
// alternatives it picks one at random, because each of them has to work.
func (w *lifecycleWorld) followAdvice() {
	followed := map[string]int{}
	for range 20 {
		st := w.settledStatus()
		if st.State == "ok" {
			return
		}
		// Later problems may depend on the first.
		p := st.Problems[0]
		actions := w.parseAdvice(p, st)
		if followed[p.What+p.Remedy]++; len(actions) == 0 || followed[p.What+p.Remedy] > 2 {
			break
		}
		w.logf("advice: %s", p.Remedy)
		actions[w.rand.IntN(len(actions))]()
	}
	w.t.Fatalf("the advice does not help:\n%s", nodetest.DescribeStatus(w.status()))
}

// parseAdvice returns one action for each command that a remedy names.
func (w *lifecycleWorld) parseAdvice(p cluster.Problem, st *cluster.Status) (actions []func()) {
	nodesIn := func(text string) []cluster.NodeID { return regexp.MustCompile(`\bn\d+`).FindAllString(text, -1) }
	on := func(pattern string, do func(argument string)) {
		if m := regexp.MustCompile(pattern).FindStringSubmatch(p.Remedy); m != nil {
			actions = append(actions, func() { do(m[len(m)-1]) })
		}
	}
	change := func(kind meta.Kind) func(string) {
		return func(text string) {
			for _, id := range nodesIn(text) {
				w.propose(meta.Command{Kind: kind, ID: id})
			}
		}
	}
	on(`^start (n\d[^;]*) not running`, func(list string) {
		for _, id := range nodesIn(list) {
			w.start(id)
		}
	})
	on(`cached remove (n\d+) if`, change(meta.Remove))
	on(`cached remove (n\d+) --dead`, change(meta.GiveUp))
	on(`^(.*) cached remove NODE --dead`, change(meta.GiveUp))
	on(`cached drain --undo (n\d+)`, change(meta.Undrain))
	on(`cached recover --lost (\S+)`, func(list string) {
		w.logf("recover: %v", w.running[st.Asked].Recover(w.t.Context(), nodesIn(list)))
	})
	on(`cached --join`, func(string) { w.join() })
	on(`CONFIG SET replicas (\d+)`, func(count string) {
		replicas, _ := strconv.ParseUint(count, 10, 64) // the pattern allows only digits
		w.propose(meta.Command{Kind: meta.SetReplicas, Generation: replicas})
	})
	return actions
}
