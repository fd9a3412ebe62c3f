package command

import (
	"bytes"
	stdjson "encoding/json"
	"io"
	"math/rand/v2"
	"reflect"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/server/rdb"
	"github.com/cachedserver/cached/server/store"
	"github.com/cachedserver/cached/server/value/json"
)

// loaded returns the text of the document in a file of one key.
func loaded(t *testing.T, file []byte) string {
	t.Helper()
	r := newRig(t)
	rd, err := rdb.NewReader(bytes.NewReader(file), rdb.Limits{})
	if err != nil {
		t.Fatal(err)
	}
	for {
		e, err := rd.Next()
		if err == io.EOF {
			break
		}
		if err != nil {
			t.Fatal(err)
		}
		r.call.DB.Begin(testNow, false)
		l := rdb.Loader{DB: r.call.DB, Packing: r.call.settings().Packing()}
		if err := l.Load(rd, e); err != nil {
			t.Fatal(err)
		}
	}
	text, _ := r.jsonOf("k")
	return string(text)
}

// A snapshot gives the document as it was at its mark, whatever has changed since.
func TestSnapshotsHoldJSONAsItWas(t *testing.T) {
	seed := suite.Seed(t)
	for round := range uint64(suite.Generated(12, 200)) {
		r := newRig(t)
		m := jsonModel{rand.New(rand.NewPCG(seed, round)), nil}
		m.root = m.large()
		r.do("JSON.SET", "k", "$", jsonText(m.root))
		for range 5 {
			r.do(m.change()...)
		}
		want, _ := r.jsonOf("k")
		want = bytes.Clone(want)
		sn, err := r.ks.Snapshot()
		if err != nil {
			t.Fatal(err)
		}
		for range m.IntN(20) {
			r.do(m.change()...)
		}
		var file bytes.Buffer
		w := rdb.NewWriter(&file, rdb.Options{Compress: true, Checksum: true})
		for rec, err := sn.Next(); rec != nil || err != nil; rec, err = sn.Next() {
			if err == nil {
				err = w.Record(rec)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		if err := w.Close(); err != nil {
			t.Fatal(err)
		}
		sn.Close()
		if got := loaded(t, file.Bytes()); got != string(want) {
			t.Fatalf("round %d:\n%s", round, difference(got, string(want)))
		}
	}
}

// What DUMP returns of a document is for Redis 8 and for us, and Redis 7 refuses it.
func TestJSONIsDumpedAsTheModuleDoes(t *testing.T) {
	r := newRig(t)
	for _, text := range []string{`{"a":1}`, `12`, `"` + strings.Repeat("long ", 2000) + `"`, "[" + strings.Repeat(`{"a":[1,2,3]},`, 1000) + "1]"} {
		r.do("JSON.SET", "k", "$", text)
		payload := string(r.dumpOf("k"))
		if !strings.HasPrefix(payload, "\x07\x81\x45\xe2\x52\x38\xdf\x91\x2c\x03\x05") {
			t.Errorf("%.20s: the payload begins with %.20q", text, payload)
		}
		if got := r.do("RESTORE", "j", "0", payload, "REPLACE"); got != "OK" {
			t.Errorf("%.20s: %s", text, got)
		}
		if got, _ := r.jsonOf("j"); string(got) != text {
			t.Errorf("%.40s came back as %.40s", text, got)
		}
	}
	// Another program's text is read, too, and a malformed one refused.
	for text, want := range map[string]string{`{ "b" : 1.50, "a":"\/" }`: `{"b":1.5,"a":"/"}`, `{"b"`: ""} {
		payload := "\x07\x81\x45\xe2\x52\x38\xdf\x91\x2c\x03\x05" + string(rune(len(text))) + text + "\x00"
		reply := r.do("RESTORE", "j", "0", string(rdb.Seal([]byte(payload), 12)), "REPLACE")
		if got, _ := r.jsonOf("j"); want != "" && string(got) != want || want == "" && !strings.Contains(reply, "Bad data format") {
			t.Errorf("%s: %s, %s", text, reply, got)
		}
	}
	if real := startRedis(t); real != nil {
		r.do("JSON.SET", "k", "$", "1")
		if reply := real.do([]byte("RESTORE"), []byte("k"), []byte("0"), r.dumpOf("k")); !strings.Contains(string(reply.Str), "version or checksum") {
			t.Errorf("Redis 7 says %s", reply.Str)
		}
	}
}

// Texts, paths and changes at their bounds are refused or done, in bounded time and memory.
func TestJSONIsBounded(t *testing.T) {
	r := newRig(t)
	r.call.Settings = &Settings{MaxString: 1 << 20}
	deep := strings.Repeat("[", 100_000)
	nested := strings.Repeat(`{"a":`, 127) + `[1]` + strings.Repeat("}", 127)
	wide := "[" + strings.Repeat("[0],", 50_000) + "0]"
	r.do("JSON.SET", "nested", "$", nested)
	r.do("JSON.SET", "wide", "$", wide)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	began := suite.ProcessorTime()
	for _, c := range []struct {
		want  string
		words []string
	}{
		{"deeper than 128", []string{"JSON.SET", "k", "$", deep}},
		{"deeper than 128", []string{"JSON.SET", "nested", "$..a[0]", "[[1]]"}},
		{"out of range", []string{"JSON.SET", "k", "$", "1e999"}},
		{"OK", []string{"JSON.SET", "k", "$", "1e-999"}},
		{"OK", []string{"JSON.SET", "k", "$", strings.Repeat("9", 300)}},
		{"out of range", []string{"JSON.SET", "k", "$", strings.Repeat("9", 400)}},
		{"exceeds maximum allowed size", []string{"JSON.SET", "k", "$", `"` + strings.Repeat("x", 2<<20) + `"`}},
		{"exceeds maximum allowed size", []string{"JSON.SET", "wide", "$[*]", `"` + strings.Repeat("x", 1000) + `"`}},
		{"exceeds maximum allowed size", []string{"JSON.GET", "wide", "INDENT", strings.Repeat(" ", 1000)}},
		{"too many values", []string{"JSON.TYPE", "nested", "$" + strings.Repeat("..a", 20)}},
		{"too many values", []string{"JSON.GET", "wide", "$[*][?($..x)]"}},
		{"too long", []string{"JSON.GET", "nested", "$" + strings.Repeat(".a", 10_000)}},
		{"too deep", []string{"JSON.GET", "nested", "$[?" + strings.Repeat("(", 5000)}},
		{"too deep", []string{"JSON.GET", "nested", "$[?" + strings.Repeat("!", 5000)}},
		{"malformed", []string{"JSON.GET", "nested", `$[?(@=~"((a{100}){100}){100}")]`}},
		{"50001", []string{"JSON.DEL", "wide", "$[*]"}},
	} {
		if got := r.do(c.words...); !strings.Contains(got, c.want) {
			t.Errorf("%.80q: %.200s, want %s", c.words, got, c.want)
		}
	}
	runtime.ReadMemStats(&after)
	if spent := suite.ProcessorTime() - began; spent > 10*time.Second {
		t.Errorf("they took %v of processor time", spent)
	}
	if used := after.TotalAlloc - before.TotalAlloc; used > 1<<30 {
		t.Errorf("they took %d MiB", used>>20)
	}
}

// FuzzJSONText: what is taken is what encoding/json takes, means the same, and is written in one way.
func FuzzJSONText(f *testing.F) {
	for _, seed := range []string{`{"a":[1,-2.50e3,"\u00e4\ud83d\ude00\n"],"a":null}`, ` [ true , false ] `, `"\ud800"`, "\"\x80\"", `-0`, `01`, `1.`, `{"a":1,}`, `[[[]]]`,
		`123456789012345678901234567890`, `0.000001`, `1e21`, `{"a":{"b":1,"b":{"c":2,"c":3}}}`, `"\/\b\f"`, `nul`, ``} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		compact, err := json.Compact(nil, text)
		if err != nil {
			return
		}
		var was, is any
		if err := stdjson.Unmarshal(text, &was); err != nil {
			t.Fatalf("%q was taken: %v", text, err)
		}
		if err := stdjson.Unmarshal(compact, &is); err != nil || !reflect.DeepEqual(was, is) {
			t.Fatalf("%q became %q: %v", text, compact, err)
		}
		if again, err := json.Compact(nil, compact); err != nil || !bytes.Equal(again, compact) {
			t.Fatalf("%q became %q, then %q: %v", text, compact, again, err)
		}
	})
}

