// Known ways in which a cluster like this one loses data or stands still, and the tests that
// cover them; those outside this package and its components are named with their package.
//
//   - a node comes back empty at its address, twice in a row:
//     TestRestartedEmptyNeverCounts; group: TestTheRestartTrap
//   - rolling restart of three nodes, three replicas, in memory:
//     TestRollingRestartInMemory
//   - a new node is given votes while a dead one still has some, and dies:
//     TestANewcomersLossTakesNothing, TestANewcomersVoteMakesTheMetaGroupNoWeaker
//   - all restart in memory; all restart with disks:
//     TestAllRestartInMemory, TestAllRestartDurable
//   - one of two replicas restarts:
//     TestOneOfTwoRestarts
//   - two of five cut off with some partitions' majority:
//     TestTwoOfFiveCutOff
//   - a dead node is replaced:
//     TestADeadNodeIsReplaced
//   - a file of the dir is missing, cut short, damaged, old or another's; two are:
//     TestFilesThatDoNotFit
//   - the whole dir is an old copy; nothing tells who the node was:
//     TestAnOldCopyOfAFolderIsNoReplica, TestANodeWithoutIdentityBootstrapsNoCluster
//   - the only log is lost; one start without a log, then one with it:
//     TestALostLogIsNotBegunEmpty, TestAStartInMemoryDeletesNoLog
//   - the minority that is left has everything:
//     TestRecoveryBeginsWithTheSurvivor, TestTheLastCopyOutlivesRestarts
//   - the logs of a durable node are gone; its disk is full:
//     TestDiskGoneIsNoDisk, TestAFullDiskHarmsOneNode
//   - both voters of the cache are cut off; a fenced cache replica outlives its survivor:
//     TestCacheRestartsEmptyWhenBothVotersAreCutOff, TestFencedCacheReplicaDoesNotOutliveItsSurvivor
//   - the meta group has lost its majority for good:
//     TestRecover
//   - all machines restarted, not everything synced; one of them:
//     TestAllMachinesRestarted, TestOneMachineRestarted
//   - appendfsync is another one than the log was written under:
//     TestALogIsTrustedAsItWasWritten
//   - two releases side by side; an older one after the upgrade:
//     TestAClusterIsUpgradedNodeByNode
//   - files of an older release, and a member that does not return:
//     TestOutdatedClusterServesItsKeysOnceNoMemberIsOld
//   - a node stops while another is away, or stops too:
//     operations: TestLeavingWaitsForALiveMajority
//   - all nodes are told to stop at once:
//     TestAllMembersMayLeaveAtOnce
//   - two clusters out of one join list:
//     TestThreeNodesFormWithoutAFirst
//   - steps late, lost, repeated; any order of deaths, returns, drains:
//     meta: TestPlannerKeepsTheInvariants, TestAnOldPlanMakesNobodyAVoter
//   - a leader that sleeps; clocks apart:
//     group: TestALeaseEndsWhileItsLeaderSleeps, TestNoLeaseOverlapsAnotherLeader; TestANodeWhoseClockStepsKeepsItsTimeAndStopsLeading
//   - a replica or its leader is killed while it is filled:
//     group: TestAReplicaThatDiesWhileItIsFilled, TestALeaderThatDiesWhileItFills
//   - a retry after a lost reply; a leader changes in a speculative execution:
//     server/shard: TestNothingIsLostOrDoubledWhileLeadersMove, TestSpeculativeExecutionIsRolledBackWithTheLeader
//   - a cut link, or one direction of it, between two nodes that reach a third:
//     bus: TestCallsGoAroundACutLink; tests/chaos: TestWhatAPartialFailureCosts
//   - a frame of another cluster, epoch, version, sender:
//     bus: TestHostileInputHasNoEffect
//   - a node comes back with its disk and learns all at once:
//     TestTheTopologyComesBeforeReplicas
//   - replicas that differ unseen:
//     server/shard: TestReplicasAreComparedByThemselves
package cluster
