package clustered

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/server"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// TestThreeNodes is what leaves a cluster as it was: all of it is tried on one.
func TestThreeNodes(t *testing.T) {
	t.Parallel()
	if suite.RunsAlone(t) {
		return
	}
	c := &testcluster.InProcess{T: t, Options: server.Options{Heartbeat: 2 * time.Second}}
	c.Start(3)
	for _, part := range []struct {
		name string
		run  func(*testing.T, *testcluster.InProcess)
	}{
		{"ThreeNodesServeEveryKeyThroughAnyNode", threeNodesServeEveryKeyThroughAnyNode},
		{"RepliesOfAPipelineComeInOrder", repliesOfAPipelineComeInOrder},
		{"TransactionsAndScriptsRunWhereTheirKeysAre", transactionsAndScriptsRunWhereTheirKeysAre},
		{"ATransactionOfPlainCommandsAnswersAndCountsAsAnyOther", aTransactionOfPlainCommandsAnswersAndCountsAsAnyOther},
		{"PipelinesReplyAsOnOneNode", pipelinesReplyAsOnOneNode},
		{"TransactionsUseTheWholeKeyspace", transactionsUseTheWholeKeyspace},
		{"KeyspaceWritesReachOtherClients", keyspaceWritesReachOtherClients},
		{"MultiKeyReadsSeeWholeScripts", multiKeyReadsSeeWholeScripts},
		{"IgnoredDeletesKeepTheirOrder", ignoredDeletesKeepTheirOrder},
		{"NothingWritesPastTheLog", nothingWritesPastTheLog},
		{"BlockingCallsWaitAtTheLeader", blockingCallsWaitAtTheLeader},
		{"TheReplicaPortIsAReplicaOfOneMaster", theReplicaPortIsAReplicaOfOneMaster},
		{"TheSDKSeesAllCopiesWithoutPermissionToNameItself", theSDKSeesAllCopiesWithoutPermissionToNameItself},
		{"TheClusterPortSendsClientsToTheLeader", theClusterPortSendsClientsToTheLeader},
		{"CallsAboutAllKeysAreAboutWhatTheNodeLeads", callsAboutAllKeysAreAboutWhatTheNodeLeads},
		{"BroadcastsSucceedOnEveryMaster", broadcastsSucceedOnEveryMaster},
		{"SlotsTellWhatTheyTake", slotsTellWhatTheyTake},
		{"AllNodesShowTheSameCluster", allNodesShowTheSameCluster},
		{"AllOfClusterAgrees", allOfClusterAgrees},
		{"StandalonePortHidesTheCluster", standalonePortHidesTheCluster},
		{"ClientPortListsClientsOfAllNodes", clientPortListsClientsOfAllNodes},
		{"ClientPortKillsAndUnblocksClientsOfAllNodes", clientPortKillsAndUnblocksClientsOfAllNodes},
		{"ClientPortShowsDenialsOfAllNodes", clientPortShowsDenialsOfAllNodes},
		{"EachNodeIsAMaster", eachNodeIsAMaster},
		{"JavaClientsCompleteTheirHandshakes", javaClientsCompleteTheirHandshakes},
		{"LettuceFindsEachNodeInItsOwnReply", lettuceFindsEachNodeInItsOwnReply},
		{"LettuceCanSkipANodeThatHasNotJoined", lettuceCanSkipANodeThatHasNotJoined},
		{"JedisFindsEverySlotExactlyOnce", jedisFindsEverySlotExactlyOnce},
		{"RedissonLocksAreAcknowledgedByAReplica", redissonLocksAreAcknowledgedByAReplica},
		{"RedissonRunsReadOnlyScriptsOnReplicas", redissonRunsReadOnlyScriptsOnReplicas},
		{"RedissonCanUnsubscribeAtAFormerMaster", redissonCanUnsubscribeAtAFormerMaster},
		{"InfoCountsWhatDBSIZEDoes", infoCountsWhatDBSIZEDoes},
		{"WhatSlotsForbidIsRefusedWithAWayOut", whatSlotsForbidIsRefusedWithAWayOut},
		{"CommandsUseKeysOfSeveralPartitions", commandsUseKeysOfSeveralPartitions},
		{"CallsBlockOnKeysOfSeveralPartitions", callsBlockOnKeysOfSeveralPartitions},
		{"CallsTakeNothingForClientsThatLeft", callsTakeNothingForClientsThatLeft},
		{"HalfClosedPopsThatDoNotWaitGetTheirReplies", halfClosedPopsThatDoNotWaitGetTheirReplies},
		{"ReplicaOfSpoilsATransaction", replicaOfSpoilsATransaction},
		{"ReadsOfReplicasKeepTheirBound", readsOfReplicasKeepTheirBound},
		{"MessagesReachTheClientsOfAllNodes", messagesReachTheClientsOfAllNodes},
		{"ClusterPortEventsSelectsNotifications", clusterPortEventsSelectsNotifications},
		{"ForwardedCommandsAreCounted", forwardedCommandsAreCounted},
		{"EachLookupIsCountedOnce", eachLookupIsCountedOnce},
		{"WaitNeedNotWait", waitNeedNotWait},
		{"MetricsAreWellFormed", metricsAreWellFormed},
		{"DashboardsAndAlertsAskForWhatIsThere", dashboardsAndAlertsAskForWhatIsThere},
	} {
		t.Run(part.name, func(t *testing.T) {
			c.T = t
			harness.Expect(t, harness.DialWire(t, c.Nodes[0].Addr()), "FLUSHALL", "OK")
			part.run(t, c)
		})
		c.T = t
	}
}

// clusterMetric is a number that INFO cluster tells.
func clusterMetric(c *testcluster.InProcess, i int, name string) (n int) {
	_, rest, _ := strings.Cut(harness.DialWire(c.T, c.Nodes[i].Addr()).Do(c.T, "INFO cluster"), "cached_cluster_"+name+":")
	fmt.Sscan(rest, &n)
	return n
}

func forwardedCommandsAreCounted(t *testing.T, c *testcluster.InProcess) {
	const sent, received = "commands_forwarded_total", "commands_received_total"
	key := keyLedBy(c, 1, "far")
	before, beforeThere := clusterMetric(c, 0, sent), clusterMetric(c, 1, received)
	for range 7 {
		harness.Expect(t, harness.DialWire(t, c.Nodes[0].Addr()), "INCR "+key, "...")
	}
	there, back := clusterMetric(c, 0, sent)-before, clusterMetric(c, 1, received)-beforeThere
	before = clusterMetric(c, 1, sent)
	for range 7 {
		harness.Expect(t, harness.DialWire(t, c.Nodes[1].Addr()), "INCR "+key, "...")
	}
	home := clusterMetric(c, 1, sent) - before
	if c.Leader(key) != 1 {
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
func waitNeedNotWait(t *testing.T, c *testcluster.InProcess) {
	for _, n := range c.Nodes {
		w := harness.DialWire(t, n.Addr())
		harness.Expect(t, w, "SET waited v", "OK")
		harness.Expect(t, w, "WAIT 1 0", "(integer) 1")
		harness.Expect(t, w, "WAIT 2 0", "(integer) 1")
	}
}
