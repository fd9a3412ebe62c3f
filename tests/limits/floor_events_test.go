package limits

import (
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// floorEvent takes memory on a node, or makes the node fail, until end is called.
type floorEvent struct {
	name  string
	begin func(f *belowFloor, n *testcluster.Node) (end func())
}

// floorConsumers ignore errors, because the node may refuse or close their connections.
var floorConsumers = []floorEvent{
	{"leak", func(f *belowFloor, n *testcluster.Node) func() {
		leak := func(megabytes string) {
			f.must(f.Await("DEBUG LEAK-HEAP", testcluster.Timeout, func(each *testcluster.Node) (err error) {
				if each == n {
					_, err = n.Do("DEBUG", "LEAK-HEAP", megabytes)
				}
				return err
			}))
		}
		leak(fmt.Sprint(leakedMegabytes))
		return func() { leak("0") }
	}},
	{"flush", func(f *belowFloor, n *testcluster.Node) func() {
		done := make(chan error)
		time.AfterFunc(time.Second/2, func() { done <- f.storePages(n) })
		return func() { <-done }
	}},
	{"script-replies", clientsOf(200, true, encodeCalls(call("EVAL", "return redis.call('GET', KEYS[1])", "1", "large")))},
	{"computed-replies", clientsOf(200, true, encodeCalls(call("EVAL", "return ARGV[1]:rep(ARGV[2])", "1", "large", "x", fmt.Sprint(largeReply))))},
	{"stalled-readers", clientsOf(600, false, encodeCalls(numbered(200, "GET", "session:#")))},
	{"stalled-uploads", clientsOf(300, false, encodeCalls(call("ECHO", strings.Repeat("x", largeReply)))[:largeReply])},
	{"idle-workers", clientsOf(600, false, encodeCalls(call(append(variadic("BRPOP", 200, "queue:#")[0], "0")...)))},
	{"subscriptions", clientsOf(300, true, encodeCalls(variadic("SUBSCRIBE", 1000, "channel:#")))},
	{"stalled-backup", clientsOf(1, false, encodeCalls(call("BACKUP", "BEGIN", "0")))},
	{"stalled-feed", clientsOf(1, false, encodeCalls(slices.Concat(call("FEED", "SYNC", "0"), call("PSYNC", "?", "-1"))))},
}

var floorFaults = []floorEvent{
	{"failover", func(f *belowFloor, n *testcluster.Node) func() {
		f.must(n.Pause())
		return func() { f.must(n.Resume()) }
	}},
	{"dead-node", func(f *belowFloor, n *testcluster.Node) func() {
		n.Kill()
		return func() { f.must(n.Start()) }
	}},
	{"resync", func(f *belowFloor, n *testcluster.Node) func() {
		n.Kill()
		f.must(n.Start())
		return func() {}
	}},
	{"returns-smaller", func(f *belowFloor, n *testcluster.Node) func() {
		n.Kill()
		f.must(n.Start("--maxmemory", fmt.Sprint(floorMegabytes/4, "mb")))
		return func() { f.resize(n, floorMegabytes) }
	}},
	{"shrinks", func(f *belowFloor, n *testcluster.Node) func() {
		f.resize(n, floorMegabytes/4)
		return func() { f.resize(n, floorMegabytes) }
	}},
}

func (f *belowFloor) resize(n *testcluster.Node, megabytes int) {
	_, err := n.Do("CONFIG", "SET", "maxmemory", fmt.Sprint(megabytes, "mb"))
	f.must(err)
}

func encodeCalls(calls [][]string) []byte {
	var out protocol.Writer
	for _, words := range calls {
		out.Command(words...)
	}
	return out.Drain()
}

// clientsOf returns an event in which many clients send the same request.
func clientsOf(count int, read bool, request []byte) func(*belowFloor, *testcluster.Node) func() {
	return func(f *belowFloor, n *testcluster.Node) func() {
		conns := make([]net.Conn, count)
		for i := range conns {
			conn, err := net.Dial("tcp", n.Addr())
			f.must(err)
			if conns[i] = conn; !read {
				_ = conn.(*net.TCPConn).SetReadBuffer(16 << 10)
			}
			go func() {
				if _, err := conn.Write(request); err == nil && read {
					_, _ = io.Copy(io.Discard, conn)
				}
			}()
		}
		return func() {
			for _, conn := range conns {
				conn.Close()
			}
		}
	}
}
