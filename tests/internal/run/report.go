package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
)

// event is a line of go test -json: see go doc test2json.
type event struct {
	Action  string
	Package string
	Test    string
	Output  string
}

// report reads what go test tells, prints what matters, and counts.
type report struct {
	out io.Writer
	all bool // print also what passed

	passed, failed, skipped int
	names                   map[string][]string // of tests that failed, by package
	said                    map[string]string   // by test: its output until it is known how it ended
}

func (r *report) read(from io.Reader) error {
	r.said, r.names = map[string]string{}, map[string][]string{}
	lines := bufio.NewReader(from)
	for {
		line, err := lines.ReadBytes('\n')
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		var e event
		if json.Unmarshal(line, &e) != nil {
			r.out.Write(line) //nolint:errcheck // standard output
			continue
		}
		r.take(e)
	}
}

func (r *report) take(e event) {
	// A test's output is kept with that of its subtests: they are printed together.
	top, _, sub := strings.Cut(e.Test, "/")
	key := e.Package + " " + top
	switch {
	case e.Action == "output" || e.Action == "build-output":
		if e.Test == "" || r.all {
			fmt.Fprint(r.out, e.Output)
		} else {
			r.said[key] += e.Output
		}
	case e.Test == "" && e.Action == "fail":
		r.unfinished(e.Package + " ")
	case e.Test == "" || sub:
	case e.Action == "pass":
		r.passed++
		delete(r.said, key)
	case e.Action == "skip" || e.Action == "fail":
		r.count(e.Action == "fail")
		if e.Action == "fail" {
			r.names[e.Package] = append(r.names[e.Package], e.Test)
		}
		fmt.Fprint(r.out, r.said[key])
		delete(r.said, key)
	}
}

// summary repeats what failed by package, as go test prints it: above, packages are mixed.
func (r *report) summary() {
	for _, pkg := range slices.Sorted(maps.Keys(r.names)) {
		for _, name := range r.names[pkg] {
			fmt.Fprintf(r.out, "--- FAIL: %s (see above)\n", name)
		}
		fmt.Fprintf(r.out, "FAIL\t%s\n", pkg)
	}
}

func (r *report) count(failed bool) {
	if failed {
		r.failed++
	} else {
		r.skipped++
	}
}

// unfinished prints what the tests of a package said that had not ended when their process did.
func (r *report) unfinished(prefix string) {
	for _, key := range slices.Sorted(maps.Keys(r.said)) {
		if strings.HasPrefix(key, prefix) {
			r.failed++
			fmt.Fprint(r.out, r.said[key])
			delete(r.said, key)
		}
	}
}
