package memory

import (
	"github.com/cachedserver/cached/server/shard/budget"
	"github.com/cachedserver/cached/server/store"
)

// This file carries out the cutoffs of package store in a cluster. All of its functions need Controller.mu.

const (
	// idleRecordsEvery is the time, in ms, between measurements of the oldest values while no partition has a record.
	idleRecordsEvery = 100

	// urgentSweepBytes is the size of a sweep that no limit has asked for.
	urgentSweepBytes = 1 << 20
)

// keyTime returns the time that dates keys, in ms.
func (c *Controller) keyTime() int64 {
	if c.o.Clock == nil {
		return nowMs()
	}
	return c.o.Clock()
}

// measureRecords describes the values and records of a partition that this node leads.
func (a *Account) measureRecords(anyRecords bool) budget.Records {
	now := a.c.keyTime()

	if age := now - a.records.AsOf; anyRecords || age < 0 || age >= idleRecordsEvery {
		a.records = budget.Records{Partition: a.p}
		a.records.Uses, a.records.AsOf = a.c.ks.RecordUses(nil, a.p, now)
	}
	return a.records
}

// planCutoffs follows an update of the planner.
func (c *Controller) planCutoffs() {
	if c.planner.HasRecords() || c.ks.CutoffIsUrgent() {
		c.ks.PlanCutoffs(c.planner.Survey(c.keyTime()))
	}
}

// beginSweep returns an eviction of keys that a cutoff has made due, or nil. Such keys go before the victims of the
// policies, whoever's turn it is. The partitions take turns, so that a cutoff is finished in all at the same time.
func (c *Controller) beginSweep() *Eviction {
	if !c.planner.HasRecords() {
		return nil
	}

	for range c.accounts {
		c.sweepTurn = (c.sweepTurn + 1) % len(c.accounts)
		a := &c.accounts[c.sweepTurn]
		if a.records.AsOf == 0 || !a.part.Leads() || !a.takesEviction() || !a.part.CanEvict(nowMs()) {
			continue
		}

		x, needed := c.planner.SweepFor(a.p)
		mode := store.FullSweep
		if !needed {
			x, mode = budget.Eviction{Bytes: urgentSweepBytes}, store.UrgentSweep
		}
		if c.ks.NeedsSweep(a.p, mode) {
			begun := a.BeginEviction(x.Bytes, x.Prefix)
			begun.Sweep = mode
			return begun
		}
	}
	return nil
}
