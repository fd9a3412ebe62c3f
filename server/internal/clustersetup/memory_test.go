package clustersetup

import (
	"fmt"
	"testing"

	"github.com/cachedserver/cached/server/config"
)

func TestUsableMemoryExcludesOverhead(t *testing.T) {
	usable := func(limit int64) int64 {
		s, _ := newSetup(t, fmt.Sprint("--maxmemory ", limit))
		return UsableMemory(s.cfg)
	}
	for limit, want := range map[int64]int64{48 << 20: 35 << 20, 128 << 20: 108 << 20} {
		if got := usable(limit); got != want {
			t.Errorf("maxmemory %d: %d bytes, want %d", limit, got, want)
		}
	}
	if got, machine := usable(0), config.MachineMemory(); got < machine/4 || got > machine {
		t.Errorf("maxmemory 0: %d bytes on a machine with %d", got, machine)
	}
}
