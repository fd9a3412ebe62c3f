package cli

import (
	"fmt"
	"time"
)

const (
	// waitSample is the time between two readings of a node's waits.
	waitSample = 250 * time.Millisecond
	// slowWait is the mean wait from which requests count as slow.
	slowWait = 50 * time.Millisecond
)

// waitCauses explains the reasons that slow requests down. The others are waits that a client has asked for, or are brief.
var waitCauses = []struct {
	reason, cause, fix string
	minClients         float64 // that wait on average
}{
	{"joining", "the node to join its cluster", "run cached status to see why it has not joined", 0.5},
	{"login", "the delay after failed logins", "find the client with a wrong password in ACL LOG", 0.5},
	{"script", "a running script", "find it with SLOWLOG GET, and declare all its keys in KEYS", 0.5},
	{"layout", "a split or a move of keys", "if this lasts, run cached status to find the unreachable node", 0.5},
	{"overload", "the requests already in flight", "spread the clients over more nodes, or add CPUs", 0.5},
	{"lock", "a slow command that has locked their keys", "find it with SLOWLOG GET", 0.5},
	{"pause", "the end of CLIENT PAUSE", "run CLIENT UNPAUSE if the pause is not intended", 0.5},
	{"buffers", "other clients' buffers to shrink", "find the clients with a large tot-mem in CLIENT LIST", 0.5},
	{"reply", "large replies to be sent", "request less data at once, or raise maxmemory", 0.5},
	{"memory", "temporary memory", "send smaller requests, or raise maxmemory", 0.5},
	{"replication", "replication or another node", "run cached status to find a slow node or disk, and check the network", 0.5},
	{"worker", "scripts, transactions or slow commands", "find them with SLOWLOG GET", 4}, // a backup also runs on workers
}

// waits says why requests are slow, on all nodes.
func (d *diagnosis) waits(all *configNodes) {
	read := func(n *configNode) (stats map[string]string) {
		if n.conn != nil {
			stats, _ = n.conn.info("waitstats") // an error is reported as missing statistics
		}
		return stats
	}
	first, at := make([]map[string]string, len(all.nodes)), make([]time.Time, len(all.nodes))
	for i, n := range all.nodes {
		first[i], at[i] = read(n), time.Now()
	}
	time.Sleep(waitSample)
	before := len(d.Findings)
	for i, n := range all.nodes {
		if n.conn != nil {
			d.waitsOf(n.name, first[i], read(n), time.Since(at[i]))
		}
	}
	if len(d.Findings) == before {
		d.ok("requests", "no requests are waiting unusually long%s", all.exceptUnreached())
	}
}

// waitsOf compares two readings of INFO waitstats.
func (d *diagnosis) waitsOf(node string, first, second map[string]string, elapsed time.Duration) {
	const format = "waiting=%d,waits=%d,usec=%d"
	for _, c := range waitCauses {
		var a, b struct{ waiting, waits, usec int64 }
		_, errA := fmt.Sscanf(first["waitstat_"+c.reason], format, &a.waiting, &a.waits, &a.usec)
		_, errB := fmt.Sscanf(second["waitstat_"+c.reason], format, &b.waiting, &b.waits, &b.usec)
		if errA != nil || errB != nil {
			d.ok("requests", "skipped: %s does not report why its requests wait", node)
			return
		}
		waited := time.Duration(b.usec-a.usec) * time.Microsecond
		mean := waited / time.Duration(max(a.waiting+b.waits-a.waits, 1))
		if clients := waited.Seconds() / elapsed.Seconds(); clients >= c.minClients && mean >= slowWait {
			d.warn("requests", c.fix, "requests on %s are slow because they wait for %s (wait=%s in CLIENT LIST): %.1f clients on average, for at least %s each",
				node, c.cause, c.reason, clients, mean.Round(time.Millisecond))
		}
	}
}
