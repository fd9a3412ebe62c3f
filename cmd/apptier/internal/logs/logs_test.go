package logs

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"
	"time"
	"unicode"
)

func open(t *testing.T, dir, process string) *Writer {
	w := NewWriter(dir, process)
	t.Cleanup(func() { w.Close() })
	return w
}

func search(t *testing.T, dir string, q Query) Result {
	t.Helper()
	r, err := Search(t.Context(), dir, q)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func TestSearchSelectsJSONAndPlainLines(t *testing.T) {
	dir := t.TempDir()
	web := slog.New(slog.NewJSONHandler(open(t, dir, "web-1"), nil)).With("name", "web-1")
	node := slog.New(slog.NewJSONHandler(open(t, dir, "cache-1"), nil))
	crashing := open(t, dir, "web-10")
	for _, write := range []func(){
		func() { web.Info("request", "path", "/a b\nlevel=ERROR request=second", "request", "first") },
		func() { node.Warn("slow command", "client", "web-1:second", "keys", 3) },
		func() { web.Error("Job failed", "err", `bad "size"`, "level", "DEBUG", "request", "second") },
		func() { fmt.Fprint(crashing, "panic: out"); fmt.Fprint(crashing, " of range\n") },
	} {
		time.Sleep(2 * time.Millisecond) // results are sorted by time
		write()
	}

	const (
		request = `web-1 INFO request path="/a b\nlevel=ERROR request=second"`
		slow    = `cache-1 WARN slow command client=web-1:second keys=3`
		failed  = `web-1 ERROR Job failed err="bad \"size\"" level=DEBUG`
		crash   = `web-10 ERROR panic: out of range`
	)
	for q, want := range map[Query][]string{
		{}:                                  {request, slow, failed, crash},
		{Request: "second"}:                 {slow, failed},
		{Level: slog.LevelError}:            {failed, crash},
		{Process: "web"}:                    {request, failed, crash},
		{Process: "web-1"}:                  {request, failed},
		{Process: "../web-1"}:               nil,
		{Text: `"SIZE"`}:                    {failed},
		{Text: `failed err="bad \"size\""`}: {failed},
		{Text: `path="/a b\nlevel`}:         {request},
		{Text: "WARN\tcache-1\t\tslow command client"}: {slow},
		{Text: "keys=3"}:                       {slow},
		{Text: "job", Level: slog.LevelWarn}:   {failed},
		{Request: "first", Process: "cache-1"}: nil,
	} {
		var got []string
		for _, e := range search(t, dir, q).Entries {
			got = append(got, fmt.Sprint(e.Process, " ", e.Level, " ", e.Text()))
		}
		if strings.Join(got, "\n") != strings.Join(want, "\n") {
			t.Errorf("%+v: got %q, want %q", q, got, want)
		}
	}
}

func TestStorageAndResultsAreLimited(t *testing.T) {
	const lines = 3 * MaxFile / 1000
	dir := t.TempDir()
	w := open(t, dir, "web-1")
	for i := range lines {
		fmt.Fprintf(w, "line %d: %1000s\n", i, "")
	}
	var files []string
	for end := time.Now().Add(30 * time.Second); len(files) != 2; time.Sleep(time.Millisecond) { // old files are removed in the background
		if files, _ = filepath.Glob(filepath.Join(dir, "*")); time.Now().After(end) {
			t.Fatalf("got the files %q, want two", files)
		}
	}
	for _, name := range files {
		if info, err := os.Stat(name); err != nil || info.Size() > MaxFile {
			t.Errorf("%s: %v, %v", name, info, err)
		}
	}

	r := search(t, dir, Query{})
	if len(r.Entries) != MaxEntries || !r.More || !strings.HasPrefix(r.Entries[MaxEntries-1].Message, fmt.Sprint("line ", lines-1)) {
		t.Errorf("got %d entries, more: %t", len(r.Entries), r.More)
	}
	for line, want := range map[int]int{0: 0, lines - 900: 1} {
		if got := search(t, dir, Query{Process: "web-1", Text: fmt.Sprintf("line %d:", line)}).Entries; len(got) != want {
			t.Errorf("found line %d %d times, want %d", line, len(got), want)
		}
	}

	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if r, err := Search(ended, dir, Query{}); err != nil || !r.TimedOut {
		t.Errorf("a search without time: %+v, %v", r, err)
	}
}

func TestALongLineIsSplitAndComplete(t *testing.T) {
	dir, text := t.TempDir(), strings.Repeat("0123456789", maxLine/4)
	w := open(t, dir, "web-1")
	for r, b := iotest.HalfReader(strings.NewReader(text)), make([]byte, 5000); ; {
		n, err := r.Read(b)
		w.Write(b[:n])
		if err != nil {
			break
		}
	}
	w.Close()

	var got string
	for _, e := range search(t, dir, Query{}).Entries {
		got += e.Message
	}
	if got != text {
		t.Errorf("got %d bytes, want %d", len(got), len(text))
	}
}

func FuzzParse(f *testing.F) {
	for _, line := range []string{`{"time":"x","msg":"a\u001b\u202e","k":[1]}`, `{"time":1,"cut`, `[1]`, "plain\r"} {
		f.Add([]byte(line))
	}
	f.Fuzz(func(t *testing.T, line []byte) {
		text := parse("p", line).Text()
		if strings.ContainsFunc(text, func(r rune) bool { return r != '\t' && !unicode.IsPrint(r) }) {
			t.Errorf("%q has a control character", text)
		}
	})
}
