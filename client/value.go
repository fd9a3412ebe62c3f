package client

import (
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/redis/rueidis"
)

// Value is a command's answer. The methods read it as the type the caller
// expects and tell when it is another; a null is ErrNotFound to all of them but
// Array and Map, to which it is empty.
type Value struct{ m rueidis.RedisMessage }

// IsNull reports a null answer, or no answer at all.
func (v Value) IsNull() bool { return v.m.IsNil() || v.m == (rueidis.RedisMessage{}) }

// Err returns the error that an element of an array may be.
func (v Value) Err() error {
	if err := v.m.Error(); err != nil && !v.IsNull() {
		return serverError(err.Error())
	}
	return nil
}

// Bytes returns a string's bytes, without the format marker of a verbatim string.
func (v Value) Bytes() ([]byte, error) {
	b, err := as(v, "bytes", v.m.AsBytes)
	return withoutMarker(&v.m, b), err
}

// Text returns a string, or an integer in digits. It removes the format marker ("txt:")
// from a verbatim string, such as the reply to INFO.
func (v Value) Text() (string, error) {
	if v.m.IsInt64() {
		n, err := v.m.ToInt64()
		return strconv.FormatInt(n, 10), err
	}
	s, err := as(v, "text", v.m.ToString)
	return withoutMarker(&v.m, s), err
}

// withoutMarker removes the format marker from s, the content of m, if m is a verbatim string.
// The transport has no test for that type. The other types that are not IsString are numbers,
// which contain no colon.
func withoutMarker[S string | []byte](m *rueidis.RedisMessage, s S) S {
	const marker = len("txt:")
	if !m.IsString() && len(s) >= marker && s[marker-1] == ':' {
		return s[marker:]
	}
	return s
}

// String formats the reply for people: a string or a number as it is, null as (nil), an array as
// ["a" 1] and a map as {"a": 1}. The format may change; programs should use Text and the other methods.
func (v Value) String() string {
	switch {
	case v.IsNull():
		return "(nil)"
	case v.Err() != nil:
		return "(error) " + v.Err().Error()
	case v.m.IsBool():
		b, _ := v.Bool()
		return strconv.FormatBool(b)
	case v.m.IsArray():
		elements, _ := v.Array()
		parts := make([]string, len(elements))
		for i, e := range elements {
			parts[i] = e.quoted()
		}
		return "[" + strings.Join(parts, " ") + "]"
	case v.m.IsMap():
		m, err := v.Map()
		if err != nil { // its keys are not strings
			return v.m.String()
		}
		var parts []string
		for _, name := range slices.Sorted(maps.Keys(m)) {
			parts = append(parts, strconv.Quote(name)+": "+m[name].quoted())
		}
		return "{" + strings.Join(parts, ", ") + "}"
	}
	s, _ := v.Text()
	return s
}

// quoted is String for an element of an array or a map.
func (v Value) quoted() string {
	if v.m.IsString() {
		return strconv.Quote(v.String())
	}
	return v.String()
}

// Int returns an integer, or a string that holds one.
func (v Value) Int() (int64, error) { return as(v, "an integer", v.m.AsInt64) }

// Float returns a double, or a string that holds one.
func (v Value) Float() (float64, error) { return as(v, "a number", v.m.AsFloat64) }

// Bool returns a boolean, or whether an integer is not 0, or a string is OK.
func (v Value) Bool() (bool, error) { return as(v, "a boolean", v.m.AsBool) }

// Array returns the elements of an array or a set.
func (v Value) Array() ([]Value, error) {
	if v.IsNull() {
		return nil, nil
	}
	elements, err := as(v, "an array", v.m.ToArray)
	if err != nil {
		return nil, err
	}
	out := make([]Value, len(elements))
	for i, e := range elements {
		out[i] = Value{e}
	}
	return out, nil
}

// Texts returns an array of strings.
func (v Value) Texts() ([]string, error) {
	if v.IsNull() {
		return nil, nil
	}
	return as(v, "an array of strings", v.m.AsStrSlice)
}

// Map returns a map, or an array of names and values by turns.
func (v Value) Map() (map[string]Value, error) {
	if v.IsNull() {
		return map[string]Value{}, nil
	}
	m, err := as(v, "a map", v.m.AsMap)
	if err != nil {
		return nil, err
	}
	out := make(map[string]Value, len(m))
	for name, e := range m {
		out[name] = Value{e}
	}
	return out, nil
}

func as[T any](v Value, what string, get func() (T, error)) (T, error) {
	var none T
	if v.IsNull() {
		return none, ErrNotFound
	}
	if err := v.Err(); err != nil {
		return none, err
	}
	got, err := get()
	if err != nil {
		var number *strconv.NumError
		if errors.As(err, &number) {
			return none, failuref(nil, nil, "cannot convert the server's reply to %s: parsing %q: %v", what, number.Num, number.Err)
		}
		return none, failuref(nil, nil, "cannot convert the server's %s reply to %s", v.typeName(), what)
	}
	return got, nil
}

// typeName names the reply's type for an error message.
func (v Value) typeName() string {
	switch {
	case v.m.IsInt64():
		return "integer"
	case v.m.IsFloat64():
		return "double"
	case v.m.IsBool():
		return "boolean"
	case v.m.IsArray():
		return "array"
	case v.m.IsMap():
		return "map"
	}
	return "string"
}
