package applications

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// jobs is a folder in which workers run an application's jobs. Each run of a job appends
// the job's number to the file done. While there is a file hold, it first appends it to
// the file held, and waits.
type jobs string

// runs tells how often each job is in a file.
func (j jobs) runs(t *testing.T, file string) map[string]int {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(string(j), file))
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		t.Fatal(err)
	}
	runs := map[string]int{}
	for line := range strings.Lines(string(text)) {
		runs[strings.TrimSpace(line)]++
	}
	return runs
}

// await waits until so many jobs are in a file.
func (j jobs) await(t *testing.T, file string, count int) {
	t.Helper()
	for end := time.Now().Add(patience); ; time.Sleep(20 * time.Millisecond) {
		got := len(j.runs(t, file))
		if got >= count {
			return
		}
		if time.Now().After(end) {
			t.Fatalf("%d jobs, not %d, are %s after %s", got, count, file, patience)
		}
	}
}

// whileHeld does something while so many jobs, all that the workers run at once, wait.
// No worker fetches a job then.
func (j jobs) whileHeld(t *testing.T, workers int, do func()) {
	t.Helper()
	hold := j.hold(t)
	j.await(t, "held", workers)
	do()
	if err := os.Remove(hold); err != nil {
		t.Fatal(err)
	}
}

// hold has jobs wait until the file that it returns is removed.
func (j jobs) hold(t *testing.T) (file string) {
	t.Helper()
	file = filepath.Join(string(j), "hold")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// once checks that each of so many jobs has run, and but once.
func (j jobs) once(t *testing.T, count int) {
	t.Helper()
	j.await(t, "done", count)
	for job, times := range j.runs(t, "done") {
		if times != 1 {
			t.Errorf("job %s ran %d times", job, times)
		}
	}
}
