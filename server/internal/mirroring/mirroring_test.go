package mirroring

import (
	"bytes"
	"errors"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/internal/admin"
	"github.com/cachedserver/cached/server/internal/admin/admintest"
	"github.com/cachedserver/cached/server/internal/membership"
	"github.com/cachedserver/cached/server/mirror"
)

func TestStandaloneNodeRefusesEveryCommand(t *testing.T) {
	h := Handler{Mirrors: New(Options{Member: new(membership.Membership)})}
	for _, line := range []string{"ADD m invalid PREFIX p", "DEL m", "HELLO", "LIST", "RESYNC m"} {
		if got := admintest.Run(t, Commands(), h, "MIRROR "+line); got != "-"+string(admin.ErrStandalone) {
			t.Errorf("MIRROR %s = %q", line, got)
		}
	}
}

func TestStalledMirrorIsBehindOnlyIfItLags(t *testing.T) {
	for lag, want := range map[time.Duration]string{
		time.Millisecond: "mirror m has stalled: no route", 3 * time.Second: "mirror m is 3s behind and has stalled: no route",
	} {
		if got := problemsOf(map[string]mirror.Figures{"m": {Lag: lag, Fault: "no route"}}); len(got) != 1 || got[0].What != want {
			t.Errorf("got %+v, want %s", got, want)
		}
	}
}

func TestParseDefinition(t *testing.T) {
	for args, want := range map[string]error{
		"a:1,b:2 PREFIX p MODE INVALIDATE AUTH u pw": nil,
		"a PREFIX p":              errAddress,
		"a:65536 PREFIX p":        errAddress,
		"a:1 MODE VALUES":         errPrefixes,
		"a:1 PREFIX p MODE other": protocol.ErrSyntax,
		"a:1 PREFIX p AUTH u":     protocol.ErrSyntax,
	} {
		d, err := parseDefinition(bytes.Fields([]byte("MIRROR ADD m " + args)))
		if !errors.Is(err, want) || err == nil && (len(d.Addresses) != 2 || d.Mode != modeInvalidate || d.Password != "pw") {
			t.Errorf("%s: got %+v, %v; want error %v", args, d, err, want)
		}
	}
}

func TestEditChecksLimitsAndSetsANewVersion(t *testing.T) {
	add := func(*definition) (*definition, error) { return &definition{Mode: modeValues}, nil }
	s := meta.New()
	s.Version, s.Mirrors = 7, map[string]string{}
	for i := range maxMirrors {
		s.Mirrors[strconv.Itoa(i)] = "{}"
	}
	if _, err := editCommand(s, "m", add); !errors.Is(err, errTooMany) {
		t.Errorf("at the limit: %v", err)
	}
	cmd, err := editCommand(s, "0", add)
	if d, _ := decodeDefinition(cmd.Names["0"]); err != nil || d.Version != 8 || cmd.Was["0"] != "{}" {
		t.Errorf("replacing a mirror at the limit: %+v, %v", cmd, err)
	}
}

func TestProblemsListOnlyUnhealthyMirrors(t *testing.T) {
	list := problemsOf(map[string]mirror.Figures{
		"failing": {Fault: "connection refused"}, "healthy": {Lag: maxLag}, "lagging": {Lag: 2 * maxLag}, "refused": {Refused: 1},
	})
	want := []string{"failing", "lagging", "refused"}
	if len(list) != len(want) {
		t.Fatalf("got %v", list)
	}
	for i, name := range want {
		if !strings.Contains(list[i].What, name) {
			t.Errorf("problem %d = %q, want mirror %s", i, list[i].What, name)
		}
	}
}

func TestUnreportedPartitionsCountAsUnsent(t *testing.T) {
	for nodes, want := range map[string]int64{"1100,0011": 0, "1100,0110": 1, "1100": 2} {
		var reports []mirror.Figures
		for led := range strings.SplitSeq(nodes, ",") {
			reports = append(reports, mirror.Figures{Name: "m", Led: led})
		}
		if got := sumReports(reports)["m"].ToSend; got != want {
			t.Errorf("nodes that lead %s: %d changes to send, want %d", nodes, got, want)
		}
	}
}
