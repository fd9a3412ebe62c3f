package replica

import (
	"slices"
	"strings"
	"testing"
)

func allStates() (list []state) {
	for r := range diverged + 1 {
		for p := range phasePrepared + 1 {
			for l := range logReadOnly + 1 {
				list = append(list, state{r, p, l, 0}, state{r, p, l, speculating | undecided})
			}
		}
	}
	return list
}

func TestEveryTransition(t *testing.T) {
	// The letters follow the order of the constants. A row has the successor of each, or a dot if it stays.
	const roles, phases, logs = "fld", "odrpP", "wfr"
	table := map[event][3]string{
		0:                 {"...", ".....", "..."},
		onElected:         {"l..", ".....", ".w."},
		onDeposed:         {".f.", ".o...", "..."},
		onDiverged:        {"dd.", ".....", "..."},
		onReplaced:        {"..f", "....o", "..."},
		onLogRefused:      {"...", ".....", "f.."},
		onLogFreed:        {"...", ".....", ".w."},
		onDisksFailed:     {"...", ".....", "rr."},
		onDisksRecovered:  {"...", ".....", "..w"},
		onRetimeNeeded:    {"...", "d....", "..."},
		onRetimeProposed:  {"...", ".r...", "..."},
		onRetimeEnded:     {"...", "..o..", "..."},
		onPrepareProposed: {"...", "pp...", "..."},
		onPrepareEnded:    {"...", "...o.", "..."},
		onPrepared:        {"...", "PPPP.", "..."},
		onFinished:        {"...", "....o", "..."},
	}
	for e := range onFinished + 1 {
		for _, s := range allStates() {
			row := table[e]
			want := state{successor(s.role, roles, row[0]), successor(s.phase, phases, row[1]), successor(s.log, logs, row[2]), s.hidden}
			if e == onRetimeNeeded && s.role != leading {
				want = s
			}
			var cell stateCell
			cell.set(s)
			if cell.fire(e); cell.get() != want {
				t.Errorf("event %d in %+v: got %+v, want %+v", e, s, cell.get(), want)
			}
		}
	}
}

func successor[T ~uint8](from T, letters, row string) T {
	if row[from] == '.' {
		return from
	}
	return T(strings.IndexByte(letters, row[from]))
}

func TestInvariantsOfReachableStates(t *testing.T) {
	reached := []state{{}}
	for i := 0; i < len(reached); i++ {
		s := reached[i]
		for e := range onFinished + 1 {
			next := s.after(e)
			for invariant, broken := range map[string]bool{
				"only a leader takes entries":                      next.takesEntries() && next.role != leading,
				"a full log takes no entries":                      next.takesEntries() && next.log == logFull,
				"no entry follows an unfinished retime or prepare": next.takesEntries() && next.phase >= phaseRetiming,
				"only new data ends a divergence":                  s.role == diverged && next.role != diverged && e != onReplaced,
				"a prepared transaction survives elections":        s.phase == phasePrepared && next.phase != s.phase && e != onFinished && e != onReplaced,
				"only working disks end read-only mode":            s.log == logReadOnly && next.log != s.log && e != onDisksRecovered,
			} {
				if broken {
					t.Errorf("event %d in %+v violates: %s", e, s, invariant)
				}
			}
			if !slices.Contains(reached, next) {
				reached = append(reached, next)
			}
		}
		if !s.after(onReplaced).after(onRetimeEnded).after(onPrepareEnded).after(onElected).takesEntries() {
			t.Errorf("a replica in %+v does not recover", s)
		}
	}
}
