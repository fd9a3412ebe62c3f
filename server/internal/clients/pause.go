package clients

import (
	"encoding/binary"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admin"
	"github.com/cachedserver/cached/server/internal/argv"
	"github.com/cachedserver/cached/server/internal/membership"
)

// In a cluster, CLIENT PAUSE applies to all nodes, because the clients of any node can write any key.
// On the cluster port it applies to one node, as in Redis Cluster.
//
// A membership.CallPause request is one of these bytes, followed by the duration in ms as a uvarint.
// The reply has one byte if the node was paused before.
const (
	pauseNone uint8 = iota // ends the pause
	pauseWrites
	pauseAll
)

func (h Handler) clientPause(c *engine.Call) {
	if len(c.Args) > 4 {
		c.Out.Error(admin.ErrSubcommand(c))
		return
	}
	all := true
	if len(c.Args) == 4 {
		all = !argv.Is(c.Args[3], "WRITE")
		if all && !argv.Is(c.Args[3], "ALL") {
			c.Out.Error(errPauseMode)
			return
		}
	}
	ms, err := parseTimeout(c.Args[2])
	if err != nil {
		c.Out.Error(err)
		return
	}
	mode := pauseWrites
	if all {
		mode = pauseAll
	}
	h.pause(c, mode, ms)
}

func parseTimeout(arg []byte) (time.Duration, error) {
	const limit = 1 << 40 // ms; about 35 years
	ms, ok := protocol.ParseInt(arg)
	switch {
	case !ok || ms > limit:
		return 0, admin.ErrTimeout
	case ms < 0:
		return 0, admin.ErrNegativeTimeout
	}
	return time.Duration(ms) * time.Millisecond, nil
}

func (h Handler) clientUnpause(c *engine.Call) {
	h.pause(c, pauseNone, 0)
}

// pause begins or ends a pause on this node and, if the connection covers them, on the other nodes.
func (h Handler) pause(c *engine.Call, mode uint8, d time.Duration) {
	wasPaused := h.pauseHere(mode, d)
	if !h.Conn.PausesAllNodes() || !h.o.Member.HasPeers() {
		h.notePause(mode, d, wasPaused)
		c.Out.OK()
		return
	}
	request := binary.AppendUvarint([]byte{mode}, uint64(d.Milliseconds()))
	h.Conn.Defer(c, func(out *protocol.Writer) {
		h.o.Member.AskPeers(membership.CallPause, request, func(answer []byte) bool {
			wasPaused = wasPaused || len(answer) > 0
			return false
		})
		h.notePause(mode, d, wasPaused)
		out.OK()
	})
}

// notePause records a pause that has begun or ended. A command without an effect is no event.
func (h Handler) notePause(mode uint8, d time.Duration, wasPaused bool) {
	switch {
	case mode == pauseNone && wasPaused:
		h.Conn.NotePause("CLIENT UNPAUSE ended a pause", "")
	case mode == pauseWrites && d > 0:
		h.Conn.NotePause("CLIENT PAUSE made clients wait", "writes, for "+d.String())
	case mode == pauseAll && d > 0:
		h.Conn.NotePause("CLIENT PAUSE made clients wait", "all commands, for "+d.String())
	}
}

func (r *Registry) pauseHere(mode uint8, d time.Duration) (wasPaused bool) {
	now := time.Now()
	wasPaused = r.o.Pause.Active(now)
	if mode == pauseNone {
		r.o.Pause.End()
	} else {
		r.o.Pause.Begin(now, d, mode == pauseAll)
	}
	return wasPaused
}

// ServePause handles membership.CallPause.
func (r *Registry) ServePause(_ cluster.NodeID, body []byte, reply func([]byte)) {
	in := pack.Reader{Rest: body}
	mode, ms := in.Byte(), in.Uvarint()
	var answer []byte
	if !in.Bad && r.pauseHere(mode, time.Duration(ms)*time.Millisecond) {
		answer = []byte{1}
	}
	reply(answer)
}
