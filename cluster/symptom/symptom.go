// Package symptom detects and explains the failures that clients experience, such as refused writes.
//
// Each node feeds its counters to a [Tracker], which produces a [Report]. [Explain] turns the reports
// of one or more nodes into findings for cached status and cached doctor.
package symptom

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// These symptoms are not error replies. All other symptoms are named after an error code.
const (
	Quota         = "quota"      // writes that exceeded the quota of a prefix or database; clients get OOM
	MaxClients    = "maxclients" // connections refused by maxclients
	EvictedQueues = "queues"     // evicted lists and streams that may have been queues
)

// A timing says when a symptom is reported. All values are in seconds.
type timing struct {
	need    int // seconds with an occurrence before the first report
	minHold int // the report lasts for twice the latest interval between occurrences, but at least this long
	forget  int // a pause of this length ends the episode
}

var (
	// A refusal persists until someone acts, so it counts even if the application writes rarely.
	refusal = timing{need: 3, minHold: 3, forget: 30}
	// Failovers and restarts cause errors for a few seconds, so only an unbroken series counts.
	unbroken = timing{need: 5, minHold: 2, forget: 2}
	dataLoss = timing{need: 1, minHold: 300, forget: 300}
)

type kind struct {
	name string
	timing
	advisory bool
	cause    string
	remedy   string
	command  string // replaces %s in remedy
}

// kinds omits errors that are part of normal operation, such as MOVED and NOSCRIPT, or that an application
// causes by itself, such as WRONGTYPE. It also omits LOADING, because the status reports the loading itself.
var kinds = []kind{
	{"OOM", refusal, false, "writes are refused with OOM, because memory is full and nothing more may be evicted, or because the requests are too large for maxmemory",
		"run %s to see which keys fill the memory. Delete keys, let consumers work off a backlog, raise maxmemory, or allow eviction of cached data with PREFIX SET", "prefixes"},
	{Quota, refusal, false, "writes are refused with OOM, because a prefix or database has used up its quota",
		"run %s to find it. Delete some of its keys, or raise its QUOTA with PREFIX SET, PREFIX SETDB or cached app resize", "prefixes"},
	{"MISCONF", refusal, false, "writes are refused with MISCONF, because a log or snapshot cannot be written to disk",
		"free up disk space or repair the disk. The server log names the error", ""},
	{"NOREPLICAS", refusal, false, "writes are refused with NOREPLICAS, because fewer replicas are connected than min-replicas-to-write requires",
		"start or reconnect the replicas, or lower min-replicas-to-write", ""},
	{"READONLY", refusal, false, "writes are refused with READONLY, because the node is a replica or a migration has fenced it",
		"point the application at the master or at the migration's target. If this server should accept writes, send it REPLICAOF NO ONE or FEED UNFENCE", ""},
	{MaxClients, refusal, false, "connections are refused, because the maxclients limit is reached",
		"find the clients with CLIENT LIST and reduce their connection pools, or raise maxclients", ""},
	{"CLUSTERDOWN", unbroken, false, "requests fail with CLUSTERDOWN, because a partition has no reachable leader",
		"fix the other problems first. If there are none, run %s and check the network between the nodes", "partitions"},
	{"UNKNOWNOUTCOME", unbroken, false, "writes fail with UNKNOWNOUTCOME, because their leader did not confirm them in time",
		"fix the other problems first. If there are none, run %s to see what requests wait for", "doctor"},
	{"TRYAGAIN", unbroken, false, "requests fail with TRYAGAIN, because a partition is locked or its replication log is full",
		"look for long scripts with SLOWLOG GET, and for lagging replicas with %s", "partitions"},
	{"BUSY", unbroken, false, "requests fail with BUSY, because a script has run for longer than busy-reply-threshold",
		"stop the script with SCRIPT KILL or FUNCTION KILL, and then find it with SLOWLOG GET", ""},
	{"MASTERDOWN", unbroken, false, "requests fail with MASTERDOWN, because the replica has lost its master",
		"restore the link to the master, or set replica-serve-stale-data yes", ""},
	{"WRONGPASS", unbroken, true, "logins fail with WRONGPASS, because the password is wrong or the user is disabled",
		"find the client with ACL LOG, and correct its credentials", ""},
	{"NOAUTH", unbroken, true, "requests fail with NOAUTH, because a client has not logged in",
		"find the client with CLIENT LIST, and configure its credentials", ""},
	{"NOPERM", unbroken, true, "requests fail with NOPERM, because a user lacks a permission",
		"find the user and the command with ACL LOG, and grant the permission with ACL SETUSER", ""},
	{EvictedQueues, dataLoss, true, "lists or streams were evicted in the last 5 minutes. If they were queues, their jobs are lost",
		"restart with the evict setting set to the prefixes of cached data, or protect the queues with PREFIX SET name POLICY noeviction. If all keys are cached data, set evict to all", ""},
}

// A Report lists the current symptoms of a node with their rates per second, as in "OOM=98.0,BUSY=2.5".
type Report string

// rate returns the rate of a symptom, and whether r lists it.
func (r Report) rate(name string) (float64, bool) {
	for item := range strings.SplitSeq(string(r), ",") {
		if text, ok := strings.CutPrefix(item, name+"="); ok {
			rate, err := strconv.ParseFloat(text, 64)
			return rate, err == nil
		}
	}
	return 0, false
}

// A Finding describes one symptom.
type Finding struct {
	What, Remedy string
	// Advisory is set if the server may be working as intended, so that its state must stay ok.
	Advisory bool
}

// Explain returns a finding for each symptom in the reports, which are keyed by node. A standalone node has
// the key "". suggest formats a call of cached.
func Explain(reports map[string]Report, suggest func(args ...string) string) (findings []Finding) {
	sum := func(name string) (total float64, nodes []string) {
		for node, r := range reports {
			if rate, ok := r.rate(name); ok {
				total, nodes = total+rate, append(nodes, node)
			}
		}
		slices.Sort(nodes)
		return total, nodes
	}
	// The leader counts a refusal by a quota, and the client's node counts the same refusal as OOM.
	overQuota, _ := sum(Quota)
	for _, k := range kinds {
		rate, nodes := sum(k.name)
		if len(nodes) == 0 || k.name == "OOM" && overQuota > rate/2 {
			continue
		}
		f := Finding{What: k.cause, Remedy: k.remedy, Advisory: k.advisory}
		if k.timing != dataLoss {
			where := ""
			if nodes[0] != "" {
				where = " on " + strings.Join(nodes, ", ")
			}
			f.What += fmt.Sprintf(" (%.1f per second%s)", rate, where)
		}
		if k.command != "" {
			f.Remedy = fmt.Sprintf(k.remedy, suggest(k.command))
		}
		findings = append(findings, f)
	}
	return findings
}
