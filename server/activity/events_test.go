package activity

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func passOn(from, to *Events) {
	reports, _ := from.Since(0)
	to.Merge(reports)
}

func expectLines(t *testing.T, e *Events, want ...string) {
	t.Helper()
	var got []string
	for _, event := range slices.Backward(e.List()) {
		got = append(got, event.Nodes+": "+event.Text)
	}
	if !slices.Equal(got, want) {
		t.Errorf("events %q, want %q", got, want)
	}
}

func TestAFloodEvictsOnlyItsOwnKind(t *testing.T) {
	var e, peer Events
	e.Record(time.UnixMilli(0), Report{Event: Event{Kind: KindDeletion, Text: "flush"}})
	e.Add(time.UnixMilli(0), "evicted")
	passOn(&e, &peer)
	for i := range 2 * eventsKept {
		e.Add(time.UnixMilli(int64(1+i)), "%d", i)
	}
	passOn(&peer, &e)
	passOn(&e, &peer)
	list := e.List()
	if len(list) != eventsKept+1 || list[0].Text != "127" || list[eventsKept-1].Text != "64" || list[eventsKept].Text != "flush" {
		t.Errorf("events %v", list)
	}
	if !slices.Equal(list, peer.List()) {
		t.Errorf("the peer has %v", peer.List())
	}
	_, before := e.Since(0)
	if passOn(&peer, &e); e.version != before {
		t.Error("equal timelines keep exchanging reports")
	}
}

func TestRepetitionsAndWitnessesAreOneLine(t *testing.T) {
	var a, b Events
	refused := Report{Event: Event{Kind: KindRefusal, Text: "OOM", Count: 2}, Unit: "error"}
	a.Record(time.Unix(0, 0), refused)
	a.SetNode("a")
	b.SetNode("b")
	passOn(&a, &b)
	a.Record(time.Unix(30, 0), refused)
	b.Record(time.Unix(31, 0), refused)
	a.Record(time.Unix(200, 0), refused)
	for i, text := range []string{"down", "up", "down"} {
		a.Add(time.Unix(int64(300+2*i), 0), "%s", text)
		b.Add(time.Unix(int64(301+2*i), 0), "%s", text)
	}
	passOn(&a, &b)
	passOn(&b, &a)
	for _, e := range []*Events{&a, &b} {
		expectLines(t, e, "a,b: OOM (6 errors in 31s)", "a: OOM (2 errors)", "a,b: down", "a,b: up", "a,b: down")
	}
}

func TestEventTextsAreEscapedAndBounded(t *testing.T) {
	var e Events
	e.Record(time.Now(), Report{Event: Event{Text: "a\n\x1b[2J", Detail: strings.Repeat("é\x00", 1000)}})
	if got := e.List()[0]; got.Text != `a\n\x1b[2J` || len(got.Detail) > maxEventText || Text(got.Detail) != got.Detail {
		t.Errorf("event %+v", got)
	}
}
