package session_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
)

// TestClientsCarryOnAcrossMove runs cases of a split while their keys move from 16 partitions to the last one.
func TestClientsCarryOnAcrossMove(t *testing.T) {
	suite.Long(t)
	synctest.Test(t, func(t *testing.T) {
		g := startSplitCluster(t)
		defer g.close()
		defer g.kill()
		g.split()
		time.Sleep(20 * time.Second) // replicas and leaders move to the spare node
		g.await("a healthy cluster", g.healthy)
		checks := g.prepareCases(transactionsOnMovedKeys, blockedCommands, scanCursors, trackedReads, subscribers, timeouts)
		var clients []*client
		for _, port := range g.ports {
			clients = append(clients, newClient(t, port.Dial()))
		}
		stop := sendPipelines(clients)
		time.Sleep(10 * linkDelay)
		reply := string(g.clients[1].Do("NODE COLOCATE r count").Str)
		if stop(); !strings.HasPrefix(reply, "{") {
			t.Errorf("NODE COLOCATE returned %q", reply)
		}
		for _, check := range checks {
			check()
		}
	})
}
