package bytesize

import (
	"math"
	"testing"
)

func TestParse(t *testing.T) {
	for text, want := range map[string]int64{
		"0": 0, "05": 5, "100b": 100, "1k": 1000, "1KB": 1024, "3G": 3e9, "1t": 1e12, "512Mi": 512 << 20, "2GiB": 2 << 30,
		"1tb": 1 << 40, "1Ti": 1 << 40, "1.5gb": 3 << 29, "0.5k": 500, "0.001kb": 1, "9223372036854775807": math.MaxInt64,
	} {
		if got, err := Parse(text); got != want || err != nil {
			t.Errorf("Parse(%q) = %d, %v; want %d", text, got, err, want)
		}
	}
	for _, text := range []string{"", "1.5", "1.5b", ".5gb", "1.gb", "1.2.3gb", "1,5gb", "-1", "+1", "5 mb", "1Pi", "1e3kb", "9000000tb", "9999999.9Ti"} {
		if got, err := Parse(text); err == nil {
			t.Errorf("Parse(%q) = %d; want an error", text, got)
		}
	}
}

func TestFormat(t *testing.T) {
	for n, want := range map[int64]string{-1: "0 B", 100: "100 B", 1 << 20: "1.0 MiB", 300 << 20: "300 MiB", 3 << 29: "1.5 GiB"} {
		if got := Format(n); got != want {
			t.Errorf("Format(%d) = %q, want %q", n, got, want)
		}
	}
}
