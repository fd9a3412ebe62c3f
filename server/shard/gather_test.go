package shard

import (
	"strings"
	"testing"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/protocol/pack"
)

// TestOneErrorIsTrueOfAllPartitions: clients repeat what CLUSTERDOWN says was not done, and
// take OOM for a write that had no effect.
func TestOneErrorIsTrueOfAllPartitions(t *testing.T) {
	const partly = "UNKNOWNOUTCOME Some of the partitions applied the write and others refused it: "
	answers := map[string][]byte{
		"done": pack.AppendBytes(nil, []byte("+OK\r\n")),
		"down": refuse(1, errDown), "full": refuse(1, protocol.ErrOOM), "unknown": refuse(1, errUnknown), "lost": refuse(1, errLost),
	}
	for _, x := range []struct {
		parts string
		want  error
	}{
		{"done done", nil},
		{"down down", errDown}, {"full full", protocol.ErrOOM}, {"down full", errDown}, {"full down", protocol.ErrOOM},
		{"done down", protocol.Error(partly + "CLUSTERDOWN The partition of the key has no leader")},
		{"full done down", partly + protocol.ErrOOM},
		{"done unknown", errUnknown}, {"down unknown", errUnknown}, {"unknown full", errUnknown}, {"full down unknown done", errUnknown},
		{"done lost", errLost}, // a read
	} {
		g := &gather{join: (*gather).ok, wrote: !strings.Contains(x.parts, "lost")}
		for _, name := range strings.Fields(x.parts) {
			g.parts = append(g.parts, part{b: &batch{answer: answers[name]}})
		}
		var got, want protocol.Writer
		if g.write(&got); x.want == nil {
			want.OK()
		} else {
			want.Error(x.want)
		}
		if a, b := text(&got), text(&want); a != b {
			t.Errorf("%s: %q, want %q", x.parts, a, b)
		}
	}
}

func text(w *protocol.Writer) string {
	b, _ := w.Bytes()
	return string(b)
}
