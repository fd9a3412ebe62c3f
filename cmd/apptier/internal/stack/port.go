package stack

import (
	"errors"
	"math/rand/v2"
	"net"
	"strconv"
	"sync"
)

// nodePorts are the distances of a cache node's other ports from its first.
var nodePorts = []int{0, 1000, 2000, 2742, 10000}

// clusterAddr returns the address of a node's cluster port. Only that port has the cluster's fields in INFO, because
// the recommended setup makes the first one look like a standalone server.
func clusterAddr(addr string) string { return local(portOf(addr) + nodePorts[1]) }

// errPorts: the machine has no room.
var errPorts = errors.New("cannot find a free TCP port on 127.0.0.1 between 14000 and 21999")

// ports gives each port once, also while the process that it is for has not begun to listen.
type ports struct {
	mu    sync.Mutex
	given map[int]bool // guarded by mu
}

// take returns want if it and the ports at these distances are free, else another
// of which that is true. Those are below the range of outgoing connections.
func (p *ports) take(want int, distances ...int) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for try := range 200 {
		if try > 0 || want <= 0 {
			want = 14000 + rand.IntN(8000)
		}
		if p.free(want, distances) {
			return want, nil
		}
	}
	return 0, errPorts
}

// release allows take to return a port again.
func (p *ports) release(port int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.given, port)
}

func (p *ports) free(port int, distances []int) bool {
	for _, d := range distances {
		if p.given[port+d] {
			return false
		}
		l, err := net.Listen("tcp", local(port+d))
		if err != nil {
			return false
		}
		l.Close()
	}
	if p.given == nil {
		p.given = map[int]bool{}
	}
	for _, d := range distances {
		p.given[port+d] = true
	}
	return true
}

func local(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }

func portOf(addr string) int {
	_, port, _ := net.SplitHostPort(addr)
	n, _ := strconv.Atoi(port)
	return n
}
