package protocol

import (
	"fmt"
	"slices"
	"testing"
)

func TestParserGoesOnWithoutAnOmittedArgument(t *testing.T) {
	const before, after = "*4\r\n$3\r\nSET\r\n$1\r\n$\r\n$1000\r\n", "\r\n$2\r\nNX\r\n"
	for _, have := range []string{"", "$$$"} {
		var p Parser
		buf := []byte(before + have)
		if start, _, _ := p.Pending(); start != 0 {
			t.Fatalf("a new parser waits for an argument at %d", start)
		}
		if n, _, err := p.Next(buf, nil, nil); n != 0 || err != nil {
			t.Fatal(n, err)
		}
		if start, length, following := p.Pending(); start != len(before) || length != 1000 || following != 1 {
			t.Errorf("pending: %d bytes at %d, and %d follow", length, start, following)
		}
		if head := toStrings(p.Head(buf)); !slices.Equal(head, []string{"SET", "$"}) {
			t.Errorf("head: %q", head)
		}
		buf = append(p.Omit(buf), after...)
		n, args, err := p.Next(buf, nil, nil)
		if got := fmt.Sprintf("%q", args); n != len(buf) || err != nil || got != `["SET" "$" "" "NX"]` {
			t.Errorf("%d of %d bytes: %s, %v", n, len(buf), got, err)
		}
	}
}
