package cluster

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestLeadersStayWhileMostDisksFail(t *testing.T) {
	virtual(t, func(t *testing.T) {
		all := trio(t, Options{Durable: true, DeadAfter: time.Minute})
		eventually(t, 30*time.Second, "balanced leaders", func() string {
			for _, n := range all {
				if n.Figures().Led < 5 {
					return n.ID() + " leads too few partitions"
				}
			}
			return ""
		})
		terms := func() (list []uint64) {
			for _, n := range all {
				for p := range 16 {
					list = append(list, n.Leads(p))
				}
			}
			return list
		}
		time.Sleep(2 * time.Second) // the last transfers end
		synctest.Wait()             // no probe is running
		before := terms()
		for _, n := range all[1:] { // a directory in place of the reserve fails every probe
			path := filepath.Join(n.me.Dir(), reserveFile)
			if err := errors.Join(os.Remove(path), os.Mkdir(path, 0o700)); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(probeDiskEvery + diskErrorAfter + 3*time.Second)
		if all[1].watch.mayLead() || all[2].watch.mayLead() {
			t.Fatal("a node has not noticed its failed disk")
		}
		if after := terms(); !slices.Equal(after, before) {
			t.Errorf("leaders changed: the terms were %v and are %v", before, after)
		}
	})
}
