package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/cachedserver/cached/internal/test/peer"
)

const (
	manualPage      = "docs/reference/performance.md"
	reliabilityPage = "docs/reference/reliability.md"
	headlineBegins  = "<!-- headline figures: go run ./tests/bench -render -->\n"
	headlineEnds    = "<!-- end of headline figures -->"
)

// readme returns the text of the README in the directory root, with current headline figures.
func (r *report) readme(root string) (string, error) {
	text, err := os.ReadFile(filepath.Join(root, "README.md"))
	if err != nil {
		return "", err
	}
	before, rest, begins := strings.Cut(string(text), headlineBegins)
	_, after, ends := strings.Cut(rest, headlineEnds)
	if !begins || !ends {
		return "", fmt.Errorf("README.md has no place for generated figures; add the lines %q and %q", headlineBegins, headlineEnds)
	}
	reliability, err := os.ReadFile(filepath.Join(root, reliabilityPage))
	if err != nil {
		return "", err
	}
	figures, err := r.headline(string(reliability))
	return before + headlineBegins + figures + headlineEnds + after, err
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
	text, err := r.readme(root)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(root, "README.md"), []byte(text), 0o644)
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
