package info

import (
	"fmt"
	"reflect"
	"strconv"
	"time"

	"github.com/cachedserver/cached/server/stats"
)

// fields builds the text of INFO.
type fields struct {
	buf    []byte
	record bool // also collect the lines in list
	list   []stats.Field
}

// begin starts a line and returns the offset of its value, which the caller appends before calling end.
func (f *fields) begin(name string) int {
	f.buf = append(f.buf, name...)
	f.buf = append(f.buf, ':')
	return len(f.buf)
}

func (f *fields) end(name string, from int) {
	if f.record {
		f.recordLine(from-1-len(name), from)
	}
	f.buf = append(f.buf, lineEnd...)
}

func (f *fields) recordLine(start, value int) {
	f.list = append(f.list, stats.Field{Name: string(f.buf[start : value-1]), Value: string(f.buf[value:])})
}

const lineEnd = "\x0d\x0a"

func (f *fields) text(name, value string) {
	from := f.begin(name)
	f.buf = append(f.buf, value...)
	f.end(name, from)
}

func (f *fields) format(name, format string, args ...any) {
	from := f.begin(name)
	f.buf = fmt.Appendf(f.buf, format, args...)
	f.end(name, from)
}

// ints writes pairs of a name and an integer. It avoids fmt, which would allocate each integer.
func (f *fields) ints(pairs ...any) {
	for i := 0; i < len(pairs); i += 2 {
		name := pairs[i].(string)
		from := f.begin(name)
		if n := reflect.ValueOf(pairs[i+1]); n.CanUint() {
			f.buf = strconv.AppendUint(f.buf, n.Uint(), 10)
		} else {
			f.buf = strconv.AppendInt(f.buf, n.Int(), 10)
		}
		f.end(name, from)
	}
}

// zeros writes fields that exist only for compatibility and are always 0.
func (f *fields) zeros(names ...string) {
	for _, n := range names {
		f.text(n, "0")
	}
}

// bytes writes a size, and its readable form as name_human.
func (f *fields) bytes(name string, n int64) {
	f.ints(name, n)
	f.text(name+"_human", human(n))
}

// ratio writes a / b with two decimals.
func (f *fields) ratio(name string, a, b int64) {
	f.float(name, 2, float64(a)/float64(max(b, 1)))
}

func (f *fields) float(name string, decimals int, x float64) {
	from := f.begin(name)
	f.buf = strconv.AppendFloat(f.buf, x, 'f', decimals, 64)
	f.end(name, from)
}

// human formats a size as Redis does, for example "1.50M".
func human(n int64) string {
	units := []string{"K", "M", "G", "T", "P"}
	if n < 1024 {
		return strconv.FormatInt(n, 10) + "B"
	}
	v, i := float64(n)/1024, 0
	for v >= 1024 && i < len(units)-1 {
		v, i = v/1024, i+1
	}
	return string(append(strconv.AppendFloat(make([]byte, 0, 16), v, 'f', 2, 64), units[i]...))
}

func percent(part, whole int64) float64 { return 100 * float64(part) / float64(max(whole, 1)) }

func seconds(d time.Duration) int64 { return int64(d / time.Second) }

func status(failed bool) string { return choose(failed, "err", "ok") }

func flag(set bool) int { return choose(set, 1, 0) }

func choose[T any](condition bool, yes, no T) T {
	if condition {
		return yes
	}
	return no
}
