package main

import "slices"

const commandsChapter = "commands"

// commands measures every data command on a standalone node.
func (b *bench) commands() error { return b.compareStandalone(commandsChapter, commandLoads()) }

// keysFromSize, as the number of keys, runs perKey as many times as the size.
const keysFromSize = -1

// commandLoads returns each workload at its typical size and at ten times that size.
func commandLoads() (loads []commandLoad) {
	for _, l := range slices.Concat(stringLoads(), keyLoads(), bitLoads(), hashLoads(), listLoads(), setLoads(), sortedSetLoads(), geoLoads(), streamLoads()) {
		for _, factor := range []int{1, 10} {
			sized := l
			sized.size *= factor
			if l.keys == keysFromSize {
				sized.keys = sized.size
			}
			loads = append(loads, sized)
		}
	}
	return loads
}
