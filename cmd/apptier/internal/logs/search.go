package logs

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
)

const (
	// MaxEntries is the number of lines that a search returns at most.
	MaxEntries = 200
	// Timeout limits a search.
	Timeout = 2 * time.Second
)

// Query selects lines. Empty strings match every line.
type Query struct {
	Request string
	Level   slog.Level // the lowest
	Process string     // a name such as "web-1", or a role such as "web"
	Text    string     // a part of the line as it is shown, in any case
}

// Result holds the newest lines that match a query.
type Result struct {
	Entries  []Entry // oldest first
	More     bool    // older lines match too
	TimedOut bool    // some lines were not searched
}

// logFile matches the name of a current or rotated log file, and captures the name of the process.
var logFile = regexp.MustCompile(`^(.+?)(-\d{4}-\d\d-\d\dT[-.\d]+)?\.log$`)

// Search reads the logs in a directory.
func Search(ctx context.Context, dir string, q Query) (r Result, err error) {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	files, err := os.ReadDir(dir)
	if err != nil {
		return r, err
	}

	q.Text = fold(q.Text)
	for _, f := range files {
		name := logFile.FindStringSubmatch(f.Name())
		if name == nil || q.Process != "" && !strings.HasPrefix(name[1]+"-", q.Process+"-") {
			continue
		}

		text, err := os.ReadFile(filepath.Join(dir, f.Name()))
		if err != nil && !errors.Is(err, os.ErrNotExist) { // a rotation may have removed it
			return r, err
		}
		r.Entries = append(r.Entries, q.newest(ctx, name[1], text)...)
		if r.TimedOut = ctx.Err() != nil; r.TimedOut {
			break
		}
	}

	slices.SortStableFunc(r.Entries, func(a, b Entry) int { return a.Time.Compare(b.Time) })
	r.More = len(r.Entries) > MaxEntries
	r.Entries = r.Entries[max(0, len(r.Entries)-MaxEntries):]
	return r, nil
}

// newest returns the last matching lines in their order. It returns one more than MaxEntries, to show that there are more.
func (q Query) newest(ctx context.Context, process string, text []byte) (found []Entry) {
	for _, line := range slices.Backward(bytes.Split(text, []byte("\n"))) {
		if len(found) > MaxEntries || ctx.Err() != nil {
			break
		}
		if len(line) == 0 || !bytes.Contains(line, []byte(q.Request)) { // this test is much cheaper than parsing
			continue
		}
		if e := parse(process, line); q.matches(e) {
			found = append(found, e)
		}
	}
	slices.Reverse(found)
	return found
}

// matches is called for lines that contain q.Request. A cache node has that ID only as part of a client's name.
func (q Query) matches(e Entry) bool {
	if e.Level < q.Level || q.Request != "" && e.Request != "" && e.Request != q.Request {
		return false
	}

	// The text may have been copied from a result, where it can span columns, or from the log file, where it is not escaped.
	has := func(text string) bool { return strings.Contains(fold(text), q.Text) }
	shown := strings.Join([]string{e.Clock(), e.Level.String(), e.Process, e.Request, e.Text()}, " ")
	return has(shown) || has(e.Message) || slices.ContainsFunc(e.Fields, func(f Field) bool { return has(f.Key + "=" + f.Value) })
}

// fold removes differences in case and white space.
func fold(text string) string { return strings.Join(strings.Fields(strings.ToLower(text)), " ") }
