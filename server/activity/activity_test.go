package activity

import (
	"fmt"
	"slices"
	"testing"
)

func TestASeriesHoldsTheLastPoints(t *testing.T) {
	s := NewSeries(10, 3)
	if last := s.Last(); last != (Point{}) || len(s.Columns().Time) != 0 {
		t.Error("a new series has a point")
	}
	for i := range int64(5) {
		s.Add(100+10*i, &Point{Commands: float32(i), P99: 7})
	}
	c := s.Columns()
	if !slices.Equal(c.Time, []int64{120, 130, 140}) || c.Step != 10 {
		t.Errorf("times %v, step %d", c.Time, c.Step)
	}
	if got := c.Figures["commands_per_second"]; !slices.Equal(got, []float32{2, 3, 4}) {
		t.Errorf("commands %v", got)
	}
	last := s.Last()
	if named := last.Named(); named["commands_per_second"] != 4 || named["p99_usec"] != 7 || len(named) != int(figures) {
		t.Errorf("last %v", named)
	}
}

func TestKeysAreGroupedWhereTheyBeginToDiffer(t *testing.T) {
	sample := func(n int, format string, bytes int64) (list []Sample) {
		for i := range n {
			list = append(list, Sample{fmt.Sprintf(format, i), bytes})
		}
		return list
	}
	for name, c := range map[string]struct {
		drawn []Sample
		want  []Prefix
	}{
		"none":                     {nil, nil},
		"largest first, rest last": {slices.Concat(sample(10, "a:%d", 1), sample(5, "b:%d", 10), sample(5, "%d", 100)), []Prefix{{"b:", 50, 500}, {"a:", 100, 100}, {"", 50, 5000}}},
		"below one that all have":  {slices.Concat(sample(10, "app:a:%d", 1), sample(10, "app:b:%d", 2)), []Prefix{{"app:b:", 100, 200}, {"app:a:", 100, 100}}},
		"versions and hash tags":   {slices.Concat(sample(10, ":1:a:%d", 2), sample(10, "{%d}:b:c", 1)), []Prefix{{":1:a:", 100, 200}, {"{*}:b:", 100, 100}}},
		"a key each":               {sample(20, "%d:x", 1), []Prefix{{"", 200, 200}}},
		"all alike":                {sample(20, "app:%d", 1), []Prefix{{"app:", 200, 200}}},
		"bytes that are no text":   {sample(20, "\xff:%d", 1), []Prefix{{`\xff:`, 200, 200}}},
	} {
		var sum int64
		for _, d := range c.drawn {
			sum += d.Bytes
		}
		if got := LargestPrefixes(c.drawn, int64(10*len(c.drawn)), 10*sum); !slices.Equal(got, c.want) {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}

func TestTextOfUsersIsOneReadableLine(t *testing.T) {
	for s, want := range map[string]string{
		"user:1": "user:1", "größe 大": "größe 大", `"q"`: `"q"`, "a\nb\x1b[2J": `a\nb\x1b[2J`, "\xff\"": `\xff"`, "\u202egnp": `\u202egnp`,
	} {
		if got := Text(s); got != want {
			t.Errorf("%q: %s, want %s", s, got, want)
		}
	}
}

func TestUnescapeReversesText(t *testing.T) {
	for _, name := range []string{"bin:\x00\xff", "\\x00\x00", "\"\\\"\n\\", "é\ufffd\u200b"} {
		if got, err := Unescape(Text(name)); got != name || err != nil {
			t.Errorf("%q has become %q, %v", name, got, err)
		}
	}
}
