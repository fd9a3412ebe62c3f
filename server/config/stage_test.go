package config

import (
	"errors"
	"slices"
	"strings"
	"testing"
)

func TestStagedValuesWaitForARestart(t *testing.T) {
	c := fresh(t)
	if err := c.Load([]string{write(t, "a.conf", "appendonly no\n"), "--zone", "a"}, nil, nil); err != nil {
		t.Fatal(err)
	}
	c.RequireRestart("appendonly", errors.New("restart"))
	for _, pairs := range []string{"logfile x", "enable-debug-command yes", "dir .", "zone b", "appendonly maybe", "appendonly", "unknown 1"} {
		if c.Stage(strings.Fields(pairs)) == nil {
			t.Errorf("Stage accepted %s", pairs)
		}
	}
	if err := errors.Join(c.Stage([]string{"appendonly", "yes"}), c.Rewrite()); err != nil {
		t.Fatal(err)
	}
	if d := c.Restart().Changes; len(d) != 1 || !d[0].Staged || d[0].Value != "no" || d[0].Next != "yes" {
		t.Errorf("a restart would change %+v", d)
	}
	if pairs, _, _, err := c.Reload(); len(pairs) > 0 || err != nil {
		t.Errorf("Reload returned %q, %v", pairs, err)
	}
	if err := c.Stage([]string{"appendonly", "no"}); err != nil || len(c.Restart().Changes) > 0 {
		t.Errorf("after canceling: %+v, %v", c.Restart(), err)
	}
}

func TestOverridesNameTheWinningSource(t *testing.T) {
	c := fresh(t)
	file := write(t, "a.conf", "requirepass hunter2\ntimeout 1\nhz 11\nsave 1 1\nsave 2 2\nmaxmemory 1gb\n")
	if err := c.Load([]string{file, "--hz", "12", "--maxmemory", "1024mb"}, []string{"CACHED_REQUIREPASS=hunter3"}, nil); err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, o := range c.Overrides(map[string]string{"timeout": "2", "slowlog-max-len": "3"}) {
		got = append(got, o.Setting+" "+o.By)
		if o.Routine != (o.Setting == "hz") || strings.Contains(o.Value+o.InForce, "hunter") {
			t.Errorf("got %+v", o)
		}
	}
	if slices.Sort(got); !slices.Equal(got, []string{"hz --hz", "requirepass CACHED_REQUIREPASS", "timeout " + ByCluster}) {
		t.Errorf("got %q", got)
	}
}
