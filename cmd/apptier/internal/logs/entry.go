package logs

import (
	"bytes"
	"encoding/json"
	"log/slog"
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

// parse reads a JSON line, and keeps the order of its fields. An invalid line, such as one that a full disk has
// truncated, becomes the message.
func parse(process string, line []byte) Entry {
	e := Entry{Process: process}
	d := json.NewDecoder(bytes.NewReader(line))
	if first, _ := d.Token(); first != json.Delim('{') || !json.Valid(line) {
		e.Message = string(line)
		return e
	}
	for d.More() { // the line is valid, so the decoder cannot fail
		var raw json.RawMessage
		key, _ := d.Token()
		_ = d.Decode(&raw)
		value := string(raw)
		_ = json.Unmarshal(raw, &value) // this changes only a string
		e.add(key.(string), value)
	}
	return e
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

// Clock returns the time of day in UTC.
func (e Entry) Clock() string { return e.Time.UTC().Format("15:04:05.000") }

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
