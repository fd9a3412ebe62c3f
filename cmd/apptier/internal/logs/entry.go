package logs

import (
	"bytes"
	"encoding/json"
	"log/slog"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// Entry is one line of a log. Its strings are arbitrary text, which may come from a visitor.
type Entry struct {
	Time    time.Time
	Level   slog.Level
	Process string
	Request string // "" if the line names no request
	Message string
	Fields  []Field // all others, in their order
}

// Field is a key and its unquoted value.
type Field struct{ Key, Value string }

// Cache nodes log JSON, and Darkroom's own processes log logfmt. PostgreSQL, gdnsd and Go's runtime log plain text.
func isJSON(line []byte) bool   { return bytes.HasPrefix(line, []byte(`{"time":`)) }
func isLogfmt(line []byte) bool { return bytes.HasPrefix(line, []byte("time=")) }

// parse reads a line of any format. It keeps what it cannot parse as text.
func parse(process string, line []byte) Entry {
	e := Entry{Process: process}
	switch {
	case isJSON(line):
		e.parseJSON(line)
	case isLogfmt(line):
		e.parseLogfmt(string(line))
	default:
		e.parsePlain(string(line))
	}
	return e
}

func (e *Entry) parseJSON(line []byte) {
	d := json.NewDecoder(bytes.NewReader(line))
	_, _ = d.Token() // the opening brace
	for d.More() {
		rest := line[d.InputOffset():]
		var raw json.RawMessage
		token, err := d.Token()
		key, isKey := token.(string)
		if err != nil || !isKey || d.Decode(&raw) != nil {
			e.add("unparsed", string(rest))
			return
		}

		value := string(raw)
		if raw[0] == '"' {
			_ = json.Unmarshal(raw, &value) // Decode has validated it
		}
		e.add(key, value)
	}
}

func (e *Entry) parseLogfmt(line string) {
	for line != "" {
		key, rest, found := strings.Cut(line, "=")
		if !found {
			e.add("unparsed", line)
			return
		}

		value, after, _ := strings.Cut(rest, " ")
		if quoted, err := strconv.QuotedPrefix(rest); err == nil && rest[0] == '"' {
			value, _ = strconv.Unquote(quoted) // QuotedPrefix has validated it
			after = strings.TrimPrefix(rest[len(quoted):], " ")
		}
		e.add(key, value)
		line = after
	}
}

var (
	plainError   = regexp.MustCompile(`^(panic|fatal error|fatal|error|apptier|cached):|\] (ERROR|FATAL|PANIC):`)
	plainWarning = regexp.MustCompile(`^warning:|\] WARNING:`)
)

func (e *Entry) parsePlain(line string) {
	e.Message = line
	stamp, rest, _ := strings.Cut(line, " ")
	if t, err := time.Parse(time.RFC3339Nano, stamp); err == nil {
		e.Time, e.Message = t, rest
	}

	switch {
	case plainError.MatchString(e.Message):
		e.Level = slog.LevelError
	case plainWarning.MatchString(e.Message):
		e.Level = slog.LevelWarn
	}
}

func (e *Entry) add(key, value string) {
	// slog writes its own keys before the message, so later ones of the same name are ordinary fields.
	switch header := e.Message == ""; {
	case header && key == slog.TimeKey:
		e.Time, _ = time.Parse(time.RFC3339Nano, value)
	case header && key == slog.LevelKey:
		_ = e.Level.UnmarshalText([]byte(value)) // an unknown level counts as INFO
	case header && key == slog.MessageKey:
		e.Message = value
	case key == "request":
		e.Request = value
	case key != "name" || value != e.Process:
		e.Fields = append(e.Fields, Field{key, value})
	}
}

// Text returns the message and the fields as one line. Control characters are escaped, so that the text can neither
// start another line nor reorder this one.
func (e Entry) Text() string {
	var b strings.Builder
	b.WriteString(printable(e.Message))
	for _, f := range e.Fields {
		value := f.Value
		if strings.ContainsAny(value, ` "=`) {
			value = strconv.Quote(value)
		}
		b.WriteString(" " + printable(f.Key) + "=" + printable(value))
	}
	return b.String()
}

func printable(text string) string {
	var b strings.Builder
	for _, r := range text {
		if strconv.IsPrint(r) || r == '\t' {
			b.WriteRune(r)
		} else {
			b.WriteString(strings.Trim(strconv.QuoteRune(r), "'"))
		}
	}
	return b.String()
}
