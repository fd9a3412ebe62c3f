package main

import (
	"fmt"
	"slices"
	"time"
)

const (
	productionChapter   = "production"
	productionMemoryMiB = 256

	// The names of the rows. A baseline with one deployment has the label of its rival.
	ourSetup       = "`cached init --evict-db 1`"
	splitSetup     = "The same after `cached split`"
	separateSuffix = ", two deployments"
)

// The units of the production setup's rows, besides coresUnit and busiestUnit.
const (
	requestsUnit      = "Requests per second"
	jobTailUnit       = "Job p99 ms"
	slowestJobUnit    = "Slowest job ms"
	amplificationUnit = "Disk bytes per byte written"
	spaceUnit         = "Peak disk MiB"
	diskRateUnit      = "Disk MB/s"
	iopsUnit          = "Disk IOPS"
	pagesUnit         = "Pages held"
	sessionsUnit      = "Sessions held"
	ramUnit           = "Peak RAM MiB, all servers"
)

// productionColumns has the units of the table of costs, and of the table for sizing.
var productionColumns = [2][]string{
	{requestsUnit, coresUnit, busiestUnit, jobTailUnit, slowestJobUnit, amplificationUnit},
	{spaceUnit, diskRateUnit, iopsUnit, pagesUnit, sessionsUnit, ramUnit},
}

// production measures one web application on the recommended setup and on its alternatives.
func (b *bench) production() error {
	s, err := newScratch()
	if err != nil {
		return err
	}
	defer s.Close()
	setups, err := b.startSetups(s)
	if err != nil {
		return err
	}

	turns := make([][]turn, len(setups))
	for round := range b.pairs {
		for k := range setups {
			i := (round + k) % len(setups)
			t, err := setups[i].takeTurn(b.timed.appRun)
			if err != nil {
				return fmt.Errorf("%s: %w", setups[i].name, err)
			}
			turns[i] = append(turns[i], t)
		}
		say("round %d of %d", round+1, b.pairs)
	}

	b.addProductionRows(each(setups, func(p *setup) string { return p.name }), turns)
	return nil
}

// startSetups starts and fills cached before and after a split, each rival, and two deployments of the first rival.
func (b *bench) startSetups(s *scratch) (setups []*setup, err error) {
	at, err := initSite(s, b.cached, productionMemoryMiB)
	if err != nil {
		return nil, err
	}
	second, err := initSite(s, b.cached, productionMemoryMiB)
	if err != nil {
		return nil, err
	}

	starts := []func([]*disk) (*setup, error){
		func(d []*disk) (*setup, error) { return at.startCached(b.cached, d) },
		func(d []*disk) (*setup, error) { return second.startSplit(b.cached, d) },
	}
	for _, r := range b.rivals {
		starts = append(starts, func(d []*disk) (*setup, error) { return at.startShared(r, d) })
	}
	starts = append(starts, func(d []*disk) (*setup, error) { return at.startSeparate(b.rivals[0], d) })

	for _, start := range starts {
		p, err := startSetup(s, start)
		if err != nil {
			return nil, err
		}
		setups = append(setups, p)
	}
	return setups, nil
}

// startSetup starts servers on new disks, and fills them.
func startSetup(s *scratch, start func([]*disk) (*setup, error)) (p *setup, err error) {
	disks := make([]*disk, len(productionHosts))
	for i := range disks {
		disks[i], err = s.newDisk()
		if err != nil {
			return nil, err
		}
	}
	p, err = start(disks)
	if err != nil {
		return nil, err
	}

	if err := p.populate(productionMemoryMiB); err != nil {
		return nil, fmt.Errorf("fill %s: %w", p.name, err)
	}
	// This turn is discarded. It absorbs the disk writes of the filling.
	if _, err := p.takeTurn(time.Second); err != nil {
		return nil, fmt.Errorf("warm up %s: %w", p.name, err)
	}
	say("%s is ready", p.name)
	return p, nil
}

// addProductionRows compares each setup with the third one, which is the first rival.
func (b *bench) addProductionRows(names []string, turns [][]turn) {
	const baseline = 2
	theirs := summarize(turns[baseline]...)
	for i, name := range names {
		ours := summarize(turns[i]...)
		for _, unit := range slices.Concat(productionColumns[:]...) {
			w := row{Chapter: productionChapter, What: name, Unit: unit, Ours: ours[unit]}
			w.RawOurs = each(turns[i], func(t turn) float64 { return summarize(t)[unit] })
			if i != baseline && unit != requestsUnit && unit != sessionsUnit {
				w.Peer, w.Best = theirs[unit], names[baseline]
			}
			b.report.add(w)
		}
	}
}

// summarize treats the turns as one run. A median would hide the snapshots, which occur in only some turns.
func summarize(turns ...turn) map[string]float64 {
	all := turn{cpu: make([]float64, len(turns[0].cpu))}
	var cpu float64
	for _, t := range turns {
		all.seconds += t.seconds
		all.requests += t.requests
		all.written += t.written
		all.disk.bytes += t.disk.bytes
		all.disk.requests += t.disk.requests
		all.jobs = append(all.jobs, t.jobs...)
		all.space, all.ram = max(all.space, t.space), max(all.ram, t.ram)
		for i, seconds := range t.cpu {
			all.cpu[i] += seconds
			cpu += seconds
		}
	}

	slices.Sort(all.jobs)
	last := turns[len(turns)-1]
	return map[string]float64{
		requestsUnit:      all.requests / all.seconds,
		coresUnit:         cpu / all.seconds,
		busiestUnit:       slices.Max(all.cpu) / all.seconds,
		jobTailUnit:       ms(percentile(all.jobs, 99)),
		slowestJobUnit:    ms(percentile(all.jobs, 100)),
		amplificationUnit: all.disk.bytes / all.written,
		spaceUnit:         all.space / (1 << 20),
		diskRateUnit:      all.disk.bytes / all.seconds / 1e6,
		iopsUnit:          all.disk.requests / all.seconds,
		pagesUnit:         last.pages,
		sessionsUnit:      last.sessions,
		ramUnit:           all.ram / (1 << 20),
	}
}

// productionTables returns the table of costs and the table for sizing.
func productionTables(rows []row) (text string) {
	for _, columns := range productionColumns {
		t := table{corner: "Setup"}
		for _, w := range rows {
			if slices.Contains(columns, w.Unit) {
				t.set(w.What, w.Unit, cell(w))
			}
		}
		text += t.markdown()
	}
	return text
}
