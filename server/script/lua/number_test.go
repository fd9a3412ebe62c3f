package lua

import (
	"math"
	"testing"
)

func TestNumbersReadAsInLua(t *testing.T) {
	for f, want := range map[float64]string{
		0: "0", 1: "1", -1: "-1", 0.1: "0.1", 1e14: "1e+14", 99999999999999: "99999999999999", 1e15: "1e+15", 1e100: "1e+100",
		10.0 / 3: "3.3333333333333", 1.5e-7: "1.5e-07", math.Inf(1): "inf", math.Inf(-1): "-inf", 123456.789: "123456.789", -0.5: "-0.5",
	} {
		if got := FormatNumber(f); got != want {
			t.Errorf("%v: %q, want %q", f, got, want)
		}
	}
	for s, want := range map[string]float64{
		"10": 10, " 10 ": 10, "0x10": 16, "-0x10": -16, "1e3": 1000, ".5": .5, "5.": 5, "inf": math.Inf(1), "-5": -5, "+5": 5, "0X1F": 31,
	} {
		if got, ok := ParseNumber(s); !ok || got != want {
			t.Errorf("%q: %v %v, want %v", s, got, ok, want)
		}
	}
	for _, s := range []string{"", " ", "x", "1x", "0x", "1_000", "1 2", "--1", "0x+1", "0xg"} {
		if got, ok := ParseNumber(s); ok {
			t.Errorf("%q: %v", s, got)
		}
	}
}

func TestDigitsParseLikeFloats(t *testing.T) {
	for s, want := range map[string]float64{"0": 0, "007": 7, "999999999999999": 999999999999999, "99999999999999999999": 1e20} {
		if got, ok := ParseNumber(s); !ok || got != want {
			t.Errorf("ParseNumber(%q) = %v, %v", s, got, ok)
		}
	}
	for _, s := range []string{"1/", "1:"} { // the neighbours of the digits
		if got, ok := ParseNumber(s); ok {
			t.Errorf("ParseNumber(%q) = %v", s, got)
		}
	}
}
