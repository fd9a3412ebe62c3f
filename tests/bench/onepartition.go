package main

// sixteen is the peer of a cluster with one partition.
const sixteen = "cached with 16 partitions"

// onePartition sets a cluster whose keys are all in one partition beside one of 16.
func (b *bench) onePartition(many target, leads map[string]func(slot int) bool) error {
	one, err := b.threeNodes(0, "--partitions", "1")
	if err != nil {
		return err
	}
	defer one.close()
	sole, err := leaders(one)
	if err != nil {
		return err
	}
	for _, w := range []way{newWay("set", 50, 1, 30_000), newWay("set", 50, 16, 300_000), newWay("get", 50, 1, 60_000), newWay("get", 50, 16, 400_000)} {
		w = b.scaled(w)
		w.where = ", one partition"
		sides := []*contender{
			{t: one, run: byDrive(clusterDrive(w, sole))},
			{name: sixteen, t: many, run: byDrive(clusterDrive(w, leads))},
		}
		if err := b.pairRows(w, sides); err != nil {
			return err
		}
	}
	return nil
}
