package differential

import (
	"errors"
	"net"
	"strconv"
	"strings"
	"testing"
)

// replica is a standalone node that replicates from Redis. It is compared with a Redis replica of the
// same master, because Redis does not replicate all the state of stream consumers.
type replica struct {
	master, reference, node *conn
	failures                string // the node's count of failed commands after the last resync
	broken                  bool
}

func startReplica(t *testing.T, master *conn) *target {
	r := &replica{master: master, reference: startRedis(t), node: dial(t, startNode(t))}
	r.resync(true)
	return &target{
		redis:        r.reference,
		replica:      r,
		route:        func([]string) *conn { return r.node },
		changeLeader: r.resync,
		reset: func() {
			if flush(master); r.broken || r.catchUp() != nil {
				r.resync(true)
			}
		},
	}
}

// resync interrupts replication and waits for a full or partial resync.
func (r *replica) resync(full bool) {
	if full {
		r.node.must("REPLICAOF", "NO", "ONE")
		r.node.must("FLUSHALL")
		r.reference.must("REPLICAOF", "NO", "ONE")
	}
	r.master.must("CLIENT", "KILL", "TYPE", "replica")
	if full {
		host, port, _ := net.SplitHostPort(r.master.client.Conn().RemoteAddr().String())
		r.node.must("REPLICAOF", host, port)
		r.reference.must("REPLICAOF", host, port)
	}
	await(r.node.t, "the resync", func() bool {
		return strings.Count(string(r.master.must("INFO", "replication").Str), "state=online") == 2 &&
			r.node.replicationInfo()["master_link_status"] == "up" && r.reference.replicationInfo()["master_link_status"] == "up"
	})
	r.broken, r.failures = false, r.node.replicationInfo()["cached_master_failed_commands"]
}

// catchUp waits until both replicas have applied all writes. It returns an error if one failed on the node.
func (r *replica) catchUp() (err error) {
	want, _ := strconv.Atoi(r.master.replicationInfo()["master_repl_offset"])
	reached := func(info map[string]string) bool {
		offset, _ := strconv.Atoi(info["slave_repl_offset"])
		return offset >= want
	}
	await(r.node.t, "the replicas", func() bool {
		info := r.node.replicationInfo()
		switch {
		case info["master_link_status"] != "up":
			err = errors.New("the link is down: " + info["cached_master_link_error"])
		case info["cached_master_failed_commands"] != r.failures:
			err = errors.New(info["cached_master_last_failure"])
		}
		return err != nil || reached(info) && reached(r.reference.replicationInfo())
	})
	r.broken = err != nil
	return err
}

func (c *conn) replicationInfo() map[string]string {
	fields := map[string]string{}
	for line := range strings.Lines(string(c.must("INFO", "replication").Str)) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), ":")
		fields[name] = value
	}
	return fields
}
