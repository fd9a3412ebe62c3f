package main

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// headlineRows matches the workloads that -headline measures.
var headlineRows = regexp.MustCompile(`^(GET|SET), 100 B(, pipeline 16)?(, one (node|address))?$|^DEL, 10 absent keys$|, three addresses$| per second, `)

// headlineChapters returns the chapters that have the workloads of headlineRows, as a value for -only.
func (b *bench) headlineChapters() string {
	names := []string{webTierChapter, spreadChapter, oneAddressChapter, throughputChapter}
	if b.earlier != "" {
		names = append(names, earlierChapter)
	}
	return strings.Join(names, ",")
}

// measuresPart reports whether this run measures only some rows of a chapter.
func (b *bench) measuresPart(chapter string) bool {
	return b.headline && chapter != webTierChapter && chapter != earlierChapter
}

// remeasurement is the provenance of a row that was measured without the rest of its chapter.
type remeasurement struct {
	Took    string // as in report.Took
	Machine machine
}

// remeasuredMark follows the name of such a row on the page.
const remeasuredMark = "†"

// replace puts w in the place of the same measurement, or appends it if there is none.
func (r *report) replace(w row) {
	i := slices.IndexFunc(r.Rows, func(old row) bool { return old.Chapter == w.Chapter && old.What == w.What && old.Unit == w.Unit })
	if i < 0 {
		r.Rows = append(r.Rows, w)
		return
	}
	r.Rows[i] = w
}

// remeasurements returns the sentences that explain remeasuredMark in a section, or "".
func (r *report) remeasurements(s section) string {
	var sentences []string
	for _, e := range s.excerpts {
		for _, w := range r.excerptRows(e) {
			if m := w.Remeasured; m != nil {
				_, baselines, _ := strings.Cut(m.Took, "Baselines: ")
				sentences = append(sentences, fmt.Sprintf(" Rows marked %s are from a newer build, measured on %s against %s. Their machine: %s.",
					remeasuredMark, measurementDate.FindString(m.Took), baselines, m.Machine))
			}
		}
	}
	return strings.Join(distinct(sentences), "")
}
