package control

import (
	"cmp"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/cachedserver/cached/cluster/meta"
)

// votelessReplicas are the copies that are caught up and get no vote, for a voter of their partition
// does not answer, and the newcomer's loss, too, would then take the majority: how many of them
// there are, by who waits for whom. Nodes that come back again and again with new folders,
// faster than they are replaced, would else take the majorities of healthy ones.
type votelessReplicas map[string]int

func (w votelessReplicas) note(_ int, copy meta.NodeID, voters []meta.NodeID) {
	slices.Sort(voters)
	w["replicas on "+copy+" are waiting for "+strings.Join(voters, ", ")]++
}

// votelessGrace is how long a promotion must be blocked before it is logged. A new leader has not heard
// from its voters yet, so short waits are part of every rolling restart.
const votelessGrace = 5 * time.Second

// votelessLog logs promotions that stay blocked.
type votelessLog struct {
	text  string               // logged last
	since map[string]time.Time // when each current wait began
}

// tell logs the waits that have lasted for votelessGrace, whenever that set changes.
func (t *votelessLog) tell(log *slog.Logger, waits votelessReplicas, now time.Time) {
	var lasting []string
	since, copies := map[string]time.Time{}, 0
	for _, wait := range slices.Sorted(maps.Keys(waits)) {
		since[wait] = cmp.Or(t.since[wait], now)
		if now.Sub(since[wait]) >= votelessGrace {
			lasting = append(lasting, wait)
			copies += waits[wait]
		}
	}
	t.since = since
	text := strings.Join(lasting, "; ")
	switch {
	case text == t.text:
	case text == "" && len(waits) > 0:
		return // still blocked, by other voters
	case text == "":
		log.Info("resumed adding replicas after waiting for unreachable nodes")
	default:
		log.Warn(fmt.Sprintf("cannot finish adding %d replicas while some nodes are unreachable", copies),
			"copies", copies, "who", text, "remedy", "start the nodes that are not running, or run cached remove NODE --dead")
	}
	t.text = text
}
