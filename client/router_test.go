package client

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/protocol"
)

// The stages of a cut between the node a:1 and the other nodes.
const (
	beforeCut  = iota
	cutNoticed // a:1 lists only itself
	failedOver // a:1 also refuses commands, and b:1 leads
)

// serveAcrossCut is mockCluster.serve for a node on one side of the cut.
func serveAcrossCut(conn net.Conn, cutOff bool, stage *atomic.Int32) {
	defer conn.Close()
	const node = "*4\r\n+%s\r\n:1\r\n+id\r\n%%1\r\n+health\r\n+online\r\n"
	for in := protocol.NewDecoder(bufio.NewReader(conn)); ; {
		command, err := in.Read()
		if err != nil {
			return
		}
		name := string(command.Elems[0].Str)
		reply := new(mockCluster).reply(name)
		switch now := stage.Load(); {
		case name == "CLUSTER" && cutOff && now >= cutNoticed:
			reply = fmt.Sprintf("*1\r\n*3\r\n:0\r\n:16383\r\n"+node, "a")
		case name == "CLUSTER" && now == failedOver:
			reply = fmt.Sprintf("*1\r\n*4\r\n:0\r\n:16383\r\n"+node+node, "b", "c")
		case name == "CLUSTER" && now == cutNoticed: // a new client takes the first map that arrives
			time.Sleep(100 * time.Millisecond)
		case (name == "PING" || name == "INCR") && cutOff && now == failedOver:
			reply = "-CLUSTERDOWN no leader\r\n"
		}
		io.WriteString(conn, reply)
	}
}

func TestClientLeavesACutOffNodeThatListsOnlyItself(t *testing.T) {
	for hosts, dialAt := range map[string]int32{"a:1": beforeCut, "a:1,b:1": cutNoticed} {
		synctest.Test(t, func(t *testing.T) {
			var stage atomic.Int32
			stage.Store(dialAt)
			c, err := Dial(t.Context(), "redis://"+hosts, WithDialer(func(_ context.Context, _, addr string) (net.Conn, error) {
				near, far := net.Pipe()
				go serveAcrossCut(far, addr == "a:1", &stage)
				return near, nil
			}))
			if err != nil {
				t.Fatal(err)
			}
			defer time.Sleep(2 * time.Minute) // lets the transport's own goroutines time out
			defer c.Close()

			stage.Store(cutNoticed)
			time.Sleep(2 * time.Minute)
			if n := len(c.link.Load().router.Load().table.Load().members); n != 1 {
				t.Fatalf("%s: the slot map has %d nodes", hosts, n)
			}
			stage.Store(failedOver)
			time.Sleep(2 * time.Minute)
			if err := incr(t.Context(), c); err != nil {
				t.Errorf("%s: %v", hosts, err)
			}
		})
	}
}
