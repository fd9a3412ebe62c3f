package budget

import "testing"

func TestDiskLimitOfAMajorityEvictsButDelaysNoWrite(t *testing.T) {
	c := newTrio(80*mib, 100, 100, 100)
	c.locals[2].Disk.Limit = 20 * mib
	c.run(2000)
	if c.expect(t, "on one small disk", 80, true); c.planners[2].DiskBinds() {
		t.Error("the node with the small disk reports evictions")
	}

	c.locals[1].Disk.Limit = 40 * mib
	c.run(100)
	if w := (Write{Bytes: 4 * mib}); !c.planners[0].Feasible(w) || !c.planners[0].Admit(w) {
		t.Error("a write has to wait for the disk limit")
	}

	c.run(2000)
	if c.expect(t, "on two small disks", 40, true); !c.planners[1].DiskBinds() {
		t.Error("the node whose disk limits the cache reports no evictions")
	}
}

func TestDiskLimitOfEitherOfTwoReplicasEvicts(t *testing.T) {
	c := newTrio(80*mib, 100, 100, 100)
	part := &c.locals[0].Topology.Partitions[0]
	part.Replicas = part.Replicas[:2]
	c.locals[1].Disk.Limit = 40 * mib
	c.run(2000)
	c.expect(t, "on a small disk that every write needs", 40, true)
}

func TestOnlyAMajorityOfFullDisksRefusesWrites(t *testing.T) {
	c := newTrio(mib, 100, 100, 100)
	for i, want := range []int{0, 1, 1} {
		c.locals[2-i].Disk.Full = true
		c.run(200)
		if got := len(c.planners[0].OutOfDisk()); got != want {
			t.Errorf("with %d full disks, %d partitions refuse writes, want %d", i+1, got, want)
		}
	}
}
