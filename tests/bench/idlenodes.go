package main

import "time"

// idlePause is how long idle nodes are measured at a time: the longest period of their frequent work.
const idlePause = 6 * time.Second

// idleShares returns the percent of a core that each server takes in the same idlePause, of ours and theirs.
func (p both) idleShares() (percent [2]float64, err error) {
	sides := [2]target{p.ours, p.theirs}
	var before [2]time.Duration
	for i, t := range sides {
		if before[i], err = t.cpu(); err != nil {
			return percent, err
		}
	}
	time.Sleep(idlePause)
	for i, t := range sides {
		after, err := t.cpu()
		if err != nil {
			return percent, err
		}
		percent[i] = 100 * float64(after-before[i]) / float64(idlePause) / float64(len(t.nodes))
	}
	return percent, nil
}

// idleNodes tells what nodes cost that have nothing to do.
func (b *bench) idleNodes() error {
	p, err := b.startBoth(0)
	if err != nil {
		return err
	}
	defer p.close()
	time.Sleep(2 * idlePause) // until the groups count as idle
	var got [2][]float64
	for range b.pairs {
		percent, err := p.idleShares()
		if err != nil {
			return err
		}
		got[0], got[1] = append(got[0], percent[0]), append(got[1], percent[1])
	}
	var most int64
	for _, node := range p.ours.nodes {
		rss, err := node.RSS()
		if err != nil {
			return err
		}
		most = max(most, rss)
	}
	r := pairedRow("idlenodes", "a node of an idle cluster", "% of a core", got)
	r.Target, r.Met = limit(r.Ours, 1, 0)
	r.Target += " %"
	b.report.add(r)
	target, met := limit(float64(most)/(1<<20), 40, 0)
	b.report.add(row{Chapter: "idlenodes", What: "a node of an idle cluster", Unit: "RSS MiB", Ours: float64(most) / (1 << 20), Target: target, Met: met})
	return nil
}
