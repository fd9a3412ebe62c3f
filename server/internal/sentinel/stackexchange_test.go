package sentinel

import (
	"fmt"
	"strings"
	"testing"
)

// pipeline encodes commands that are separated by commas.
func pipeline(commands string) (in []byte) {
	for command := range strings.SplitSeq(commands, ",") {
		words := strings.Fields(command)
		in = fmt.Appendf(in, "*%d\r\n", len(words))
		for _, word := range words {
			in = fmt.Appendf(in, "$%d\r\n%s\r\n", len(word), word)
		}
	}
	return in
}

func TestHandshakeIsClassifiedByItsLastCommand(t *testing.T) {
	for commands, want := range map[string]Handshake{
		"INFO server, CLUSTER NODES, ECHO id":                   Discovered,
		"info SERVER, CLUSTER SLOTS, CLUSTER NODES, ECHO id":    Discovered,
		"INFO server, PING":                                     Discovered,
		"INFO server, CLUSTER NODES, GET __Booksleeve_TieBreak": Direct,
		"INFO server, GET custom-tie-breaker":                   Direct,
		"PING":                                                  Foreign,
		"INFO server, INFO server":                              Foreign,
		"INFO server, CLUSTER INFO, CLUSTER INFO, CLUSTER INFO": Foreign,
	} {
		in := pipeline(commands)
		if got := ReadHandshake(in); got != want {
			t.Errorf("%s: got %d, want %d", commands, got, want)
		}
		for n := range len(in) {
			if got := ReadHandshake(in[:n]); got != Incomplete {
				t.Errorf("%q: got %d, want Incomplete", in[:n], got)
			}
		}
	}
}

func TestMalformedInputIsNotAHandshake(t *testing.T) {
	for _, in := range []string{"*x\r\n", "*0\r\n", "\r\n", "*2\r\n$4\r\nINFO\r\n$-1\r\n"} {
		if got := ReadHandshake([]byte(in)); got != Foreign {
			t.Errorf("%q: got %d, want Foreign", in, got)
		}
	}
}
