package sim

import (
	"fmt"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"
)

// TestATraceMeansTheSameHoweverItWasSaved has one trace as spreadsheets, exports and people
// write it.
func TestATraceMeansTheSameHoweverItWasSaved(t *testing.T) {
	const plain = "a b,100,5,s\nc,200,0,g\na b,100,5,g\n"
	want := read(t, plain)
	wide := func(e unicode.Endianness) string {
		text, err := unicode.UTF16(e, unicode.UseBOM).NewEncoder().String(plain)
		if err != nil {
			t.Fatal(err)
		}
		return text
	}
	for name, text := range map[string]string{
		"byte order mark":           "\ufeff" + plain,
		"UTF-16, little":            wide(unicode.LittleEndian),
		"UTF-16, big":               wide(unicode.BigEndian),
		"CR LF":                     strings.ReplaceAll(plain, "\n", "\r\n"),
		"no end of the last line":   strings.TrimSpace(plain),
		"semicolons":                strings.ReplaceAll(plain, ",", ";"),
		"tabs":                      strings.ReplaceAll(plain, ",", "\t"),
		"blanks":                    strings.ReplaceAll(plain, ",", " , "),
		"spaces":                    "\"a b\" 100 5 s\nc   200 0 g\n\"a b\" 100 5 g\n",
		"quotes":                    "\"a b\",\"100\",\"5\",\"s\"\n\"c\",200,0,\"g\"\n\"a b\", 100,5,\"g\"\n",
		"empty column between tabs": "a b\t100\t5\ts\nc\t200\t\tg\na b\t100\t5\tg\n",
		"quotes within a key":       strings.ReplaceAll(plain, "a b", `a:{"b":1}`),
		"spaces within quotes":      strings.ReplaceAll(plain, "c", `"a b "`),
		"header":                    "key,size,ttl,op\n" + plain,
		"header in capitals":        "Key;Size;TTL;Op\n" + strings.ReplaceAll(plain, ",", ";"),
		"other order":               "op,client,ttl_seconds,value size,Key\nSET,1,5,100,a b\nGET,2,,200,c\nget,3,5,100,a b\n",
		"Excel's hint":              "sep=|\nkey|size|ttl|op\n" + strings.ReplaceAll(plain, ",", "|"),
		"capitals":                  "a b,100,5,SET\nc,200,0,GET\na b,100,5,Get\n",
		"fractions":                 "a b,100.0,5.0,s\nc,200.0,,g\na b,100.00,5.0,g\n",
		"fractions with commas":     "a b;100,0;5,0;s\nc;200,0;;g\na b;100,0;5,0;g\n",
		"empty rows":                ",,,\n" + strings.ReplaceAll(plain, "\n", "\n,,,\n\n"),
		"more columns":              strings.ReplaceAll(plain, "\n", ",,x\n"),
	} {
		if got := read(t, text); fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("%s: %+v, want %+v", name, got, want)
		}
	}
}

func TestKeysAloneMayHoldAnything(t *testing.T) {
	for _, text := range []string{
		"a;b=1\nx y z\na;b=1\n", "key\na;b=1\nx\na;b=1\n", "\"a\nb\n\"a\n", "\"a;1\"\n\"b\"\n\"a;1\"\n", "a\tb\nc\na\tb\n",
	} {
		if got := read(t, text); fmt.Sprint(got.Keys, got.Sizes) != "[0 1 0] [1 1 1]" {
			t.Errorf("%q: %+v", text, got)
		}
	}
}

func TestAKeyCalledKeyIsNoHeader(t *testing.T) {
	if got := read(t, "key,100\nkey,100\n"); len(got.Keys) != 2 {
		t.Errorf("%+v", got)
	}
}

func TestReadRefusesWhatWouldBeMisread(t *testing.T) {
	for text, want := range map[string]string{
		"Requests of March,,\nkey,size\na,1\n": "line 1: missing size",
		"```\nkey,size\na,1\n```\n":            "line 2: this line has several columns, but the first line has only one",
		"\"a\nb\",1\nc,1\n":                    "line 2: this line has several columns",
		"a;1\u00a0000\nb;1\n":                  `line 1: size "1\u00a0000"`,
		"windows 7\nweather\n":                 "line 2: missing size",
		"a,1\nb,\"1,234\"\n":                   `line 2: size "1,234"`,
		"a;1,000\nb;1\n":                       `line 1: size "1,000"`,
		"a,1\n,5\n":                            "line 2: missing key",
		"a,1\n1.23457E+17,5\n":                 "line 2: key \"1.23457E+17\" looks like a long number rounded by a spreadsheet",
		"a,1\n\"b,5\n":                         "line 2: unclosed quote",
		"\"a\" ,1,5,\"g\"\n":                   "line 1: unclosed quote, or text between a quote and the separator",
		"a\rb\ra\r":                            "the lines end with CR alone",
		"a,1,1,sadd\n":                         `op "sadd"`,
		"key,Size (KB)\na,1\n":                 `line 1: column "Size (KB)"`,
		"PK\x03\x04 and so on":                 "save the sheet as CSV",
		"\x28\xb5\x2f\xfd and so on":           "decompress the file",
	} {
		if tr, err := Read(strings.NewReader(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %+v, %v, it should say %q", text, tr, err, want)
		}
	}
}

func read(t *testing.T, text string) *Trace {
	t.Helper()
	tr, err := Read(strings.NewReader(text))
	if err != nil {
		t.Fatalf("%q: %v", text, err)
	}
	return tr
}

func BenchmarkRead(b *testing.B) {
	for name, form := range map[string]string{"columns": "key:%d,100,60,g\n", "keys": "key:%d\n"} {
		var text strings.Builder
		for i := range 100_000 {
			fmt.Fprintf(&text, form, i*i%30_000)
		}
		b.Run(name, func(b *testing.B) {
			b.SetBytes(int64(text.Len()))
			for b.Loop() {
				if _, err := Read(strings.NewReader(text.String())); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
