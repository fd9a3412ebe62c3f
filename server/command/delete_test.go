package command

import (
	"bytes"
	"testing"
)

func TestAScriptLogsOnlyTheDeletedKeys(t *testing.T) {
	r := newRig(t)
	r.do("MSET", "b", "1", "d", "1")
	r.call.Kept, r.call.Scripted = true, true
	r.do("UNLINK", "a", "b", "c", "d")
	if got := string(bytes.Join(r.call.Instead, []byte(" "))); got != "UNLINK b d" {
		t.Errorf("logged %q", got)
	}
}
