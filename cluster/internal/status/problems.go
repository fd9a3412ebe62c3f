package status

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/cachedserver/cached/cluster/meta"
)

// The states of a cluster.
const (
	statusOK       = "ok"
	statusDegraded = "degraded"
	statusDown     = "down"
)

// judge says in words what is wrong and what helps.
func (g *View) judge() {
	if g.removed {
		g.out.State = statusDown
		g.problem(true, "run "+g.suggestStatus("on another node")+". Stop this node, or restart it to rejoin the cluster",
			"this node was removed from the cluster, so its view of the cluster may be outdated")
		return
	}
	g.judgeOverload()
	g.judgeMeta()
	if g.judgeOutdated() {
		return // no partition is open, and the advice for lost partitions would be harmful
	}
	g.judgeImport()
	g.judgeAwaitedCopies()
	g.judgeLeaders()
	g.judgeCache()
	g.judgeSaved()
	g.judgeNodes()
	g.judgeAddresses()
	if g.out.Fenced = g.state.Fenced; g.out.Fenced {
		g.note("the cluster refuses writes, because it was the source of a migration. To accept writes again, send it FEED UNFENCE")
	}
	g.judgeHealth()
	g.judgeClocks()
	g.judgeCertificates()
	g.judgeRoom()
	g.judgeSpace()
	g.judgeCopies()
	g.judgeVotes()
	g.judgeSymptoms()
	g.notePersistence()
	g.notes()
	if g.out.Following > 0 {
		g.note("%d of %d partitions prefer a leader on the node that runs their transactions or receives most of their requests (leaders-follow-traffic), so some nodes may lead more partitions than others", g.out.Following, len(g.out.Partitions))
	}
	g.out.State = statusOK
	for _, p := range g.out.Problems {
		if g.out.State = statusDegraded; p.Down {
			g.out.State = statusDown
			break
		}
	}
}

func (g *View) problem(down bool, remedy, what string, args ...any) {
	g.out.Problems = append(g.out.Problems, Problem{What: fmt.Sprintf(what, args...), Remedy: remedy, Down: down})
}

func (g *View) note(what string, args ...any) {
	g.out.Notes = append(g.out.Notes, fmt.Sprintf(what, args...))
}

func (g *View) judgeMeta() {
	m := g.out.Meta
	missing := g.silent(m.Voters)
	switch {
	case !g.state.Born():
		g.judgeJoin()
	case m.Alive < m.Needed:
		remedy := fmt.Sprintf("%s; the cluster needs %d more. As a last resort, if they are permanently lost, run %s", startStopped(missing...), m.Needed-m.Alive, g.suggest("recover", "--lost", strings.Join(missing, ",")))
		g.problem(false, g.unlessRunning(missing, remedy),
			"the metadata group has no majority (%d of %d voters reachable, %d needed). Changes to membership, settings and users are blocked", m.Alive, len(m.Voters), m.Needed)
	case m.Alive-len(g.votersWithoutDisk()) < m.Needed:
		diskless := strings.Join(g.votersWithoutDisk(), ", ")
		remedy := "repair the disks of these nodes, or free up space on them: " + diskless
		if len(missing) > 0 {
			remedy += "; or " + startStopped(missing...)
		}
		g.problem(false, remedy, "the metadata group has no majority of voters with a working disk. Changes to membership, settings and users are blocked")
	case m.Leader == "":
		g.problem(false, "wait a second and check again", "the metadata group is electing a leader")
	case len(m.Voters) < m.Wanted && g.answeringMembers() >= m.Wanted:
		g.problem(false, g.waitUnlessBlocked("wait; the cluster adds the missing voting nodes automatically, one at a time"), "the Raft group that stores cluster metadata has %d voting nodes but should have %d", len(m.Voters), m.Wanted)
	}
}

// silent are those of a list that do not answer.
func (g *View) silent(ids []meta.NodeID) (missing []meta.NodeID) {
	for _, id := range ids {
		if _, answers := g.accounts[id]; !answers {
			missing = append(missing, id)
		}
	}
	return missing
}

