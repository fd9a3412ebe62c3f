package giveway

import (
	"cmp"
	"log/slog"
	"slices"
	"time"

	"github.com/cachedserver/cached/server/reserve"
)

const (
	// SmallTable is the memory for waits or subscriptions that a client can always have, so that workers keep running.
	SmallTable = 8 << 10
	// spareConnections may still be opened after refusals have begun, so that an operator can connect.
	spareConnections = 32
	// refusalTime is how long refusals outlast a shortage, because the refused clients would start the next one.
	refusalTime = time.Second
	// waitCopies is about how often the memory of a wait exists in a cluster, where leaders hold the waits of all nodes.
	waitCopies = 4
)

// Client describes the memory of a connection.
type Client struct {
	Bytes   int64 // all of it
	Request int64 // the part that its current request or reply takes
	Tables  int64 // the part that its waits and subscriptions take
	Waits   int64 // the part of Tables that a leader holds too
	Conn    Conn  // nil if it must not be closed
}

// Conn is a connection that can be closed for its memory.
type Conn interface {
	Evict()
	Addr() string
}

// census sums up the clients, without the one whose request is exempt from the floor.
type census struct {
	all                  []Client
	exempt               int64
	bytes, tables, waits int64
}

func takeCensus(all []Client, message int64) census {
	c, largest := census{all: all}, &Client{Request: message}
	for i := range all {
		if all[i].Request > largest.Request {
			largest = &all[i]
		}
	}
	if largest.Request > reserve.Slack {
		c.exempt, *largest = largest.Request, Client{}
	}
	for _, client := range all {
		c.bytes, c.tables, c.waits = c.bytes+client.Bytes, c.tables+client.Tables, c.waits+client.Waits
	}
	return c
}

func (g *Guard) modest() int64 { return reserve.ModestClients.Of(g.ks.MaxMemory()) }

// refuseClients stops the growth of connections and of their tables, each only if it takes much memory.
func (g *Guard) refuseClients(exhausted bool) {
	r, p, c := &g.restrictions, g.pressure, &g.clients
	if g.now.Sub(g.shortAt) > refusalTime || g.short() && c.bytes <= g.modest()/waitCopies {
		r.MaxClients, r.SmallTables = 0, false
	}
	if p.Shortage > 0 && c.tables > g.modest() || g.short() && c.waits > g.modest()/waitCopies {
		r.SmallTables = true
		g.logRarely(slog.LevelWarn, "refusing waits and subscriptions for many keys or channels", "bytes", c.tables)
	}
	if exhausted && c.bytes > g.modest() && r.MaxClients == 0 {
		r.MaxClients = len(c.all) + spareConnections
		g.logRarely(slog.LevelWarn, "refusing new connections", "connections", len(c.all))
	}
}

// closeClients closes the largest clients of this node, or else those whose waits fill a leader's memory.
func (g *Guard) closeClients(exhausted bool) {
	c, p := &g.clients, g.pressure
	missing := p.LeaderShortage - reserve.WriteWindow.Of(g.ks.MaxMemory())
	if exhausted {
		if g.closeLargest(min(p.Shortage, c.bytes-g.modest()), 0, func(c Client) int64 { return c.Bytes }) {
			return
		}
		missing = max(missing, p.Shortage)
	}
	g.closeLargest(min(missing/waitCopies, c.waits-g.modest()/waitCopies), SmallTable, func(c Client) int64 { return c.Waits })
}

// closeLargest closes clients above a size until they add up to the given bytes, and reports whether it closed any.
func (g *Guard) closeLargest(bytes, above int64, size func(Client) int64) bool {
	if bytes <= 0 {
		return false
	}
	all := slices.DeleteFunc(slices.Clone(g.clients.all), func(c Client) bool { return c.Conn == nil || size(c) <= above })
	slices.SortFunc(all, func(a, b Client) int { return cmp.Compare(size(b), size(a)) })
	count, freed := 0, int64(0)
	for ; count < len(all) && freed < bytes; count++ {
		freed += size(all[count])
	}
	if count == 0 {
		return false
	}
	g.logStep(slog.LevelWarn, "closing the largest clients", "clients", count, "bytes", freed, "largest", all[0].Conn.Addr())
	for _, c := range all[:count] {
		c.Conn.Evict()
	}
	g.freedAt = g.now
	return true
}
