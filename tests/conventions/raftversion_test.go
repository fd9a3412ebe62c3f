package conventions

import (
	"os"
	"testing"

	"golang.org/x/mod/modfile"
)

// Package cluster/group depends on behavior of hashicorp/raft that its API does not promise.
func TestRaftVersionIsTheReviewedOne(t *testing.T) {
	const module, reviewed = "github.com/hashicorp/raft", "v1.8.0"
	text, err := os.ReadFile("../../go.mod")
	if err != nil {
		t.Fatal(err)
	}
	file, err := modfile.Parse("go.mod", text, nil)
	if err != nil {
		t.Fatal(err)
	}
	var used string
	for _, r := range file.Require {
		if r.Mod.Path == module {
			used = r.Mod.Version
		}
	}
	for _, r := range file.Replace {
		if r.Old.Path == module {
			used = r.New.String()
		}
	}
	if used != reviewed {
		t.Errorf("%s is %q, but the workarounds for its internals were reviewed for %s. Check each row of "+
			"cluster/group/DESIGN.md#library-workarounds against the new source, run `make seeds` and `make chaos`, "+
			"and then update this test.", module, used, reviewed)
	}
}
