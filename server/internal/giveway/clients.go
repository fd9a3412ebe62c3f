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
	// smallBuffers is the memory for which no client is closed. A blocked command or a short request takes less.
	smallBuffers = 1 << 10
	// recountInterval is how often the small tables are counted again after a shortage has ended.
	recountInterval = time.Second
	// leaderCollectTime is how long a leader that is short of memory may take to collect its garbage.
	leaderCollectTime = 1500 * time.Millisecond
	// refusalTime is how long refusals outlast a shortage, because the refused clients would start the next one.
	refusalTime = time.Second
	// waitCopies is about how often the memory of a wait exists in a cluster, where leaders hold the waits of all nodes.
	waitCopies = 4
)

// Client describes the memory of a connection.
type Client struct {
	Bytes   int64 // all of it but the fixed state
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
	smallTables          int64 // the tables up to SmallTable, which count as fixed state instead of in bytes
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
	for i := range all {
		client := &all[i]
		if client.Tables <= SmallTable {
			client.Bytes -= client.Tables
			c.smallTables += client.Tables
		}
		c.bytes, c.tables, c.waits = c.bytes+client.Bytes, c.tables+client.Tables, c.waits+client.Waits
	}
	return c
}

func (g *Guard) modest() int64 { return reserve.ModestClients.Of(g.ks.MaxMemory()) }

// lowerFloor lets the fixed state of the connections displace keys, because only closing idle clients could free it.
func (g *Guard) lowerFloor() {
	// The Go heap needs up to half as much again, for fragmentation and for the collector's headroom.
	fixed := (g.node.FixedBytes() + g.smallTables) * 3 / 2
	g.ks.LowerFloor(max(fixed-reserve.IdleClients.Of(g.ks.MaxMemory()), 0))
}

// limitTables stops the growth of waits and subscriptions, if they take much memory.
func (g *Guard) limitTables() {
	r, p, c := &g.restrictions, g.pressure, &g.clients
	if g.now.Sub(g.shortAt) > refusalTime || g.short() && c.tables <= g.modest()/waitCopies {
		r.SmallTables = false
	}
	if p.Shortage > 0 && c.tables > g.modest() || g.short() && c.waits > g.modest()/waitCopies {
		r.SmallTables = true
		g.logRarely(slog.LevelWarn, "refusing waits and subscriptions for many keys or channels", "bytes", c.tables)
	}
}

// closeClients closes the largest clients of this node, or else those whose waits fill a leader's memory.
func (g *Guard) closeClients(exhausted bool) {
	c, p := &g.clients, &g.pressure
	bytesOf := func(c Client) int64 { return c.Bytes }
	waitsOf := func(c Client) int64 { return c.Waits }

	largeClients := c.bytes > g.modest() && g.anyAbove(smallBuffers, bytesOf)
	largeWaits := c.waits > g.modest()/waitCopies && g.anyAbove(SmallTable, waitsOf)
	if exhausted && (largeClients || largeWaits) {
		// Memory that earlier steps have freed counts as used until it is collected.
		g.node.Collect()
		g.measure()
		g.freedAt = time.Now() // also limits the rate of collections

		freed := g.closeLargest(min(p.Shortage, c.bytes-g.modest()), smallBuffers, bytesOf)
		if freed == 0 {
			freed = g.closeLargest(min(p.Shortage/waitCopies, c.waits-g.modest()/waitCopies), SmallTable, waitsOf)
		}
		if freed > 0 {
			return
		}
	}

	// A leader collects at its own pace, so its reports still include the waits that were closed recently.
	if g.forLeader == 0 || g.now.Sub(g.forLeaderAt) >= leaderCollectTime {
		g.forLeader, g.forLeaderAt = 0, g.now
	}
	missing := p.LeaderShortage - reserve.WriteWindow.Of(g.ks.MaxMemory()) - g.forLeader
	g.forLeader += waitCopies * g.closeLargest(min(missing/waitCopies, c.waits-g.modest()/waitCopies), SmallTable, waitsOf)
}

// anyAbove reports whether a client above a size may be closed.
func (g *Guard) anyAbove(above int64, size func(Client) int64) bool {
	return slices.ContainsFunc(g.clients.all, func(c Client) bool { return c.Conn != nil && size(c) > above })
}

// closeLargest closes clients above a size until they add up to the given bytes, and returns their sum.
func (g *Guard) closeLargest(bytes, above int64, size func(Client) int64) (freed int64) {
	if bytes <= 0 {
		return 0
	}
	all := slices.DeleteFunc(slices.Clone(g.clients.all), func(c Client) bool { return c.Conn == nil || size(c) <= above })
	slices.SortFunc(all, func(a, b Client) int { return cmp.Compare(size(b), size(a)) })
	count := 0
	for ; count < len(all) && freed < bytes; count++ {
		freed += size(all[count])
	}
	if count == 0 {
		return 0
	}
	g.logStep(slog.LevelWarn, "closing the largest clients", "clients", count, "bytes", freed, "largest", all[0].Conn.Addr())
	for _, c := range all[:count] {
		c.Conn.Evict()
	}
	g.freedAt = time.Now() // a collection may have taken most of settleTime
	return freed
}
