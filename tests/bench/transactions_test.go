package main

import (
	"testing"

	"github.com/cachedserver/cached/protocol"
)

func TestKeysOfTwoLeadersAreFoundWhenTheFirstNodeLeadsTheHighestSlots(t *testing.T) {
	between := func(from, to int) func(int) bool { return func(slot int) bool { return from <= slot && slot < to } }
	leads, err := leaderOfFirstSlot(map[string]func(int) bool{"a": between(10240, 16384), "b": between(0, 5120), "c": between(5120, 10240)})
	if err != nil || len(leads) != 1 || leads["b"] == nil {
		t.Fatalf("got %v, %v; want only b", leads, err)
	}
	d := clusterDrive(inTwoPartitions("exec2", 1, 40, 0), leads)
	request := coordinatedHere(d.request, d.servers, leads)
	for i := range d.total {
		calls := request(0, i)
		first, second := protocol.Slot([]byte(calls[1][1])), protocol.Slot([]byte(calls[2][1]))
		if first >= 5120 || second < 5120 {
			t.Errorf("request %d has slots %d and %d; want one of b, then one of another node", i, first, second)
		}
	}
}

func TestOneLeaderOfAllPartitionsIsRefused(t *testing.T) {
	if leads, err := leaderOfFirstSlot(map[string]func(int) bool{"a": func(int) bool { return true }}); err == nil {
		t.Fatalf("got %v; want an error", leads)
	}
}
