package command

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
)

func BenchmarkLookup(b *testing.B) {
	// As many names as the whole table will have.
	rows := Data()
	for i := len(rows); i < 240; i++ {
		rows = append(rows, Command{Name: fmt.Sprintf("FILLER%d", i), Summary: "Fills."})
	}
	table, err := NewTable(rows)
	if err != nil {
		b.Fatal(err)
	}
	for _, name := range []string{"GET", "set", "incrbyfloat", "pexpiretime", "nosuch"} {
		b.Run(name, func(b *testing.B) {
			key := []byte(name)
			for b.Loop() {
				table.Lookup(key)
			}
		})
	}
}

func BenchmarkCalls(b *testing.B) {
	for _, words := range [][]string{
		{"GET", "key:1"}, {"GET", "nokey"}, {"SET", "key:1", "value of some length"},
		{"SET", "key:1", "value", "EX", "100"}, {"INCR", "counter"}, {"TTL", "key:1"},
		{"MGET", "key:1", "key:2", "key:3"}, {"EXISTS", "key:1"},
		{"SET", "key:1", "value", "IFEQ", "value"}, {"DELEX", "key:1", "IFEQ", "other"}, {"DIGEST", "key:1"},
		{"MSETEX", "1", "key:1", "value"}, {"INCREX", "counter", "UBOUND", "100", "EX", "60", "ENX"},
	} {
		b.Run(fmt.Sprint(words), func(b *testing.B) {
			r := newRig(b)
			args := toArgs(words...)
			r.run(toArgs("SET", "key:1", "value"))
			for b.Loop() {
				r.run(args)
				r.out.Truncate(0)
			}
			b.ReportAllocs()
		})
	}
}

// benchJSON is a document of about n bytes, as applications have them.
func benchJSON(n int) string {
	var b strings.Builder
	b.WriteString(`{"users":[`)
	for i := 0; b.Len() < n-40; i++ {
		if i > 0 {
			b.WriteByte(',')
		}
		fmt.Fprintf(&b, `{"id":%d,"name":"user %d","mail":"user%d@example.com","tags":["a","b"],"score":%d.25}`, i, i, i, i%100)
	}
	b.WriteString(`],"count":1}`)
	return b.String()
}

func BenchmarkJSON(b *testing.B) {
	small, large := benchJSON(1000), benchJSON(100_000)
	for _, words := range [][]string{
		{"SET", "s", small}, {"GET", "s"}, {"JSON.SET", "j", "$", small}, {"JSON.GET", "j"}, {"JSON.GET", "j", "$"}, {"JSON.GET", "j", "$.count"},
		{"JSON.SET", "l", "$", large}, {"JSON.GET", "l"}, {"JSON.NUMINCRBY", "l", "$.users[500].id", "1"}, {"JSON.NUMINCRBY", "l", "$.count", "1"},
	} {
		b.Run(fmt.Sprintf("%.50s", words), func(b *testing.B) {
			r := newRig(b)
			r.run(toArgs("SET", "s", small))
			r.run(toArgs("JSON.SET", "j", "$", small))
			r.run(toArgs("JSON.SET", "l", "$", large))
			args := toArgs(words...)
			for b.Loop() {
				r.run(args)
				r.out.Truncate(0)
			}
			b.ReportAllocs()
		})
	}
}

// BenchmarkZIncrBy adds to the scores of random members.
func BenchmarkZIncrBy(b *testing.B) {
	const n = 1000
	for _, increment := range []string{"7", "0.37", "900"} {
		b.Run(increment, func(b *testing.B) {
			r := newRig(b)
			members := make([][]byte, n)
			for i := range members {
				members[i] = fmt.Appendf(nil, "m%d", i)
				r.do("ZADD", "z", fmt.Sprint(i), string(members[i]))
			}
			rng, args := rand.New(rand.NewPCG(1, 2)), toArgs("ZINCRBY", "z", increment, "")
			for b.Loop() {
				args[3] = members[rng.IntN(n)]
				r.run(args)
				r.out.Truncate(0)
			}
		})
	}
}

// BenchmarkXAck acknowledges 10,000 pending entries in order.
func BenchmarkXAck(b *testing.B) {
	r := newRig(b)
	ids := make([][]byte, 10_000)
	for i := range ids {
		ids[i] = fmt.Appendf(nil, "%d-0", i+1)
		r.do("XADD", "full", string(ids[i]), "f", "v")
	}
	r.do("XGROUP", "CREATE", "full", "g", "0")
	r.do("XREADGROUP", "GROUP", "g", "c", "STREAMS", "full", ">")
	args := toArgs("XACK", "s", "g", "")
	for i := 0; b.Loop(); i = (i + 1) % len(ids) {
		if i == 0 {
			b.StopTimer()
			r.do("COPY", "full", "s", "REPLACE")
			b.StartTimer()
		}
		args[3] = ids[i]
		r.run(args)
		r.out.Truncate(0)
	}
}
