package server

import (
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/test/peer"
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
