package conventions

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestHostedWorkflowRunsEveryPartOnce(t *testing.T) {
	parts := func(name, pattern string) []string {
		text, err := os.ReadFile(filepath.Join("..", "..", name))
		list := regexp.MustCompile(pattern).FindStringSubmatch(string(text))
		if list == nil {
			t.Fatalf("%s has no list of parts: %v", name, err)
		}
		return slices.Sorted(strings.FieldsSeq(strings.ReplaceAll(list[1], ",", " ")))
	}
	if got, want := parts(".github/workflows/ci.yml", `parts: \[(.*)\]`), parts(".ci/run", `parts=\((.*)\)`); !slices.Equal(got, want) {
		t.Errorf("the workflow runs %q, but .ci/run has %q", got, want)
	}
}
