package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestCorpusHoldsDistinctValues(t *testing.T) {
	dir, fragment := t.TempDir(), strings.Repeat("<br>", fragmentBytes/4)
	for name, text := range map[string]string{
		"package.json":  "{\n  \"name\": \"a\"\n}\n",
		"main_Packages": "Package: b\nTag: <c>,\n d\n\nPackage: e\n\n",
		"page.html":     fragment + fragment + "</html>",
		"notes.txt":     "ignored",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	c, err := readCorpus([]string{dir, dir})
	want := []string{`{"Package":"b","Tag":"<c>, d"}`, `{"Package":"e"}`, `{"name":"a"}`}
	if err != nil || !slices.Equal(c.json, want) || !slices.Equal(c.html, []string{fragment}) {
		t.Fatalf("error %v, JSON %q, %d fragments", err, c.json, len(c.html))
	}
	if c.checkSize() == nil {
		t.Error("a tiny corpus was accepted")
	}
	w := newCorpusWorkload(c, 1<<20)
	next := w.start()
	for range 100 {
		if r := next(); string(w.values[r.key][r.size:]) != "\r\n" {
			t.Fatalf("%v has a value of %d bytes", r, len(w.values[r.key]))
		}
	}
}
