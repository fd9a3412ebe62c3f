package persist

import (
	"strings"
	"testing"
)

func TestCloseCompletesANewAppendOnlyLog(t *testing.T) {
	dir := t.TempDir()
	r := newRig(t, dir)
	r.run("SET k 7")
	r.disk.stop() // aborts the base snapshot, as Close does
	if err := r.disk.SetAppendOnly(true); err != nil {
		t.Fatal(err)
	}
	r.disk.work.Wait()
	r.run("INCR k")
	r.close(false)
	r = newRig(t, dir, "--appendonly", "yes")
	r.recover()
	r.expect("INCR k", ":9")
	r.close(false)
}

func TestFinalSnapshotReportsProgressWithinAValue(t *testing.T) {
	progress := func(elements int) int64 {
		r := newRig(t, t.TempDir(), "--rdbcompression", "no")
		r.run("RPUSH list" + strings.Repeat(" "+strings.Repeat("x", 1000), elements))
		r.close(true)
		return r.disk.SaveProgress()
	}
	if small, large := progress(1), progress(4000); small == 0 || large <= small {
		t.Errorf("progress is %d for a small list and %d for a large list", small, large)
	}
}
