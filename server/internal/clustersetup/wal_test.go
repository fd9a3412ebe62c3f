package clustersetup

import (
	"testing"

	"github.com/cachedserver/cached/cluster"
)

func TestKeepWALRespectsAnExplicitSetting(t *testing.T) {
	for _, x := range []struct {
		flags            string
		hasWAL, kept, on bool
	}{
		{"", true, true, true},
		{"", false, false, false},
		{"--appendonly no", true, false, false},
		{"--appendonly yes", true, false, true},
	} {
		s, _ := newSetup(t, x.flags)
		kept, err := KeepWAL(s.cfg, cluster.Member{HasWAL: x.hasWAL})
		if on := s.cfg.Bool("appendonly"); err != nil || kept != x.kept || on != x.on {
			t.Errorf("%+v: kept %v, appendonly %v, error %v", x, kept, on, err)
		}
	}
}
