package handshake

import (
	"io"
	"slices"
	"sync"
	"time"
)

const (
	// Places is the number of handshakes that a Gate runs together while their peers reply.
	Places = 128
	// stallTime is how long no handshake must have completed before a Gate adds a place.
	stallTime = 25 * time.Millisecond
	// maxPlaces includes the added places. Stalled peers reach a timeout of 10 s before they can take them all.
	maxPlaces = Places + 512
)

// Gate limits the handshakes in progress, and so their memory. The zero value is ready to use.
//
// Other sockets wait without a goroutine or TLS state. The kernel's accept queue would be just as cheap, but it is
// served in arrival order, so a healthy client would wait for the timeouts of all stalled peers before it. A Gate
// starts the newest handshake first, and adds a place whenever all of them are stalled. It closes no slow peer,
// because a client that opens a large pool is slow too.
type Gate struct {
	mu        sync.Mutex // guards the following fields
	running   int
	waiting   []Arrival // oldest first
	watching  bool      // a call of watch is scheduled
	completed bool      // a handshake has completed since the last call of watch
	checkedAt time.Time // the last search for peers that have left
}

// Arrival is a socket whose peer has begun a handshake. A Gate calls exactly one of its functions.
type Arrival struct {
	Conn *Conn
	Run  func() (completed bool) // performs the handshake
	Drop func()                  // closes the socket, after its peer has left
}

// Enter runs a handshake now if a place is free. Otherwise it returns, and the handshake runs on another goroutine.
func (g *Gate) Enter(a Arrival) {
	g.mu.Lock()
	if g.running < Places {
		g.running++
		g.mu.Unlock()
		g.run(a)
		return
	}
	defer g.mu.Unlock()

	g.waiting = append(g.waiting, a)
	process.countAtGate(1)
	if !g.watching {
		g.watching = true
		time.AfterFunc(stallTime, g.watch)
	}
}

func (g *Gate) run(a Arrival) {
	completed := a.Run()

	g.mu.Lock()
	defer g.mu.Unlock()
	g.running--
	g.completed = g.completed || completed

	// An added place is passed on while it serves healthy peers.
	if completed || g.running < Places {
		g.startNewest()
	}
}

// startNewest gives a place to the newest waiting socket, if there is one. The caller holds mu.
func (g *Gate) startNewest() {
	last := len(g.waiting) - 1
	if last < 0 {
		return
	}

	g.running++
	go g.run(g.waiting[last])
	g.waiting = slices.Delete(g.waiting, last, last+1)
	process.countAtGate(-1)
}

// watch runs every stallTime while sockets wait.
func (g *Gate) watch() {
	g.mu.Lock()
	gone := g.takeAbandoned()
	if !g.completed && g.running < maxPlaces {
		g.startNewest()
	}
	g.completed, g.watching = false, len(g.waiting) > 0
	if g.watching {
		time.AfterFunc(stallTime, g.watch)
	}
	g.mu.Unlock()

	for _, a := range gone {
		process.count(io.EOF, 0)
		a.Drop()
	}
}

// takeAbandoned removes the sockets whose peers have left. Clients that time out and retry would otherwise bury them
// until they fill the server's connection limit. The caller holds mu.
func (g *Gate) takeAbandoned() (gone []Arrival) {
	if time.Since(g.checkedAt) < hangUpCheck {
		return nil
	}
	g.checkedAt = time.Now()

	g.waiting = slices.DeleteFunc(g.waiting, func(a Arrival) bool {
		sock := rawConn(a.Conn)
		left := sock != nil && hungUp(sock)
		if left {
			gone = append(gone, a)
		}
		return left
	})
	process.countAtGate(-len(gone))
	return gone
}
