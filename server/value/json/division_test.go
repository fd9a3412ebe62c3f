package json

import (
	"strings"
	"testing"
)

func TestSplitJoinsAdjacentElementsIntoRuns(t *testing.T) {
	for brackets, parts := range map[string][]string{
		"[]": {`0`, `"a,\":"`, `[1,{"a":2}]`, `{}`},
		"{}": {`"a":0`, `"b:":"c"`, `"d":[1,2]`, `"e":{"f":[]}`},
	} {
		const repeats = 2 * maxSinglePieces
		text := brackets[:1] + strings.Repeat(","+strings.Join(parts, ","), repeats)[1:] + brackets[1:]
		d := split([]byte(text), 0)
		n := repeats * len(parts)
		if root := element(d.next()); d.count != n+1 || root.parts() != n || root.all() != n+1 || len(d.pieces) > maxSinglePieces {
			t.Fatalf("%d elements in %d pieces, %d parts; want %d parts", d.count, len(d.pieces), root.parts(), n)
		}
		for i := range n {
			if got, want := string(d.next()), parts[i%len(parts)]; got != want {
				t.Fatalf("element %d is %s, want %s", i, got, want)
			}
		}
	}
}

func TestFormatLenMatchesAppend(t *testing.T) {
	f := Format{Indent: []byte("   "), Newline: []byte("\r\n"), Space: []byte(" ")}
	for _, text := range []string{`1`, `[]`, `{"a,":[1,{},[2,"]"]],"b":{"c":null}}`} {
		if got, _ := f.Append(nil, []byte(text), 1<<20); f.Len([]byte(text)) != int64(len(got)) {
			t.Errorf("Len(%s) = %d, want %d", text, f.Len([]byte(text)), len(got))
		}
	}
}
