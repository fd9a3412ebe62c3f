package sim

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/cachedserver/cached/internal/bytesize"
)

// Size is the size of a cache: a share of a trace's keys, a number of values,
// or a number of bytes.
type Size struct {
	text string
	n    float64
	kind sizeKind
}

type sizeKind int

const (
	shareOfKeys sizeKind = iota
	values
	inBytes
)

// ParseSizes reads sizes with commas between: 1% of the distinct keys, 5000
// values, or 8mb. Units are redis.conf's: 1k is 1000 bytes, 1kb is 1024.
func ParseSizes(list string) ([]Size, error) {
	var sizes []Size
	for _, text := range strings.Split(list, ",") {
		s, err := parseSize(strings.ToLower(strings.TrimSpace(text)))
		if err != nil {
			return nil, err
		}
		sizes = append(sizes, s)
	}
	return sizes, nil
}

func parseSize(text string) (Size, error) {
	s := Size{text: text, kind: values}
	digits, percent := strings.CutSuffix(text, "%")
	n, err := strconv.ParseFloat(digits, 64)
	if percent {
		s.kind = shareOfKeys
	} else if err != nil {
		var bytes int64
		bytes, err = bytesize.Parse(text)
		s.kind, n = inBytes, float64(bytes)
	}
	if err != nil || !(n > 0) || math.IsInf(n, 0) {
		return Size{}, fmt.Errorf("invalid size %q; use a percentage of the keys (1%%), a number of entries (5000) or a memory size (8mb)", text)
	}
	s.n = n
	return s, nil
}

// String is the size as it was written.
func (s Size) String() string { return s.text }

// InBytes tells whether values count by their bytes, else each counts 1.
func (s Size) InBytes() bool { return s.kind == inBytes }

// Of is the capacity for one trace.
func (s Size) Of(t *Trace) int64 {
	if s.kind == shareOfKeys {
		return max(1, int64(s.n/100*float64(t.Distinct)))
	}
	return int64(s.n)
}
