package script

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	gopher "github.com/yuin/gopher-lua"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/server/script/lua"
)

// TestProgramsDoAsInGopherLua runs random programs here and in another interpreter.
func TestProgramsDoAsInGopherLua(t *testing.T) {
	comparePrograms(t, suite.Rounds(150, 400), true, inGopher)
}

// comparePrograms runs so many random programs here and elsewhere; CACHED_PROGRAMS says
// another number, and CACHED_SEED which is the first.
func comparePrograms(t *testing.T, count int, simple bool, elsewhere func(text string) string) {
	here := newRig(t)
	differ := func(text string) bool {
		text = fmt.Sprintf(asText, text)
		ours := here.limited(text)
		if strings.Contains(ours, "nonexistent global") || strings.Contains(ours, "readonly table") {
			return false // shrinking took a variable away
		}
		return unordered(ours) != unordered(elsewhere(text))
	}
	from, n := setting("CACHED_SEED", 1), setting("CACHED_PROGRAMS", uint64(count))
	for seed := from; seed < from+n; seed++ {
		if text := program(seed, simple); differ(text) {
			text = shrunk(text, differ)
			all := fmt.Sprintf(asText, text)
			t.Fatalf("seed %d:\n%s\nhere:  %q\nthere: %q", seed, text, here.limited(all), elsewhere(all))
		}
	}
}

// What a script does depends on nothing but itself and its seed: also in which order pairs
// gives the elements of a table.
func TestTheSameScriptGivesTheSameBytes(t *testing.T) {
	one, two := newRig(t), newRig(t)
	for seed := range uint64(200) {
		text := fmt.Sprintf(asText, program(seed, false))
		if a, b := one.limited(text), two.limited(text); a != b {
			t.Fatalf("seed %d: %q and %q", seed, a, b)
		}
	}
}

// unordered sorts the words of a reply: the elements of a table, whose order is open. All
// errors are one.
func unordered(reply string) string {
	if strings.HasPrefix(reply, errorMark) {
		return errorMark
	}
	words := strings.Fields(reply)
	slices.Sort(words)
	return strings.Join(words, " ")
}

// shrunk leaves out as many lines of a program as it can while it still fails.
func shrunk(text string, fails func(string) bool) string {
	lines := strings.Split(text, "\n")
	for n := len(lines) / 2; n > 0; {
		shorter := false
		for i := 0; i+n <= len(lines); {
			rest := slices.Concat(lines[:i], lines[i+n:])
			if _, err := lua.Load(strings.Join(rest, "\n"), "t"); err == nil && fails(strings.Join(rest, "\n")) {
				lines, shorter = rest, true
				continue
			}
			i++
		}
		if !shorter {
			n /= 2
		}
	}
	return strings.Join(lines, "\n")
}

func setting(name string, absent uint64) uint64 {
	n, err := strconv.ParseUint(os.Getenv(name), 10, 64)
	if err != nil {
		return absent
	}
	return n
}

// inGopher runs a program in gopher-lua.
func inGopher(text string) string {
	l := gopher.NewState()
	defer l.Close()
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	l.SetContext(ctx)
	if err := l.DoString(text); err != nil {
		return errorMark + err.Error()
	}
	return l.Get(-1).String()
}