// FuzzJSONPath reads, changes and deletes at any path of a document.
func FuzzJSONPath(f *testing.F) {
	for _, seed := range []string{"$..a", "$.b[0,-1]['a',\"b\"]", "$[?(@.a<3 && !(@.b=~\"x\"))]", "..[1:9:2]", ".", "a.b[*]", "$.*[?(@==$.a)]", "$[", "$..", "$[?(", "$['\\u0041']"} {
		f.Add([]byte(seed))
	}
	r := newRig(f)
	large := `{"a":[` + strings.Repeat(`{"a":1,"b":["x",2.5,null]},`, 200) + `{}],"b":{"a":"x","b":[1,[2,[3]]]}}`
	f.Fuzz(func(t *testing.T, path []byte) {
		r.t = t
		for _, text := range []string{large, `{"a":[1,{"b":2}],"b":{"a":"x"}}`} {
			r.do("JSON.SET", "k", "$", text)
			for _, words := range [][]string{
				{"JSON.GET", "k", string(path)}, {"JSON.SET", "k", string(path), `{"new":[1]}`}, {"JSON.NUMINCRBY", "k", string(path), "1"},
				{"JSON.ARRTRIM", "k", string(path), "1", "1"}, {"JSON.MERGE", "k", string(path), `{"a":null,"c":1}`}, {"JSON.DEL", "k", string(path)},
			} {
				r.do(words...)
				if r.do("EXISTS", "k") == "(integer) 0" {
					continue
				}
				after, v := r.jsonOf("k")
				if compact, err := json.Compact(nil, after); err != nil || !bytes.Equal(compact, after) {
					t.Fatalf("%q left %.300q: %v", words, after, err)
				}
				if chunked := v.Encoding() == store.JSONTree; chunked != (len(after) > 4096) {
					t.Fatalf("%q left %d bytes in chunks: %v", words, len(after), chunked)
				}
			}
		}
	})
}
