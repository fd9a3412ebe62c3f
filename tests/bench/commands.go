package main

import (
	"cmp"
	"slices"
)

const (
	commandsChapter = "commands"
	commandGoal     = 1.3 // CPU time relative to the best baseline
)

// commands measures every data command on a standalone node.
func (b *bench) commands() error { return b.compareStandalone(commandsChapter, commandLoads()) }

// keysFromSize, as the number of keys, runs perKey as many times as the size.
const keysFromSize = -1

// commandLoads returns each workload at its typical size and at ten times that size.
func commandLoads() (loads []commandLoad) {
	for _, l := range slices.Concat(stringLoads(), keyLoads(), bitLoads(), hashLoads(), listLoads(), setLoads(), sortedSetLoads(), geoLoads(), streamLoads()) {
		for _, factor := range []int{1, 10} {
			sized := l
			sized.size, sized.goal = l.size*factor, cmp.Or(l.goal, commandGoal)
			if l.keys == keysFromSize {
				sized.keys = sized.size
			}
			loads = append(loads, sized)
		}
	}
	return loads
}
