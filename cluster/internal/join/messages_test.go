package join

import (
	"bytes"
	"errors"
	"log/slog"
	"strings"
	"testing"

	"github.com/cachedserver/cached/cluster/bus"
	"github.com/cachedserver/cached/cluster/internal/local"
	"github.com/cachedserver/cached/cluster/internal/status"
	"github.com/cachedserver/cached/cluster/internal/wire"
	"github.com/cachedserver/cached/cluster/meta"
)

func TestRefusedJoinIsLoggedAsAWarning(t *testing.T) {
	j := testJoiner(t, local.Options{})
	born := meta.Command{Kind: meta.Born, Birth: &meta.Birth{ClusterID: "c", Partitions: 32, Replicas: 1}}
	j.metadata.Apply(1, 1, append(make([]byte, 8), born.Encode()...))
	refusal := j.admitNode(t.Context(), joinRequest{Node: meta.Node{ID: "b"}, Partitions: 16})
	for err, want := range map[error]slog.Level{refusal: slog.LevelWarn, wire.ErrBusy: slog.LevelInfo} {
		if got := joinFailureLevel(wire.DecodeVerdict(wire.EncodeVerdict(err))); got != want {
			t.Errorf("%q is logged as %v, want %v", err, got, want)
		}
	}
}

func TestFailedHandshakeGetsNoAdviceAboutPorts(t *testing.T) {
	if err := errNobodyToJoin([]string{"a"}, nil, bus.ErrHandshake); !errors.Is(err, bus.ErrHandshake) || strings.Contains(err.Error(), "bus ports") {
		t.Error(err)
	}
}

func TestMalformedReplyGetsNoAdviceAboutPorts(t *testing.T) {
	if err := errNobodyToJoin([]string{"a"}, nil, errMalformedReply); strings.Contains(err.Error(), "bus ports") {
		t.Error(err)
	}
}

func TestStatusSuggestsBusPortsOnlyAfterAFailedHandshake(t *testing.T) {
	for err, want := range map[error]bool{bus.ErrHandshake: true, bus.ErrRefused: false} {
		j := testJoiner(t, local.Options{})
		j.discovery.recordHellos("self", []string{"a"}, []hello{{}}, []error{err})
		st := status.Build(status.Input{State: meta.New(), Join: j.Obstacles()}).Status()
		if remedy := st.Problems[0].Remedy; strings.Contains(remedy, "bus ports") != want {
			t.Errorf("%v: unexpected remedy %q", err, remedy)
		}
	}
}

func TestRepeatedJoinRejectionIsLoggedOnce(t *testing.T) {
	var out bytes.Buffer
	j := testJoiner(t, local.Options{Logger: slog.New(slog.NewTextHandler(&out, nil))})
	for _, id := range []meta.NodeID{"b", "c", "b", "c"} {
		j.admit(joinRequest{Node: meta.Node{ID: id}}, func([]byte) {})
	}
	if got := strings.Count(out.String(), "rejected a join request"); got != 2 {
		t.Errorf("%d warnings for two nodes:\n%s", got, &out)
	}
}
