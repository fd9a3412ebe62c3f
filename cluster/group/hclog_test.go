package group

import (
	"bytes"
	"errors"
	"log/slog"
	"testing"

	"github.com/hashicorp/raft"
)

// TestRaftLogsRealFaultsAsWarnings, and not what each restart brings.
func TestRaftLogsRealFaultsAsWarnings(t *testing.T) {
	for _, x := range []struct {
		msg   string
		err   error
		warns bool
	}{
		{"failed to get log", raft.ErrLogNotFound, false},
		{"failed to get log", errors.New("input/output error"), true},
		{"failed to open snapshot", ErrNotLeader, false},
		{"failed to open snapshot", errors.New("input/output error"), true},
		{"failed to create snapshot to install", errDuplicate, false},
		{"failed to create snapshot to install", errors.New("input/output error"), true},
		{"failed to install snapshot", errors.New("no such replica here"), false},
	} {
		var out bytes.Buffer
		newRaftLog(slog.New(slog.NewTextHandler(&out, nil))).Error(x.msg, "index", 1, "error", x.err)
		if warned := out.Len() > 0; warned != x.warns {
			t.Errorf("%s: %v: warned: %t", x.msg, x.err, warned)
		}
	}
}

func TestRaftLogCompletesSentenceFragments(t *testing.T) {
	for msg, want := range map[string]string{
		"failed to heartbeat to": `msg="raft: cannot send a heartbeat to a peer" peer=n2`,
		"failed to get log":      `msg="raft: failed to get log" peer=n2`,
	} {
		var out bytes.Buffer
		newRaftLog(slog.New(slog.NewTextHandler(&out, &slog.HandlerOptions{Level: slog.LevelDebug}))).Error(msg, "peer", "n2")
		if !bytes.Contains(out.Bytes(), []byte(want)) {
			t.Errorf("logged %q, want %q", &out, want)
		}
	}
}