func (g *View) judgeLeaders() {
	var leaderless []int
	needed := map[meta.NodeID]bool{}
	for _, p := range g.durable() {
		if p.Leader != "" || p.Epoch == 0 || p.OnlySaved {
			continue
		}
		leaderless = append(leaderless, p.ID)
		for _, r := range p.Replicas {
			if _, answers := g.accounts[r.Node]; !answers && !r.Dead {
				needed[r.Node] = true
			}
		}
	}
	if g.state.Born() && g.state.Partitions[0].Epoch == 0 {
		g.problem(true, g.creationRemedy(), "the partitions have not been created yet")
	}
	if len(leaderless) == 0 {
		return
	}
	remedy := g.electionRemedy(leaderless)
	if len(needed) > 0 {
		ids := sortedIDs(needed)
		subject, last := "those nodes are", g.suggest("remove", "NODE", "--dead")+" for each node"
		if len(ids) == 1 {
			subject, last = "that node is", g.suggest("remove", ids[0], "--dead")
		}
		if m := g.out.Meta; m.Alive < m.Needed {
			last = g.suggest("recover")
		}
		remedy = g.unlessRunning(ids, startStopped(ids...)+"; if "+subject+" permanently lost, run "+last+" (docs/recover/quorum-loss.md)")
	}
	g.problem(true, remedy, "%d of %d partitions have no leader (%s): reads and writes of their keys fail with CLUSTERDOWN",
		len(leaderless), g.out.Count, ranges(leaderless))
}

func sortedIDs(set map[meta.NodeID]bool) (ids []meta.NodeID) {
	for id := range set {
		ids = append(ids, id)
	}
	slices.Sort(ids)
	return ids
}

// ranges writes 1 2 3 5 as "1-3, 5".
func ranges(list []int) string {
	var parts []string
	for i := 0; i < len(list); {
		j := i
		for j+1 < len(list) && list[j+1] == list[j]+1 {
			j++
		}
		part := strconv.Itoa(list[i])
		if j > i {
			part += "-" + strconv.Itoa(list[j])
		}
		parts = append(parts, part)
		i = j + 1
	}
	return strings.Join(parts, ", ")
}

func (g *View) judgeNodes() {
	for _, n := range g.out.Nodes {
		startOrRemove := g.unlessOverloaded(startStopped(n.ID)+", or run "+g.suggest("remove", n.ID)+" if it is permanently lost", n.ID)
		switch {
		case !n.Answers && n.State == meta.Removed.String():
		case g.rejected[n.ID] != nil:
			g.judgeHandshake(n.ID, g.rejected[n.ID])
		case !n.Answers && n.State == "dead":
			g.problem(false, startOrRemove, "node %s has been unreachable for longer than the \"dead-after\" setting allows. %s", n.ID, g.rebuildOutlook(n.ID))
		case !n.Answers && !g.isReplaceable(n.ID):
			g.problem(false, startOrRemove, "node %s is unreachable", n.ID)
		case !n.Answers:
			g.problem(false, g.unlessOverloaded(g.replacementRemedy(n.ID), n.ID), "node %s is unreachable", n.ID)
		}
	}
}

func (g *View) judgeCopies() {
	active := len(g.activeNodes())
	short := 0
	for _, p := range g.durable() {
		if p.Epoch != 0 && g.copiesOf(p) < g.state.Replicas {
			short++
		}
	}
	switch {
	case short == 0:
	case len(g.silent(g.activeNodes())) > 0: // said of the nodes that do not answer
	case active < g.state.Replicas:
		remedy := g.addNodesRemedy(g.state.Replicas - active)
		if active > 0 {
			remedy += fmt.Sprintf(", or run CONFIG SET replicas %d", active)
		}
		g.problem(false, remedy, "each partition should have %d replicas, but the number of active nodes is %d", g.state.Replicas, active)
	default:
		g.problem(false, g.resyncRemedy(), "%d of %d partitions have fewer than %d caught-up replicas", short, g.out.Count, g.state.Replicas)
	}
}

// copiesOf counts a partition's caught-up voters.
func (g *View) copiesOf(p PartitionStatus) (n int) {
	for _, r := range p.Replicas {
		votes := r.Role == meta.Voter.String() || r.Role == meta.Leaving.String()
		if _, answers := g.accounts[r.Node]; votes && !r.Dead && answers && (r.CaughtUp || !r.Known) {
			n++
		}
	}
	return n
}

// noteMemory tells whose memory bounds a cluster with one partition.
func (g *View) noteMemory() {
	if len(g.out.Partitions) != 1 || g.state.CanSplit() {
		return
	}
	var least *NodeStatus
	for i := range g.out.Nodes {
		if n := &g.out.Nodes[i]; n.Answers && n.Replicas > 0 && n.MemoryMax > 0 && (least == nil || n.MemoryMax < least.MemoryMax) {
			least = n
		}
	}
	if least != nil {
		g.note("the cluster's capacity is limited to %d MiB by the maxmemory of node %s. The cluster has one partition, so every replica holds all keys", least.MemoryMax>>20, least.ID)
	}
}

