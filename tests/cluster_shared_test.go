package tests

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/tests/suite"
)

// TestThreeNodes is what leaves a cluster as it was: all of it is tried on one.
func TestThreeNodes(t *testing.T) {
	t.Parallel()
	if suite.RunsAlone(t) {
		return
	}
	c := &trio{t: t, heartbeat: 2 * time.Second}
	c.begin()
	for _, part := range []struct {
		name string
		run  func(*testing.T, *trio)
	}{
		{"ThreeNodesServeEveryKeyThroughAnyNode", threeNodesServeEveryKeyThroughAnyNode},
		{"RepliesOfAPipelineComeInOrder", repliesOfAPipelineComeInOrder},
		{"TransactionsAndScriptsRunWhereTheirKeysAre", transactionsAndScriptsRunWhereTheirKeysAre},
		{"ATransactionOfPlainCommandsAnswersAndCountsAsAnyOther", aTransactionOfPlainCommandsAnswersAndCountsAsAnyOther},
		{"NothingWritesPastTheLog", nothingWritesPastTheLog},
		{"BlockingCallsWaitAtTheLeader", blockingCallsWaitAtTheLeader},
		{"TheClusterPortSendsClientsToTheLeader", theClusterPortSendsClientsToTheLeader},
		{"CallsAboutAllKeysAreAboutWhatTheNodeLeads", callsAboutAllKeysAreAboutWhatTheNodeLeads},
		{"SlotsTellWhatTheyTake", slotsTellWhatTheyTake},
		{"AllNodesShowTheSameCluster", allNodesShowTheSameCluster},
		{"AllOfClusterAgrees", allOfClusterAgrees},
		{"EachNodeIsAMaster", eachNodeIsAMaster},
		{"InfoCountsWhatDBSIZEDoes", infoCountsWhatDBSIZEDoes},
		{"WhatSlotsForbidIsRefusedWithAWayOut", whatSlotsForbidIsRefusedWithAWayOut},
		{"CommandsUseKeysOfSeveralPartitions", commandsUseKeysOfSeveralPartitions},
		{"CallsBlockOnKeysOfSeveralPartitions", callsBlockOnKeysOfSeveralPartitions},
		{"CallsTakeNothingForClientsThatLeft", callsTakeNothingForClientsThatLeft},
		{"ReplicaOfSpoilsATransaction", replicaOfSpoilsATransaction},
		{"ReadsOfReplicasKeepTheirBound", readsOfReplicasKeepTheirBound},
		{"MessagesReachTheClientsOfAllNodes", messagesReachTheClientsOfAllNodes},
		{"ForwardedCommandsAreCounted", forwardedCommandsAreCounted},
		{"EachLookupIsCountedOnce", eachLookupIsCountedOnce},
		{"WaitNeedNotWait", waitNeedNotWait},
		{"MetricsAreWellFormed", metricsAreWellFormed},
		{"DashboardsAndAlertsAskForWhatIsThere", dashboardsAndAlertsAskForWhatIsThere},
	} {
		t.Run(part.name, func(t *testing.T) {
			c.t = t
			says(t, dialWire(t, c.nodes[0].Addr()), "FLUSHALL", "OK")
			part.run(t, c)
		})
		c.t = t
	}
}

// figure is a number that INFO cluster tells.
func (c *trio) figure(i int, name string) (n int) {
	_, rest, _ := strings.Cut(dialWire(c.t, c.nodes[i].Addr()).do(c.t, "INFO cluster"), "cached_cluster_"+name+":")
	fmt.Sscan(rest, &n)
	return n
}

func forwardedCommandsAreCounted(t *testing.T, c *trio) {
	const sent, received = "commands_forwarded_total", "commands_received_total"
	key := c.keyOf(1, "far")
	before, beforeThere := c.figure(0, sent), c.figure(1, received)
	for range 7 {
		says(t, dialWire(t, c.nodes[0].Addr()), "INCR "+key, "...")
	}
	there, back := c.figure(0, sent)-before, c.figure(1, received)-beforeThere
	before = c.figure(1, sent)
	for range 7 {
		says(t, dialWire(t, c.nodes[1].Addr()), "INCR "+key, "...")
	}
	home := c.figure(1, sent) - before
	if c.ownerOf(key) != 1 {
		t.Skip("the leader has moved")
	}
	if there < 7 || back < 7 {
		t.Errorf("of 7 commands %d are counted as forwarded, and %d where they went", there, back)
	}
	if home != 0 {
		t.Errorf("%d commands are counted as forwarded by the node that leads their key", home)
	}
}

// An acknowledged write is on one copy beside the leader's: who asks for that, or for
// more than can be known, is told at once.
func waitNeedNotWait(t *testing.T, c *trio) {
	for _, n := range c.nodes {
		w := dialWire(t, n.Addr())
		says(t, w, "SET waited v", "OK")
		says(t, w, "WAIT 1 0", "(integer) 1")
		says(t, w, "WAIT 2 0", "(integer) 1")
	}
}
