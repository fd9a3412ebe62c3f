package load

import (
	"encoding/json"
	"strconv"
	"strings"

	"github.com/cachedserver/cached/protocol"
)

// evictionCounters are the eviction counters of a target at one moment.
type evictionCounters struct {
	local int64 // from INFO; a node of a cached cluster counts only the partitions that it stores

	// partitions is empty unless the target is a cached cluster and the user may run NODE PARTITIONS.
	partitions []partitionEvictions
}

type partitionEvictions struct {
	Leader  string
	Evicted int64 `json:"evicted_keys"` // since the leader's process started
}

// WatchEvictions returns a function that estimates how many keys the whole target has evicted since this call.
// That function returns 0 if the target does not report its evictions.
func (t *Target) WatchEvictions(server Server) (evicted func() int64) {
	before, err := t.readEvictions(server)
	return func() int64 {
		if err != nil {
			return 0
		}
		after, err := t.readEvictions(server)
		if err != nil {
			return 0
		}
		return after.since(before)
	}
}

func (t *Target) readEvictions(server Server) (c evictionCounters, err error) {
	if server.Cached != "" {
		if r, err := t.Ask("NODE", "PARTITIONS"); err == nil {
			_ = json.Unmarshal(r.Str, &c.partitions) // INFO remains as a lower bound
		}
	}
	for _, addr := range t.masters() {
		t.out.Command("INFO", "stats")
		t.add(&command{about: "INFO", slot: -1, at: addr, done: func(r protocol.Reply, _ bool) error {
			_, text, _ := strings.Cut(string(r.Str), "evicted_keys:")
			text, _, _ = strings.Cut(text, "\r\n")
			n, _ := strconv.ParseInt(text, 10, 64) // 0 if the field is missing
			c.local += n
			return failure("the INFO command failed", r)
		}})
	}
	err = t.Flush()
	return c, err
}

// since returns the evictions between two readings. The counters of different nodes cannot be compared, so a
// partition whose leader has changed counts as the average of the others.
func (c evictionCounters) since(before evictionCounters) int64 {
	var sum, compared int64
	if len(c.partitions) == len(before.partitions) {
		for i, p := range c.partitions {
			if was := before.partitions[i]; p.Leader != "" && p.Leader == was.Leader && p.Evicted >= was.Evicted {
				sum += p.Evicted - was.Evicted
				compared++
			}
		}
	}
	return max(c.local-before.local, sum*int64(len(c.partitions))/max(compared, 1))
}
