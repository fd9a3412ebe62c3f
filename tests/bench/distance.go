package main

import "time"

const distanceChapter = "distance"

// distance measures SETs that wait for distant replicas. Its runs have a fixed length, because they use little CPU time.
func (b *bench) distance() error {
	many, one := plainSet()[0], plainSet()[0]
	many.perRun, one.perRun, one.conns = 3000, 60, 1
	return b.compareReplicated(distanceChapter, withSuffix([]commandLoad{many, one}, ", 5 ms between nodes"), 5*time.Millisecond)
}
