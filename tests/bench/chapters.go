package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"
)

type chapter struct {
	name      string
	group     string // "" for a chapter that is not on the page
	run       func(*bench) error
	baselines baselines
	rounds    int    // 0 for a chapter that measures once
	rows      string // regular expression for the workloads on the page; the others are for -rows, -beside and -pgo
}

// The groups of chapters, which -only also accepts.
const (
	speedGroup  = "speed"  // needs an idle machine
	countsGroup = "counts" // counts bytes, keys or hits, and can run beside other work
)

// baselines determines which rivals a chapter uses.
type baselines int

const (
	ownBaseline baselines = iota // none, because the chapter starts its own baseline
	allRivals
	allProducts // the rivals without I/O threads
	firstRival  // Redis, unless -peers excludes it
)

// chapters returns all chapters in the order in which they run. Each group starts with the chapters that the README quotes.
func chapters() []chapter {
	return []chapter{
		{productionChapter, speedGroup, (*bench).production, allProducts, 3, ""},
		{webTierChapter, speedGroup, (*bench).webTier, firstRival, 5, `SET( only)?$|^15,000.*full memory`},
		{distanceChapter, speedGroup, (*bench).distance, firstRival, 5, ""},
		{librariesChapter, speedGroup, (*bench).libraries, firstRival, 5, ""},
		{throughputChapter, speedGroup, (*bench).throughput, allRivals, 7, `^([GS]ET, (100|1,000) B|INCR)(, pipeline 16)?$`},
		{sizesChapter, speedGroup, (*bench).valueSizes, firstRival, 5, `^1,000 KB|full memory`},
		{oneAddressChapter, speedGroup, (*bench).oneAddress, firstRival, 5, `^(GET|SET|MSET)`},
		{spreadChapter, speedGroup, (*bench).spread, firstRival, 5, `^([GS]ET|script.*), 100 B / [^,]*(, split)?$`},
		{scalingChapter, speedGroup, (*bench).scaling, firstRival, 5, ""},
		{toolsChapter, speedGroup, (*bench).tools, firstRival, 3, ""},
		{jobsChapter, speedGroup, (*bench).jobs, firstRival, 5, ""},
		{sdkChapter, speedGroup, (*bench).sdk, firstRival, 5, ""},
		{"ordering", speedGroup, (*bench).ordering, ownBaseline, 5, `^(SET 100 B,|MSET)`},
		{"scripts", speedGroup, (*bench).scripts, allProducts, 7, `^(release|sliding|loop of [15],000)`},
		{featuresChapter, speedGroup, (*bench).features, firstRival, 5, ""},
		{tlsChapter, speedGroup, (*bench).tlsClients, allProducts, 5, ""},
		{perKeyChapter, countsGroup, (*bench).perKey, allProducts, 0, ""},
		{steadyChapter, countsGroup, (*bench).steady, ownBaseline, 0, ""},
		{capacityChapter, countsGroup, (*bench).capacity, ownBaseline, 0, ""},
		{commandsChapter, "", (*bench).commands, allRivals, 5, ""},
	}
}

func chapterNames() string {
	var names []string
	for _, c := range chapters() {
		names = append(names, c.name)
	}
	return strings.Join(names, ",")
}

// selectChapters returns the chapters that -only names, in the order in which it names them.
func selectChapters(only string) (selected []chapter, err error) {
	for name := range strings.SplitSeq(cmp.Or(only, speedGroup), ",") {
		named := slices.DeleteFunc(chapters(), func(c chapter) bool { return c.name != name && c.group != name })
		if name == "" || len(named) == 0 {
			return nil, fmt.Errorf("unknown chapter %q; choose from speed,counts,%s", name, chapterNames())
		}
		selected = append(selected, named...)
	}
	return selected, nil
}

// runChapters saves each chapter when it finishes. A chapter that fails keeps its previous results,
// and does not stop the others.
func (b *bench) runChapters(selected []chapter) {
	for _, c := range selected {
		fmt.Printf("== %s\n", c.name)
		own := *b
		own.timed.rows = cmp.Or(b.timed.rows, regexp.MustCompile(c.rows))
		own.rivals = slices.DeleteFunc(slices.Clone(b.rivals), func(r rival) bool {
			return c.baselines == ownBaseline || c.baselines == allProducts && r.settings != nil
		})
		if c.baselines == firstRival {
			own.rivals = own.rivals[:1]
		}
		own.pairs = cmp.Or(b.pairs, c.rounds)
		err := own.runChapter(c)
		if b.violations = own.violations; err != nil {
			say("failed: %v", err)
			b.violations = append(b.violations, fmt.Sprintf("%s: %v", c.name, err))
		}
	}
}

func (b *bench) runChapter(c chapter) error {
	if c.baselines != ownBaseline && len(b.rivals) == 0 {
		return fmt.Errorf("-peers %q matches no baseline without I/O threads; change it", b.peers)
	}
	start := time.Now()
	if err := c.run(b); err != nil {
		return err
	}
	run := chapterRun{Commit: b.commit, Date: start.UTC().Format(time.DateOnly), Took: time.Since(start).Round(time.Second).String(),
		Machine: thisMachine(), Baselines: each(b.rivals, func(r rival) string { return r.label })}
	if c.rounds > 0 {
		run.Rounds = b.pairs
	}
	say("took %s", run.Took)
	if b.out == "" || c.group == "" {
		fmt.Print(b.report.tables(c.name))
		return nil
	}
	saving.Lock()
	defer saving.Unlock()
	saved, err := loadReport(b.out)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	saved.replaceChapter(c.name, run, &b.report)
	return saved.save(b.out)
}
