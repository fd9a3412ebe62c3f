package join

import "github.com/cachedserver/cached/cluster/meta"

type Hello = hello

const JoinWarnAfter = joinWarnAfter

const JoinWarnEvery = joinWarnEvery

var ErrNobodyToJoin = errNobodyToJoin

func (j *Joiner) Fits(id meta.NodeID, partitions int) error { return j.fits(id, partitions) }
