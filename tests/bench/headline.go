package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/cachedserver/cached/tests/peer"
)

// headline are the figures that README shows: which row, and how README calls it.
var headline = []struct{ chapter, what, unit, text string }{
	{"throughput", "GET 64 B, 50 conns", "ops/s", "GET/s, 50 connections"},
	{"throughput", "GET 64 B, 50 conns, pipeline 16", "ops/s", "the same, pipelines of 16"},
	{"perkey", "5 M keys, 64 B values", "RSS B/key", "bytes a key, 64-byte values"},
	{"trace", "oltp at 8 MiB", "hit %", "hit %, OLTP trace, 8 MiB"},
	{"cluster", "SET 100 B, 50 conns", "ops/s", "replicated SET/s, three nodes"},
}

const (
	headlineBegins = "<!-- headline figures: go run ./tests/bench -render -->\n"
	headlineEnds   = "<!-- end of headline figures -->"
)

// headlineTable is the part of README that this program writes.
func (r *report) headlineTable() string {
	var b strings.Builder
	fmt.Fprintf(&b, "| on %d cores | cached | Redis %s |\n|---|--:|--:|\n", r.Machine.Cores, r.Machine.Redis)
	for _, h := range headline {
		for _, w := range r.Rows {
			if w.Chapter == h.chapter && w.What == h.what && w.Unit == h.unit && w.PeerIs == "redis" {
				fmt.Fprintf(&b, "| %s | %s | %s |\n", h.text, number(w.Ours), number(w.Peer))
			}
		}
	}
	return b.String()
}

// withHeadline puts the table between its marks in README's text.
func (r *report) withHeadline(readme string) (string, error) {
	before, rest, begins := strings.Cut(readme, headlineBegins)
	_, after, ends := strings.Cut(rest, headlineEnds)
	if !begins || !ends {
		return "", fmt.Errorf("README.md has no place for the headline figures: %q", headlineBegins)
	}
	return before + headlineBegins + r.headlineTable() + headlineEnds + after, nil
}

// pages writes the table to out and the headline figures into README, which stands one
// folder above it.
func (r *report) pages(out string) error {
	if err := os.WriteFile(out, []byte(r.markdown()), 0o644); err != nil {
		return err
	}
	for name, chart := range r.charts() {
		path := filepath.Join(filepath.Dir(out), name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(path, []byte(chart), 0o644); err != nil {
			return err
		}
	}
	path := filepath.Join(filepath.Dir(out), "..", "README.md")
	readme, err := os.ReadFile(path)
	if os.IsNotExist(err) {
		return nil // a page elsewhere
	}
	if err != nil {
		return err
	}
	text, err := r.withHeadline(string(readme))
	if err != nil {
		return err
	}
	return os.WriteFile(path, []byte(text), 0o644)
}

// renderAgain writes the pages from what was measured last, with the present goals of the rows of clusters.
func renderAgain(out string) error {
	root, err := peer.Root()
	if err != nil {
		return err
	}
	if !filepath.IsAbs(out) {
		out = filepath.Join(root, out)
	}
	raw, err := os.ReadFile(rawFile(out))
	if err != nil {
		return err
	}
	r, err := read(raw)
	if err != nil {
		return err
	}
	for i := range r.Rows {
		r.Rows[i].aim()
	}
	return r.save(out)
}

func read(raw []byte) (r report, err error) {
	err = json.Unmarshal(raw, &r)
	return r, err
}
