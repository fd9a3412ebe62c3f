package command

import (
	"bytes"
	stdjson "encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/server/store"
	"github.com/cachedserver/cached/server/value/json"
)

// jsonModel is a document as encoding/json has it, and changes of it in the plainest way.
type jsonModel struct {
	*rand.Rand
	root any
}

var jsonNames = []string{"a", "b", "c", "d e", `q"u`, "ä", "x.y", "long-name-of-a-member"}

func (m *jsonModel) value(depth int) any {
	switch n := m.IntN(12); {
	case depth > 0 && n < 3:
		object := map[string]any{}
		for range m.IntN(8) {
			object[jsonNames[m.IntN(len(jsonNames))]] = m.value(depth - 1)
		}
		return object
	case depth > 0 && n < 6:
		array := make([]any, m.IntN(6))
		if m.IntN(6) == 0 {
			array = make([]any, m.IntN(150))
		}
		for i := range array {
			array[i] = m.value(depth - 1)
		}
		return array
	case n < 8:
		return float64(m.IntN(2000) - 1000)
	case n == 8:
		return float64(m.IntN(1000))/8 + 0.125
	case n == 9:
		return []any{true, false, nil}[m.IntN(3)]
	}
	return strings.Repeat([]string{"x", "\n", "ö", `"`, `\`, "{", ",", "]"}[m.IntN(8)], m.IntN(8)*m.IntN(12))
}

// large makes a document that is kept in chunks.
func (m *jsonModel) large() any {
	values := func(n int) []any {
		all := make([]any, n)
		for i := range all {
			all[i] = m.value(3)
		}
		return all
	}
	return map[string]any{"a": values(10 + m.IntN(30)), "b": m.value(3), "c": map[string]any{"x.y": values(10), "ä": m.value(2)}}
}

// jsonPlace is a value of the document, and how to put another there.
type jsonPlace struct {
	path string
	v    any
	set  func(any)
	drop func() // nil: it is the root
}

// place chooses a value by going down from the root.
func (m *jsonModel) place() jsonPlace {
	p := jsonPlace{path: "$", v: m.root, set: func(v any) { m.root = v }}
	for depth := 0; depth < 2 || m.IntN(5) > 0; depth++ {
		outer := p
		switch v := p.v.(type) {
		case map[string]any:
			if len(v) == 0 {
				return p
			}
			name := slices.Sorted(maps.Keys(v))[m.IntN(len(v))]
			p = jsonPlace{p.path + "[" + jsonText(name) + "]", v[name], func(x any) { v[name] = x }, func() { delete(v, name) }}
		case []any:
			if len(v) == 0 {
				return p
			}
			at := m.IntN(len(v))
			p = jsonPlace{fmt.Sprintf("%s[%d]", p.path, at), v[at], func(x any) { v[at] = x },
				func() { outer.set(slices.Delete(slices.Clone(v), at, at+1)) }}
		default:
			return p
		}
	}
	return p
}

func jsonText(v any) string {
	var b bytes.Buffer
	e := stdjson.NewEncoder(&b)
	e.SetEscapeHTML(false)
	if err := e.Encode(v); err != nil {
		panic(err)
	}
	return strings.TrimSpace(b.String())
}

// merged is RFC 7396 as it stands there.
func merged(target, patch any) any {
	p, ok := patch.(map[string]any)
	if !ok {
		return patch
	}
	t, ok := target.(map[string]any)
	if !ok {
		t = map[string]any{}
	}
	for name, v := range p {
		if v == nil {
			delete(t, name)
		} else {
			t[name] = merged(t[name], v)
		}
	}
	return t
}

// change makes a random change and returns the command that does the same.
func (m *jsonModel) change() []string {
	p := m.place()
	v := m.value(m.IntN(3))
	switch at := p.v.(type) {
	case map[string]any:
		name := jsonNames[m.IntN(len(jsonNames))]
		switch m.IntN(4) {
		case 0:
			at[name] = v
			return []string{"JSON.SET", "k", p.path + "[" + jsonText(name) + "]", jsonText(v)}
		case 1:
			patch := map[string]any{name: v, jsonNames[m.IntN(len(jsonNames))]: nil}
			p.set(merged(at, patch))
			return []string{"JSON.MERGE", "k", p.path, jsonText(patch)}
		}
	case []any:
		n := len(at)
		switch i := m.IntN(n + 1); m.IntN(6) {
		case 0:
			p.set(slices.Insert(slices.Clone(at), i, v, any("two")))
			return []string{"JSON.ARRINSERT", "k", p.path, fmt.Sprint(i), jsonText(v), `"two"`}
		case 1:
			p.set(append(slices.Clone(at), v))
			return []string{"JSON.ARRAPPEND", "k", p.path, jsonText(v)}
		case 2:
			to := i + m.IntN(n-i+1)
			p.set(slices.Clone(at[i:to]))
			if i == to {
				return []string{"JSON.ARRTRIM", "k", p.path, "1", "0"}
			}
			return []string{"JSON.ARRTRIM", "k", p.path, fmt.Sprint(i), fmt.Sprint(to - 1)}
		case 3:
			if i < n {
				p.set(slices.Delete(slices.Clone(at), i, i+1))
				return []string{"JSON.ARRPOP", "k", p.path, fmt.Sprint(i)}
			}
		}
	case float64:
		p.set(at + 1.5)
		return []string{"JSON.NUMINCRBY", "k", p.path, "1.5"}
	case string:
		p.set(at + "more")
		return []string{"JSON.STRAPPEND", "k", p.path, `"more"`}
	}
	if m.IntN(8) == 0 {
		p.set(nil)
		return []string{"JSON.MERGE", "k", p.path, "null"}
	}
	if p.drop != nil && m.IntN(2) == 0 {
		p.drop()
		if reflect.ValueOf(m.root).Len() == 0 { // JSON.DEL would delete the key
			return []string{"JSON.CLEAR", "k", "$"}
		}
		return []string{"JSON.DEL", "k", p.path}
	}
	p.set(v)
	return []string{"JSON.SET", "k", p.path, jsonText(v)}
}

// difference shows two texts from a little before where they differ.
func difference(got, want string) string {
	i := 0
	for i < min(len(got), len(want)) && got[i] == want[i] {
		i++
	}
	i = max(i-40, 0)
	return fmt.Sprintf(" got ...%.300s\nwant ...%.300s", got[i:], want[i:])
}

func (r *rig) jsonOf(key string) (text []byte, v store.Value) {
	r.t.Helper()
	r.call.DB.Begin(r.call.Now, false)
	r.call.DB.LockKey([]byte(key))
	defer r.call.DB.Unlock()
	it, _, found := r.call.DB.ReadItem([]byte(key))
	if !found {
		r.t.Fatalf("%s is not there", key)
	}
	var d json.Document
	d.Open(it)
	v, _ = r.call.DB.Peek([]byte(key))
	return d.Append(nil, d.Root()), v
}

// A document is at any time what a plain model of it is, however it came to be so, and a copy that is made
// at once is charged the same.
func TestJSONDocumentsAreWhatAModelSays(t *testing.T) {
	seed := suite.Seed(t)
	r := newRig(t)
	chunked := 0
	for round := range uint64(suite.Generated(6, 200)) {
		m := jsonModel{rand.New(rand.NewPCG(seed, round)), nil}
		m.root = m.value(4)
		if round%4 != 0 {
			m.root = m.large()
		}
		r.do("JSON.SET", "k", "$", jsonText(m.root))
		for step := range 40 {
			words := m.change()
			reply := r.do(words...)
			text, v := r.jsonOf("k")
			if v.Encoding() == store.JSONTree {
				chunked++
			}
			var got any
			if err := stdjson.Unmarshal(text, &got); err != nil || !reflect.DeepEqual(got, m.root) {
				t.Fatalf("round %d, step %d: %.300q replied %.100s:\n%s", round, step, words, reply, difference(jsonText(got), jsonText(m.root)))
			}
			if compact, err := json.Compact(nil, text); err != nil || !bytes.Equal(compact, text) {
				t.Fatalf("round %d, step %d: %.300q left %.1000s, which is not compact", round, step, words, text)
			}
			if step%8 > 0 {
				continue
			}
			size := v.Size()
			r.do("JSON.SET", "j", "$", string(text))
			if _, v := r.jsonOf("j"); v.Size() != size {
				t.Fatalf("round %d, step %d: %.300q left a charge of %d, and a copy has %d", round, step, words, size, v.Size())
			}
		}
	}
	t.Logf("%d documents in chunks", chunked)
	r.do("DEL", "k", "j")
}
