package multikey

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/cachedserver/cached/server/store"
	"github.com/cachedserver/cached/server/transfer"
)

func TestJSONMSetCopiesNoDocuments(t *testing.T) {
	n, single := newPartitioned(t), newNode(t, store.Options{Seed: 2})
	n.transfers = transfer.NewSet(nil)
	keys := []string{"j1", "j2", "{j1}b", "{j2}b", "j3", "absent", "string"}
	if !apart([][]byte{[]byte("j1"), []byte("j2")}) {
		t.Fatal("the keys are in one partition")
	}
	paths := strings.Fields("$ $.a $.a $.b[0] $.b[*] $.b[7] $.new $.new $.no.parent $..absent $[")
	values := strings.Fields(`1 2 3 4 [5] [6] true null '{"a":0}' bad`)
	random := rand.New(rand.NewPCG(1, 2))
	pick := func(from []string) string { return " " + from[random.IntN(len(from))] }
	accepted := 0
	for range 500 {
		line := "JSON.MSET"
		for range 2 + random.IntN(3) {
			line += pick(keys) + pick(paths) + pick(values)
		}
		for _, x := range []*node{n, single} {
			for _, key := range keys[:5] {
				x.line(`JSON.SET %s $ '{"a":0,"b":[1,2],"long":"%s"}'`, key, strings.Repeat("x", 2000))
			}
			x.line("DEL absent")
			x.line("SET string v")
			clear(x.events)
		}
		n.copied = 0
		got, want := n.line("%s", line), single.line("%s", line)
		if got != want || n.copied > 1000 {
			t.Fatalf("%s: got %s after copying %d bytes, want %s", line, got, n.copied, want)
		}
		if got == "OK" {
			accepted++
		}
		for _, key := range keys {
			if got, want := strings.Join(n.events["0 "+key], " "), strings.Join(single.events["0 "+key], " "); got != want {
				t.Fatalf("%s: the events of %s are %q, want %q", line, key, got, want)
			}
			if got, want := n.line("JSON.GET %s", key), single.line("JSON.GET %s", key); got != want {
				t.Fatalf("%s: %s holds %.100s, want %.100s", line, key, got, want)
			}
		}
	}
	if accepted < 50 {
		t.Errorf("only %d calls were accepted", accepted)
	}
	const malformed = "JSON.MSET j1 $.a 1 j2 $.a 2 j3"
	if got, want := n.line(malformed), single.line(malformed); got != want {
		t.Errorf("%s: got %s, want %s", malformed, got, want)
	}
}
