package main

import (
	"bufio"
	"compress/gzip"
	"fmt"
	"os"
	"strconv"
	"strings"
)

// request is one line of a trace.
type request struct {
	key  string
	size int
}

// readTrace reads "key,size[,ttl,op]" lines.
func readTrace(file string) ([]request, error) {
	f, err := os.Open(file)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	z, err := gzip.NewReader(f)
	if err != nil {
		return nil, err
	}
	var reqs []request
	s := bufio.NewScanner(z)
	for s.Scan() {
		key, rest, _ := strings.Cut(s.Text(), ",")
		text, _, _ := strings.Cut(rest, ",")
		size, err := strconv.Atoi(text)
		if err != nil {
			return nil, fmt.Errorf("%s: line %q: %w", file, s.Text(), err)
		}
		reqs = append(reqs, request{key, size})
	}
	return reqs, s.Err()
}
