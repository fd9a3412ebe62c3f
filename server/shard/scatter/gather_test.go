package scatter

import (
	"strings"
	"testing"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/wire"
)

// TestOneErrorIsTrueOfAllPartitions: clients repeat what CLUSTERDOWN says was not done, and
// take OOM for a write that had no effect.
func TestOneErrorIsTrueOfAllPartitions(t *testing.T) {
	const partly = "UNKNOWNOUTCOME Some of the partitions applied the write and others refused it: "
	answers := map[string][]byte{
		"done": pack.AppendBytes(nil, []byte("+OK\r\n")),
		"down": wire.Refuse(1, host.ErrDown), "full": wire.Refuse(1, protocol.ErrOOM), "unknown": wire.Refuse(1, host.ErrUnknownOutcome), "lost": wire.Refuse(1, host.ErrLost),
	}
	for _, x := range []struct {
		parts string
		want  error
	}{
		{"done done", nil},
		{"down down", host.ErrDown}, {"full full", protocol.ErrOOM}, {"down full", host.ErrDown}, {"full down", protocol.ErrOOM},
		{"done down", protocol.Error(partly + "CLUSTERDOWN The partition of the key has no leader")},
		{"full done down", partly + protocol.ErrOOM},
		{"done unknown", host.ErrUnknownOutcome}, {"down unknown", host.ErrUnknownOutcome}, {"unknown full", host.ErrUnknownOutcome}, {"full down unknown done", host.ErrUnknownOutcome},
		{"done lost", host.ErrLost}, // a read
	} {
		g := &Gather{join: (*Gather).ok, wrote: !strings.Contains(x.parts, "lost")}
		for _, name := range strings.Fields(x.parts) {
			g.Parts = append(g.Parts, Part{Reply: (&pack.Reader{Rest: answers[name]}).Bytes()})
		}
		var got, want protocol.Writer
		if g.Write(&got); x.want == nil {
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
