package remedy

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
)

func mark(c Command) string {
	if c.Where != "" {
		return "#"
	}
	return "@"
}

func TestExpandChangesOnlyListedCommands(t *testing.T) {
	list := append(Common(), Cached("remove", "n1"), Cached("remove", "n1.example"), Cached("remove", "n1", "--dead"))
	for _, want := range []string{
		"run cached remove n1@, cached remove n1.example@ or cached remove n1 --dead@.",
		"cached remove n10, cached remove n1-b and cached backup are not listed",
		"`cached recover@`, or cached recover# on another node",
		"cached status@ is next; cached status --addr h:1 is complete; cached ",
	} {
		if got := list.Expand(strings.NewReplacer("@", "", "#", "").Replace(want), mark); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}

func TestWrappedErrorsKeepTheirCommands(t *testing.T) {
	inner := Errorf("%w: run %s", io.EOF, Cached("split"))
	err := fmt.Errorf("n1: %w", Errorf("%w or %s", inner, Cached("config", "diff")))
	if got := In(err).Expand(err.Error(), mark); got != "n1: EOF: run cached split@ or cached config diff@" || !errors.Is(err, io.EOF) {
		t.Error(got)
	}
}