func (g *View) notes() {
	g.noteMemory()
	g.noteNewestNode()
	protocols := map[uint32]bool{}
	for _, n := range g.out.Nodes {
		protocols[n.Protocol] = true
		if n.State == meta.Draining.String() && n.Replicas == 0 {
			g.note("node %s is drained but is still a member. To retire it, run %s. To use it again, run %s", n.ID, g.suggest("remove", n.ID), g.suggest("drain", "--undo", n.ID))
		} else if n.State == meta.Draining.String() {
			g.note("node %s is being drained: %d replicas remain on it", n.ID, n.Replicas)
		}
	}
	g.noteReleases()
	if len(protocols) > 1 {
		g.note("the cluster keeps using protocol version %d until all nodes support a newer version", g.out.Feature)
	}
	if ids := slices.DeleteFunc(g.state.NodeIDs(), func(id meta.NodeID) bool { return !g.state.InFullStop(id) }); len(ids) > 0 {
		g.note("cached prepare-stop is in effect, so these nodes will not transfer leadership when they stop: %s. To cancel, run "+g.suggest("prepare-stop", "--undo"), strings.Join(ids, ", "))
	}
	g.noteSecret()
	if n := len(g.out.Lost); n > 0 {
		last, affected := g.out.Lost[n-1], map[int]bool{}
		for _, loss := range g.out.Lost {
			affected[loss.Partition] = true
		}
		how := "empty and lost its keys"
		if last.From != "" {
			how = "from node " + last.From + "'s replica"
		}
		g.note("%d of %d partitions have been recreated after data loss. The most recent was partition %d, which restarted %s. Cause: %s", len(affected), g.out.Count, last.Partition, how, last.Why)
		if last.From == "" && !g.in.Durable {
			g.note("this node runs in memory-only mode; set appendonly yes on all nodes to keep data after all nodes crash")
		}
	}
}

// noteSecret says who could join the cluster uninvited, and what is in the way of its secret.
func (g *View) noteSecret() {
	if g.in.TLS {
		return
	}
	if g.state.Secret != "" {
		g.noteSecretChange()
		return
	}
	known, without, far := map[string][]string{}, []string{}, false
	for _, id := range g.state.NodeIDs() {
		n := g.state.Nodes[id]
		if n.Secret == "" {
			without = append(without, id)
		} else {
			known[n.Secret] = append(known[n.Secret], id)
		}
		ip := net.ParseIP(n.Host)
		far = far || n.Host != "localhost" && (ip == nil || !ip.IsLoopback())
	}
	const open = "anyone who can reach a bus port can join the cluster"
	switch {
	case len(known) > 1:
		groups := []string{}
		for _, ids := range known {
			groups = append(groups, strings.Join(ids, ", "))
		}
		slices.Sort(groups)
		g.note("%s: nodes were started with different cluster-secrets (%s)", open, strings.Join(groups, "; "))
	case len(known) == 1 && len(without) > 0:
		g.note("%s. These nodes have no cluster-secret: %s. Restart them one at a time with the same cluster-secret as the other nodes. "+restartCaution, open, strings.Join(without, ", "))
	case len(known) == 0 && far:
		g.note("%s: start all nodes with a password, or with the same cluster-secret (generate one with cached secret --new)", open)
	}
}

// noteSecretChange says which nodes a change of the secret waits for.
func (g *View) noteSecretChange() {
	var former []string
	changes := g.state.FormerText != ""
	for _, id := range g.state.NodeIDs() {
		switch n := g.state.Nodes[id]; {
		case n.State == meta.Removed:
		case n.Secret == g.state.Secret:
			former = append(former, id)
		default:
			changes = true
		}
	}
	if changes && len(former) > 0 {
		g.note("secret rotation is waiting for these nodes to receive the new secret: %s. "+
			"Start any node that is not running. If a node is permanently lost, run "+g.suggest("remove", "NODE", "--dead"), strings.Join(former, ", "))
	}
}

// judgeVotes tells of such copies in a Status.
func (g *View) judgeVotes() {
	held, missing := 0, map[meta.NodeID]bool{}
	for p := range g.out.Partitions {
		part := &g.out.Partitions[p]
		var silent []meta.NodeID
		voters, ready := 0, false
		for _, r := range part.Replicas {
			_, answers := g.accounts[r.Node]
			switch {
			case r.Role == meta.Learner.String() || r.Role == meta.Promoting.String():
				ready = ready || answers && r.Known && r.CaughtUp
			case !answers:
				silent = append(silent, r.Node)
				voters++
			default:
				voters++
			}
		}
		if ready && part.Leader != "" && len(silent) > 0 && voters-len(silent) < (voters+1)/2+1 {
			held++
			for _, id := range silent {
				missing[id] = true
			}
		}
	}
	if held > 0 {
		who := strings.Join(sortedIDs(missing), ", ")
		g.problem(false, startStopped(sortedIDs(missing)...)+"; if a node is permanently lost, run "+g.suggest("remove", "NODE", "--dead"),
			"%d partitions cannot finish adding a replica while these nodes are unreachable: %s", held, who)
	}
}
