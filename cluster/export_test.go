package cluster

import "github.com/cachedserver/cached/cluster/meta"

func (n *Node) Open() error { return n.open() }

func (n *Node) Reconcile() { n.reconcile() }

const StartupCheckEvery = startupCheckEvery

func (n *Node) UnreadyReason() string { return n.unreadyReason() }

func (n *Node) AllVote(s *meta.State) (bool, string) { return n.allVote(s) }

const FullStopPatience = fullStopPatience
