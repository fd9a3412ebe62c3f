// Package overview builds the console's first screen, and holds the checks that it shares with cached status,
// cached doctor and cached app list.
package overview

import (
	"fmt"
	"slices"
	"strings"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/server/activity"
	"github.com/cachedserver/cached/server/stats"
)

// Source is the node that is asked. In each method, may reports whether the user may run a command.
type Source interface {
	Activity(may func(string) bool) *activity.Now
	ClusterStatus() (*cluster.Status, error) // without key names; fails on a standalone node
	Info(sections ...string) []stats.Section
	Vitals() cluster.Vitals
	RecentLookups() *cluster.Lookups
	TakesClients() error
	Users(may func(string) bool) (lines []string, allowed bool)
	Keys(q activity.KeysQuery, may func(string) bool) *activity.Keys
	KeyMetrics(may func(string) bool) *activity.Keys // does not wait for a scan; may be nil
}

// Overview is the reply of /api/v1/overview.
type Overview struct {
	User    string `json:"user"` // "" without a login
	Node    string `json:"node"` // "" on a standalone node
	Port    int    `json:"port"`
	Version string `json:"version"`
	Uptime  int64  `json:"uptime_seconds"`
	Time    int64  `json:"time"` // unix milliseconds

	// State is "ok", "degraded" or "down". Unlike that of a status, it also covers memory that is about to run out.
	State    string            `json:"state"`
	Problems []cluster.Problem `json:"problems"`
	Notes    []string          `json:"notes"`

	Cluster *cluster.Status  `json:"cluster"` // without its nodes; nil on a standalone node
	Nodes   []Node           `json:"nodes"`
	Lookups *cluster.Lookups `json:"lookups"`

	Fullest *Node `json:"fullest"` // has the highest share of protected data; nil if none is known

	Applications []Application `json:"applications"`
	Warnings     []string      `json:"warnings"` // reasons why Applications is incomplete
	Withheld     []string      `json:"withheld"` // commands that Applications needs, and the user may not run
}

// Node is a member of the cluster, or the standalone node.
type Node struct {
	cluster.NodeStatus
	Role          string `json:"role"`
	ProtectedHigh bool   `json:"protected_high"` // its share of protected data exceeds MaxProtected
}

func newNode(n cluster.NodeStatus, role string) Node {
	return Node{n, role, n.Protected > MaxProtected}
}

// Build returns the overview for a user. may reports whether the user may run a command.
func Build(src Source, user string, may func(command string) bool) *Overview {
	now := src.Activity(func(string) bool { return false }) // the public part suffices
	o := &Overview{
		User: user, Node: now.Node, Port: now.Port, Version: now.Version, Uptime: now.Uptime, Time: now.Time, Lookups: src.RecentLookups(),
		State: "ok", Problems: []cluster.Problem{}, Notes: []string{}, Nodes: []Node{}, Applications: []Application{}, Warnings: []string{}, Withheld: []string{},
	}
	unready := src.TakesClients()
	if unready != nil {
		o.Problems = append(o.Problems, cluster.Problem{What: "this node is not ready: " + unready.Error()})
	}
	if s, err := src.ClusterStatus(); err == nil {
		o.addCluster(*s, unready == nil, now.Figures["partitions_leaderless"] == 0)
	} else {
		o.addStandalone(src, unready == nil)
	}
	o.judgeRefusals(now.Events)
	o.judgeMemory()
	o.judgeRecords(src, may)
	o.addApplications(src, may)

	if slices.ContainsFunc(o.Problems, func(p cluster.Problem) bool { return p.Down }) {
		o.State = "down"
	} else if len(o.Problems) > 0 {
		o.State = "degraded"
	}
	return o
}

func (o *Overview) addCluster(s cluster.Status, ready, reachesLeaders bool) {
	if s.State != "ok" {
		o.State = "degraded"
	}
	for _, p := range s.Problems {
		// A status misses a leader that is slow to reply. All keys are served while this node reaches all leaders.
		if !p.Down || !ready || !reachesLeaders {
			o.Problems = append(o.Problems, p)
		}
	}
	for _, n := range s.Nodes {
		n.Ready = n.Ready && (ready || n.ID != s.Asked)
		o.Nodes = append(o.Nodes, newNode(n, roleOf(n.ID, s.Partitions)))
	}
	o.Notes = append(o.Notes, s.Notes...)
	s.Nodes, s.Problems, s.Notes = nil, nil, nil
	o.Cluster = &s
}

func (o *Overview) addStandalone(src Source, ready bool) {
	info := map[string]string{}
	for _, section := range src.Info("default", "tls") {
		for _, f := range section.Fields {
			info[f.Name] = f.Value
		}
	}
	s, role := NewStandalone("", info), ModeStandalone
	if s.Master != "" {
		role = "replica of " + s.Master
	}
	o.Problems, o.Notes = append(o.Problems, s.Problems...), append(o.Notes, s.Notes...)
	o.Nodes = []Node{newNode(cluster.NodeStatus{Answers: true, Ready: ready, Port: o.Port, Uptime: o.Uptime, Vitals: src.Vitals()}, role)}
}

// roleOf describes a node's role for the durable partitions and for the cache, as in "leader, cache replica".
func roleOf(id cluster.NodeID, partitions []cluster.PartitionStatus) string {
	var roles []string
	for _, label := range []string{"", "cache "} {
		total, led, stores := 0, 0, false
		for _, p := range partitions {
			if (p.Kind == "cache") != (label != "") {
				continue
			}
			if total++; p.Leader == id {
				led++
			}
			stores = stores || slices.ContainsFunc(p.Replicas, func(r cluster.ReplicaStatus) bool { return r.Node == id })
		}
		switch {
		case led > 0 && total > 1:
			roles = append(roles, fmt.Sprintf("%sleader of %d/%d", label, led, total))
		case led > 0:
			roles = append(roles, label+"leader")
		case stores:
			roles = append(roles, label+"replica")
		}
	}
	if len(roles) == 0 {
		return "no replicas"
	}
	return strings.Join(roles, ", ")
}
