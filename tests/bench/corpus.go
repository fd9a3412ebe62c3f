package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

const (
	fragmentBytes = 4 << 10
	// fragmentsPerPage keeps long generated pages, which are very repetitive, from dominating the corpus.
	fragmentsPerPage = 8
	// minCorpusBytes applies to each format, so that a compression dictionary holds only a tiny part of it.
	minCorpusBytes = 16 << 20
)

// corpus holds distinct real values, in sorted order.
type corpus struct{ json, html []string }

// readCorpus collects values from the HTML files, package.json files and uncompressed Debian package
// lists in the given directories.
func readCorpus(dirs []string) (c corpus, err error) {
	for _, dir := range dirs {
		err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
			if err != nil || !d.Type().IsRegular() {
				return err
			}
			return c.addFile(path)
		})
		if err != nil {
			return c, fmt.Errorf("-corpus: %w", err)
		}
	}
	slices.Sort(c.json)
	slices.Sort(c.html)
	return corpus{slices.Compact(c.json), slices.Compact(c.html)}, nil
}

func (c *corpus) addFile(path string) error {
	var add func([]byte)
	switch name := filepath.Base(path); {
	case name == "package.json":
		add = c.addDocument
	case strings.HasSuffix(name, "Packages"):
		add = c.addPackageRecords
	case strings.HasSuffix(name, ".html"):
		add = c.addFragments
	default:
		return nil
	}
	data, err := os.ReadFile(path)
	if err == nil {
		add(data)
	}
	return err
}

// addDocument adds a valid JSON document without its indentation, as an application would cache it.
func (c *corpus) addDocument(data []byte) {
	var compact bytes.Buffer
	if json.Compact(&compact, data) == nil && compact.Len() <= maxValue {
		c.json = append(c.json, compact.String())
	}
}

// addPackageRecords adds each record of a Debian package list as a JSON object with all of its fields.
func (c *corpus) addPackageRecords(data []byte) {
	for record := range strings.SplitSeq(strings.ReplaceAll(string(data), "\n ", " "), "\n\n") {
		fields := map[string]string{}
		for line := range strings.SplitSeq(record, "\n") {
			if name, value, ok := strings.Cut(line, ": "); ok {
				fields[name] = value
			}
		}
		var document bytes.Buffer
		encoder := json.NewEncoder(&document)
		encoder.SetEscapeHTML(false)
		if len(fields) > 0 && encoder.Encode(fields) == nil {
			c.addDocument(document.Bytes())
		}
	}
}

func (c *corpus) addFragments(page []byte) {
	for i := range min(len(page)/fragmentBytes, fragmentsPerPage) {
		c.html = append(c.html, string(page[i*fragmentBytes:][:fragmentBytes]))
	}
}

// checkSize returns an error if the corpus is too small to measure compression.
func (c corpus) checkSize() error {
	if min(totalBytes(c.json), totalBytes(c.html)) < minCorpusBytes {
		return fmt.Errorf("the corpus has %s; set -corpus to directories with at least %d MiB of each", c.describe(), minCorpusBytes>>20)
	}
	return nil
}

func (c corpus) describe() string {
	return fmt.Sprintf("%s distinct JSON documents (%.0f MiB) and %s distinct HTML fragments (%.0f MiB)",
		grouped(fmt.Sprint(len(c.json))), mebibytes(totalBytes(c.json)), grouped(fmt.Sprint(len(c.html))), mebibytes(totalBytes(c.html)))
}

func totalBytes(values []string) (total int64) {
	for _, v := range values {
		total += int64(len(v))
	}
	return total
}
