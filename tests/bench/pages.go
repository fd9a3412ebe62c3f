package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/cachedserver/cached/internal/test/peer"
)

const (
	manualPage     = "docs/reference/performance.md"
	headlineBegins = "<!-- headline figures: go run ./tests/bench -render -->\n"
	headlineEnds   = "<!-- end of headline figures -->"
	weakestBegins  = "  <!-- weakest results: go run ./tests/bench -render -->\n"
	weakestEnds    = "  <!-- end of weakest results -->"
)

// withHeadline replaces the generated parts of the README's text.
func (r *report) withHeadline(readme string) (string, error) {
	for _, part := range []struct{ begins, ends, text string }{
		{headlineBegins, headlineEnds, r.headlineTable()},
		{weakestBegins, weakestEnds, r.weakestResults()},
	} {
		before, rest, begins := strings.Cut(readme, part.begins)
		_, after, ends := strings.Cut(rest, part.ends)
		if !begins || !ends {
			return "", fmt.Errorf("README.md has no place for generated figures; add the lines %q and %q", part.begins, part.ends)
		}
		readme = before + part.begins + part.text + part.ends + after
	}
	return readme, nil
}

// pages writes the page to out. If the page is part of the manual,
// pages also updates the headline figures in the README.
func (r *report) pages(out string) error {
	if err := os.WriteFile(out, []byte(r.markdown()), 0o644); err != nil {
		return err
	}
	root, inManual := strings.CutSuffix(filepath.ToSlash(out), manualPage)
	if !inManual {
		return nil
	}
	path := filepath.Join(root, "README.md")
	readme, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	text, err := r.withHeadline(string(readme))
	if err != nil {
		return err
	}
	return os.WriteFile(path, []byte(text), 0o644)
}

// renderAgain writes the pages from the saved results.
func renderAgain(out string) error {
	root, err := peer.Root()
	if err != nil {
		return err
	}
	if !filepath.IsAbs(out) {
		out = filepath.Join(root, out)
	}
	r, err := loadReport(out)
	if err != nil {
		return err
	}
	return r.pages(out)
}
