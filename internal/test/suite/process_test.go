package suite

import (
	"os"
	"strconv"
	"testing"
)

func TestATestRunsInAProcessOfItsOwn(t *testing.T) {
	const variable = "SUITE_STARTED_BY"
	if os.Getenv(alone) == "" {
		t.Setenv(variable, strconv.Itoa(os.Getpid()))
	}
	if RunsAlone(t) {
		return
	}
	if by := os.Getenv(variable); by != strconv.Itoa(os.Getppid()) {
		t.Errorf("process %s began the test, and %d is the parent", by, os.Getppid())
	}
}
