package main

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/cachedserver/cached/tests/bench/delaynet"
)

type chapter struct {
	name      string
	run       func(*bench) error
	baselines baselines
}

// baselines determines how a chapter uses the rivals.
type baselines int

const (
	ownBaseline baselines = iota // the chapter's results name their baseline, if there is one
	allRivals                    // the chapter interleaves all rivals in calibrated runs
	allProducts                  // like allRivals, without I/O threads, in runs of a fixed duration
	eachRival                    // the chapter is repeated for each rival
	eachProduct                  // like eachRival, without I/O threads, because the chapter does not measure throughput
)

// interleaved reports whether the chapter measures all of its rivals in one pass.
func (c chapter) interleaved() bool { return c.baselines == allRivals || c.baselines == allProducts }

// chapters returns all chapters in the order in which they run.
func chapters() []chapter {
	return []chapter{
		{throughputChapter, (*bench).throughput, allRivals},
		{tlsChapter, (*bench).tlsClients, allProducts},
		{oneAddressChapter, (*bench).oneAddress, allRivals},
		{spreadChapter, (*bench).spread, allRivals},
		{webTierChapter, (*bench).webTier, allProducts},
		{patternsChapter, (*bench).patterns, allProducts},
		{librariesChapter, (*bench).libraries, allProducts},
		{jobsChapter, (*bench).jobs, allProducts},
		{earlierChapter, (*bench).besideEarlier, ownBaseline},
		{"steady", (*bench).steady, ownBaseline},
		{"failover", (*bench).failover, ownBaseline},
		{capacityChapter, (*bench).capacity, ownBaseline},
		{"documents", (*bench).documents, ownBaseline},
		{"scripts", (*bench).scripts, allRivals},
		{"idle", (*bench).idle, eachProduct},
		{"perkey", (*bench).perKey, eachProduct},
		{smallChapter, (*bench).small, ownBaseline},
		{"drift", (*bench).drift, eachProduct},
		{"stalls", (*bench).stalls, eachProduct},
		{"large", (*bench).large, eachProduct},
		{"sdk", (*bench).sdk, ownBaseline},
		{"trace", (*bench).trace, eachProduct},
		{"cluster", (*bench).cluster, eachRival},
		{"distance", (*bench).distance, eachRival},
		{"transactions", (*bench).transactions, ownBaseline},
		{"ordering", (*bench).ordering, ownBaseline},
		{"durable", (*bench).durableWrites, eachRival},
		{"idlenodes", (*bench).idleNodes, eachProduct},
		{"join", (*bench).join, eachProduct},
		{"mirrors", (*bench).mirrors, ownBaseline},
		{"unmirrored", (*bench).besideMirror, ownBaseline},
		{commandsChapter, (*bench).commands, allRivals},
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
func (b *bench) selectChapters(only string) (selected []chapter, err error) {
	all := chapters()
	if only == "" {
		return slices.DeleteFunc(all, func(c chapter) bool {
			return b.quick && (c.name == "steady" || c.name == "failover") || b.timed.rows != nil && !c.interleaved() ||
				c.name == capacityChapter && b.equalRAM.corpus == "" || c.name == earlierChapter && b.earlier == ""
		}), nil
	}
	for name := range strings.SplitSeq(only, ",") {
		i := slices.IndexFunc(all, func(c chapter) bool { return c.name == name })
		if i < 0 {
			return nil, fmt.Errorf("unknown chapter %q; choose from %s", name, chapterNames())
		}
		selected = append(selected, all[i])
	}
	return selected, nil
}

// runChapters saves each chapter when it finishes. A chapter that fails keeps its previous results,
// and does not stop the others.
func (b *bench) runChapters(selected []chapter) error {
	for _, c := range selected {
		fmt.Printf("== %s\n", c.name)
		b.started = append(b.started, c.name)
		start, rows := time.Now(), len(b.report.Rows)
		if err := b.runChapter(c); err != nil {
			say("failed: %v", err)
			b.violations = append(b.violations, fmt.Sprintf("%s: %v", c.name, err))
			b.started, b.report.Rows = b.started[:len(b.started)-1], b.report.Rows[:rows]
			continue
		}
		b.report.Took[c.name] = fmt.Sprintf("%s on %s%s", time.Since(start).Round(time.Second), start.UTC().Format(time.DateOnly), b.conditions(c))
		say("took %s", b.report.Took[c.name])
		if err := b.checkpoint(); err != nil {
			return err
		}
	}
	return nil
}

func (b *bench) rivalsOf(c chapter) []rival {
	return slices.DeleteFunc(slices.Clone(b.rivals), func(r rival) bool {
		return c.baselines == ownBaseline || (c.baselines == eachProduct || c.baselines == allProducts) && r.settings != nil
	})
}

// conditions describes the options and baselines with which a chapter ran.
func (b *bench) conditions(c chapter) (text string) {
	if slices.ContainsFunc(b.report.rowsOf(c.name), func(w row) bool { return len(w.RawOurs) > 0 }) {
		text = fmt.Sprintf(" in %d rounds", b.rounds(c.name))
	}
	if c.name == webTierChapter {
		text += fmt.Sprintf(", with runs of %s after a warm-up of at least %s on the cluster", b.timed.webRun, b.timed.warmUp)
	} else if c.baselines == allRivals || c.name == earlierChapter {
		text += fmt.Sprintf(", with runs calibrated to %d ms of CPU time", b.timed.runTime(c.name).Milliseconds())
	} else if b.quick {
		text += ", in quick mode, which may use fewer requests and keys"
	}
	separator := ". Baselines: "
	for _, r := range b.rivalsOf(c) {
		text, separator = text+separator+r.label, ", "
	}
	return text
}

func (b *bench) runChapter(c chapter) error {
	if c.name == "distance" || c.name == "transactions" {
		if err := delaynet.Check(); err != nil {
			return err
		}
	}
	if c.baselines == ownBaseline || c.interleaved() {
		return c.run(b)
	}
	var kept []row
	first := len(b.report.Rows)
	for _, b.redis = range b.rivalsOf(c) {
		say("against %s", b.redis.label)
		if err := c.run(b); err != nil {
			return fmt.Errorf("against %s: %w", b.redis.label, err)
		}
		kept, b.report.Rows = keepLeastFavorable(kept, b.report.Rows[first:], b.redis.label), b.report.Rows[:first]
	}
	if len(kept) == 0 {
		return fmt.Errorf("no results with the baselines %q", b.peers)
	}
	b.report.Rows = append(b.report.Rows, kept...)
	return nil
}

// keepLeastFavorable merges the rows of two passes through a chapter, which list the same measurements in the same order.
func keepLeastFavorable(kept, pass []row, rival string) []row {
	for i, w := range pass {
		if strings.HasPrefix(w.PeerIs, "redis") {
			w.Best = rival
		}
		if i == len(kept) {
			kept = append(kept, w)
		}
		worse := w.Ratio > kept[i].Ratio
		if slices.Contains([]string{units[rateMetric], "keys", "hit %", "MB/s"}, w.Unit) {
			worse = w.Ratio < kept[i].Ratio
		}
		if w.Best != "" && worse || w.Best == "" && w.Met == "no" {
			kept[i] = w
		}
	}
	return kept
}
