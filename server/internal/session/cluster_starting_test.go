package session_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/protocol"
)

func TestAStartingClusterNodeIsNeverCalledStandalone(t *testing.T) {
	c, err := peer.Dial(listenWithProtocol(t, 0).Addr())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if status, err := c.Do("NODE", "STATUS"); err != nil || !strings.Contains(status.(string), `"state":"down"`) {
		t.Errorf("NODE STATUS: %v, %v", status, err)
	}
	if _, err := c.Do("NODE", "RECOVER"); err == nil || !strings.Contains(err.Error(), "CLUSTERDOWN") {
		t.Errorf("NODE RECOVER: %v", err)
	}
}

func TestEarlyCommandsNeedNoPartitions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := newVirtual(t, 2)
		v.startNode(1) // the node that it joins never starts
		v.servers, v.clients = v.servers[1:], v.clients[1:]
		defer v.close()
		time.Sleep(time.Second)
		srv, c := v.servers[0], v.clients[0]
		srv.Joining.Close(time.Nanosecond)
		for _, cmd := range srv.Table.All() {
			if !srv.Sessions().IsEarly(cmd) || cmd.Group == "connection" || cmd.Name == "SHUTDOWN" {
				continue
			}
			for _, args := range []string{"", " 0", " 0 1", " everything", " SLOTSRANGE 0 16383", " ORDERBY key-count"} {
				line := strings.ReplaceAll(cmd.FullName(), "|", " ") + args
				if c.Text(line) == string(protocol.ErrInternalPanic) {
					t.Errorf("%s panicked", line)
				}
			}
		}
	})
}
