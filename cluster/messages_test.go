package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/bus"
	"github.com/cachedserver/cached/cluster/datadir"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/secret"
)

func TestRefusedJoinIsLoggedAsAWarning(t *testing.T) {
	j := testJoiner(t, Options{})
	born := meta.Command{Kind: meta.Born, Birth: &meta.Birth{ClusterID: "c", Partitions: 32, Replicas: 1}}
	j.metadata.Apply(1, 1, append(make([]byte, 8), born.Encode()...))
	refusal := j.admitNode(t.Context(), joinRequest{Node: meta.Node{ID: "b"}, Partitions: 16})
	for err, want := range map[error]slog.Level{refusal: slog.LevelWarn, ErrBusy: slog.LevelInfo} {
		if got := joinFailureLevel(decodeVerdict(encodeVerdict(err))); got != want {
			t.Errorf("%q is logged as %v, want %v", err, got, want)
		}
	}
}

func TestStartOverLogsWhatHappenedToTheWAL(t *testing.T) {
	var out bytes.Buffer
	n, err := New(Options{Machine: newToy(), Durable: true, Dir: t.TempDir(), Logger: slog.New(slog.NewTextHandler(&out, nil))})
	if err != nil || strings.Contains(out.String(), "WAL is") {
		t.Fatalf("first start: %v, log: %s", err, &out)
	}
	if err := n.replicas.startOver("corrupt", true); err != nil || !strings.Contains(out.String(), "moved aside") {
		t.Fatalf("corrupt WAL: %v, log: %s", err, &out)
	}
	out.Reset()
	if err := os.RemoveAll(filepath.Join(n.me.Dir(), datadir.WALDir)); err != nil {
		t.Fatal(err)
	}
	err = n.replicas.startOver("deleted", true)
	if log := out.String(); err != nil || !strings.Contains(log, "WAL is missing") || strings.Contains(log, "moved") {
		t.Errorf("missing WAL: %v, log: %s", err, log)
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

func TestDescribeMetaStepNamesTheNode(t *testing.T) {
	for step, want := range map[string]string{
		"promote " + string(metaServer("n2", "1a")): "make n2 a voting member of the Raft group",
		"transfer leadership":                       "transfer leadership of the Raft group",
	} {
		if got := describeMetaStep(step); !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %q, want prefix %q", step, got, want)
		}
	}
}

func TestStatusSuggestsBusPortsOnlyAfterAFailedHandshake(t *testing.T) {
	for err, want := range map[error]bool{bus.ErrHandshake: true, bus.ErrRefused: false} {
		j := testJoiner(t, Options{})
		j.discovery.recordHellos("self", []string{"a"}, []hello{{}}, []error{err})
		st := build(statusInput{State: meta.New(), Join: j.obstacles()}).Status()
		if remedy := st.Problems[0].Remedy; strings.Contains(remedy, "bus ports") != want {
			t.Errorf("%v: unexpected remedy %q", err, remedy)
		}
	}
}

func TestStatusDoesNotAdviseRecoveryForAWrongSecret(t *testing.T) {
	virtual(t, func(t *testing.T) {
		right := secret.New()
		all := trio(t, Options{Secrets: secret.Ring{right}})
		eventually(t, 20*time.Second, "the secret is required", proving(right, all...))
		all[2].Close()
		all[2].opts.Secrets = secret.Ring{secret.New()}
		restartAll(t, all[2:])
		for range 20 {
			time.Sleep(130 * time.Millisecond)
			problems := fmt.Sprint(all[2].Status(t.Context()).Problems)
			if !strings.Contains(problems, "authentication failed") || strings.Contains(problems, "cached recover") {
				t.Fatal(problems)
			}
		}
		if problems := fmt.Sprint(all[0].Status(t.Context()).Problems); !strings.Contains(problems, "authentication failed") || strings.Contains(problems, "this node") {
			t.Errorf("on a healthy node: %s", problems)
		}
	})
}

func TestNonMemberReportsTolerance(t *testing.T) {
	g := &statusBuilder{state: &meta.State{}, out: &Status{State: statusDown}}
	if got := g.tolerance(); got == nil || !strings.Contains(got.Why, "not a member") {
		t.Errorf("got %+v", got)
	}
}

func TestRepeatedJoinRejectionIsLoggedOnce(t *testing.T) {
	var out bytes.Buffer
	j := testJoiner(t, Options{Logger: slog.New(slog.NewTextHandler(&out, nil))})
	for _, id := range []NodeID{"b", "c", "b", "c"} {
		j.admit(joinRequest{Node: meta.Node{ID: id}}, func([]byte) {})
	}
	if got := strings.Count(out.String(), "rejected a join request"); got != 2 {
		t.Errorf("%d warnings for two nodes:\n%s", got, &out)
	}
}
