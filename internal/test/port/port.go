// Package port gives tests ports for the servers that they start.
//
// A port that the system names is free at that moment only: before the server listens
// there, an outgoing connection may have got it, or the next one who asks. So these lie
// below the range of outgoing connections, and each process has a block of its own, and
// another when that is used up. A block is its own while it listens on the first port.
package port

import (
	"errors"
	"net"
	"strconv"
	"sync"
	"testing"
)

const (
	lowest = 10240 // the default replica ports follow the last block, and then the ports of cmd/apptier
	length = 64    // of a block
	blocks = 27
)

// block is what this process has.
var block struct {
	mu     sync.Mutex // guards what follows
	guards []net.Listener
	first  int // of the last block
	next   int // how far behind first the next one lies
}

var errNone = errors.New("port: no free port is left for tests")

// Free returns a port of 127.0.0.1 on which nobody listens, another one at each call
// until no further ones are left.
func Free() (int, error) {
	b := &block
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.guards == nil && !reserve() {
		return 0, errNone
	}
	for range length {
		if b.next++; b.next >= length {
			b.next = 1
			reserve() // if there is none, the ports of this one have their turn again
		}
		if isFree(b.first + b.next) {
			return b.first + b.next, nil
		}
	}
	return 0, errNone
}

// Addr returns an address on which nobody listens.
func Addr(t testing.TB) string {
	t.Helper()
	p, err := Free()
	if err != nil {
		t.Fatal(err)
	}
	return address(p)
}

// Of returns the port of an address.
func Of(addr string) string {
	_, port, _ := net.SplitHostPort(addr)
	return port
}

// reserve makes another block the process's own.
func reserve() bool {
	for i := range blocks {
		first := lowest + i*length
		if l, err := listen(first); err == nil {
			block.guards, block.first = append(block.guards, l), first
			return true
		}
	}
	return false
}

// isFree reports whether a server can listen on the port.
func isFree(port int) bool {
	l, err := listen(port)
	if err != nil {
		return false
	}
	l.Close()
	// A child process that was forked meanwhile keeps the listener open until it calls exec. A test
	// that waits for its server would mistake that listener for the server.
	c, err := net.Dial("tcp", address(port))
	if err == nil {
		c.Close()
	}
	return err != nil
}

func listen(port int) (net.Listener, error) { return net.Listen("tcp", address(port)) }

func address(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }
