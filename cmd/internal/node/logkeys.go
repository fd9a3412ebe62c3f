package node

import (
	"context"
	"log/slog"
	"slices"
	"strconv"
)

// uniqueKeys is a slog.Handler that renames repeated keys to key_2, key_3 and so on. Log
// collectors reject a JSON object with duplicate keys or drop one of the values, and libraries
// choose their own keys: Raft, for example, logs a duration as "time".
type uniqueKeys struct {
	slog.Handler
	used keyList // keys that every line already has in the current group
}

func withUniqueKeys(h slog.Handler) slog.Handler {
	return uniqueKeys{h, keyList{slog.TimeKey, slog.LevelKey, slog.MessageKey}}
}

// Handle implements slog.Handler.
func (h uniqueKeys) Handle(ctx context.Context, r slog.Record) error {
	used := slices.Clone(h.used)
	renamed := slog.NewRecord(r.Time, r.Level, r.Message, r.PC)
	for a := range r.Attrs {
		a.Key = used.add(a.Key)
		renamed.AddAttrs(a)
	}
	return h.Handler.Handle(ctx, renamed)
}

// WithAttrs implements slog.Handler.
func (h uniqueKeys) WithAttrs(attrs []slog.Attr) slog.Handler {
	used := slices.Clone(h.used)
	for i := range attrs {
		attrs[i].Key = used.add(attrs[i].Key)
	}
	return uniqueKeys{h.Handler.WithAttrs(attrs), used}
}

// WithGroup implements slog.Handler.
func (h uniqueKeys) WithGroup(name string) slog.Handler {
	used := slices.Clone(h.used)
	return uniqueKeys{Handler: h.Handler.WithGroup(used.add(name))}
}

type keyList []string

// add appends key, with a suffix if the list already contains it, and returns the appended key.
func (l *keyList) add(key string) string {
	unique := key
	for n := 2; key != "" && slices.Contains(*l, unique); n++ {
		unique = key + "_" + strconv.Itoa(n)
	}
	*l = append(*l, unique)
	return unique
}
