package command

import (
	"bytes"
	"strings"
	"testing"
)

func TestAnotherNodeWaitsForTheRestOfATimeout(t *testing.T) {
	table, err := NewTable(Data(), nil)
	if err != nil {
		t.Fatal(err)
	}
	tried := map[string]bool{}
	for _, c := range [][2]string{
		{"BLPOP k k2 10", "BLPOP k k2 6.000"},
		{"BRPOP k 1.5", "BRPOP k 0.001"},
		{"BRPOP k 0", "BRPOP k 0"},
		{"BRPOPLPUSH a b 5", "BRPOPLPUSH a b 1.000"},
		{"BLMOVE a b LEFT LEFT 4.5", "BLMOVE a b LEFT LEFT 0.500"},
		{"BLMPOP 10 1 k LEFT", "BLMPOP 6.000 1 k LEFT"},
		{"BZMPOP 10 1 k MIN", "BZMPOP 6.000 1 k MIN"},
		{"BZPOPMIN k 10", "BZPOPMIN k 6.000"},
		{"BZPOPMAX k what", "BZPOPMAX k what"},
		{"XREAD BLOCK 5000 STREAMS s $", "XREAD BLOCK 1000 STREAMS s $"},
		{"XREAD COUNT 1 block 0 STREAMS s $", "XREAD COUNT 1 block 0 STREAMS s $"},
		{"XREAD STREAMS BLOCK 5000", "XREAD STREAMS BLOCK 5000"},
		{"XREADGROUP GROUP BLOCK 5000 STREAMS s >", "XREADGROUP GROUP BLOCK 5000 STREAMS s >"},
		{"XREADGROUP GROUP BLOCK 5000 BLOCK 100 STREAMS s >", "XREADGROUP GROUP BLOCK 5000 BLOCK 1 STREAMS s >"},
		{"LEASE WAIT FOR 9000 WAIT 5000", "LEASE WAIT FOR 9000 WAIT 1000"},
	} {
		args := bytes.Fields([]byte(c[0]))
		cmd, err := table.Resolve(args)
		if err != nil {
			t.Fatalf("%s: %v", c[0], err)
		}
		tried[cmd.Name] = true
		cmd.SpendTimeout(args, 4000)
		if got := string(bytes.Join(args, []byte(" "))); got != c[1] {
			t.Errorf("%s after 4 s: %s, want %s", c[0], got, c[1])
		}
	}
	for _, cmd := range table.All() {
		if cmd.Is(Blocking) && !tried[strings.ToUpper(cmd.Name)] {
			t.Errorf("%s blocks and is not tried here", cmd.Name)
		}
	}
}

func TestMaxWait(t *testing.T) {
	table, err := NewTable(Data(), nil)
	if err != nil {
		t.Fatal(err)
	}
	for line, want := range map[string]int64{
		"BRPOP k 2": 2000, "BRPOP k 0.25": 250, "BRPOP k 0": Forever, "BRPOP k 0.0": Forever, "BRPOP k -1": 0, "BRPOP k x": 0, "BRPOP k inf": 0,
		"BLMPOP 3 1 k LEFT": 3000, "LEASE k": 0, "LEASE WAIT FOR 5": 0, "LEASE GROUP WAIT 5": 5,
		"XREAD STREAMS BLOCK 5": 0, "XREAD BLOCK 0 STREAMS s $": Forever, "XREAD BLOCK 1 BLOCK 7 STREAMS s $": 7,
		"XREADGROUP GROUP BLOCK 5 STREAMS s >": 0, "XREADGROUP BLOCK 5 GROUP g c STREAMS s >": 5,
	} {
		args := bytes.Fields([]byte(line))
		cmd, err := table.Resolve(args)
		if err != nil {
			t.Fatalf("%s: %v", line, err)
		}
		if got := cmd.MaxWait(args); got != want {
			t.Errorf("%s: got %d ms, want %d", line, got, want)
		}
	}
}
