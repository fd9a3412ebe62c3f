package client

import (
	"fmt"
	"maps"
	"slices"
)

// Entry is one of a stream's.
type Entry struct {
	ID     string
	Fields map[string]string
}

// Member is one of a sorted set's. As an argument of Do a list of them stands as ZADD wants it.
type Member struct {
	Name  string
	Score float64
}

// TextMap returns a map of strings, as HGETALL answers.
func (v Value) TextMap() (map[string]string, error) {
	if v.IsNull() {
		return map[string]string{}, nil
	}
	return as(v, "a map of strings", v.m.AsStrMap)
}

// Members returns the members of a sorted set with their scores, in order, as ZRANGE WITHSCORES answers.
func (v Value) Members() ([]Member, error) {
	if v.IsNull() {
		return nil, nil
	}
	list, err := as(v, "members with scores", v.m.AsZScores)
	out := make([]Member, len(list))
	for i, m := range list {
		out[i] = Member{m.Member, m.Score}
	}
	return out, err
}

// Entries returns a stream's entries, in order, as XRANGE answers.
func (v Value) Entries() ([]Entry, error) {
	if v.IsNull() {
		return nil, nil
	}
	list, err := as(v, "entries of a stream", v.m.AsXRange)
	out := make([]Entry, len(list))
	for i, e := range list {
		out[i] = Entry{e.ID, e.FieldValues}
	}
	return out, err
}

// entry returns one entry of a stream.
func (v Value) entry() (Entry, error) {
	e, err := as(v, "an entry of a stream", v.m.AsXRangeEntry)
	return Entry{e.ID, e.FieldValues}, err
}

// Streams returns the entries of several streams by their keys, as XREAD and XREADGROUP answer.
func (v Value) Streams() (map[string][]Entry, error) {
	if v.IsNull() {
		return map[string][]Entry{}, nil
	}
	streams, err := as(v, "entries of streams", v.m.AsXRead)
	out := make(map[string][]Entry, len(streams))
	for key, list := range streams {
		for _, e := range list {
			out[key] = append(out[key], Entry{e.ID, e.FieldValues})
		}
	}
	return out, err
}

// ints returns an array of n integers.
func (v Value) ints(n int) ([]int64, error) {
	list, err := as(v, "an array of integers", v.m.AsIntSlice)
	if err == nil && len(list) != n {
		err = fmt.Errorf("client: the server's reply has %d integers, expected %d", len(list), n)
	}
	return list, err
}

// appendWords appends an argument of Do in the form in which it is sent: lists and maps one by one.
func appendWords(dst []string, arg any) ([]string, error) {
	switch list := arg.(type) {
	case []string:
		return append(dst, list...), nil
	case [][]byte:
		for _, b := range list {
			dst = append(dst, string(b))
		}
		return dst, nil
	case map[string]string:
		for _, name := range slices.Sorted(maps.Keys(list)) {
			dst = append(dst, name, list[name])
		}
		return dst, nil
	case map[string]any:
		for _, name := range slices.Sorted(maps.Keys(list)) {
			w, err := word(list[name])
			if err != nil {
				return dst, fmt.Errorf("%s: %w", name, err)
			}
			dst = append(dst, name, w)
		}
		return dst, nil
	case []Member:
		for _, m := range list {
			score, _ := word(m.Score) // a number has a form
			dst = append(dst, score, m.Name)
		}
		return dst, nil
	}
	w, err := word(arg)
	return append(dst, w), err
}
