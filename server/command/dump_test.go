package command

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/rdb"
)

const footerLength = 10 // of a payload: version and checksum

// dumped is the payload of a string, made here.
func dumped(t testing.TB, text string) []byte {
	t.Helper()
	return newRig(t).dump(text)
}

func (r *rig) dump(text string) []byte {
	r.t.Helper()
	r.do("SET", "k", text)
	reply, _, err := protocol.DecodeReply(r.raw(toArgs("DUMP", "k")))
	if err != nil {
		r.t.Fatal(err)
	}
	return bytes.Clone(reply.Str)
}

// versioned gives a payload another version and the checksum for it.
func versioned(payload []byte, version uint16) []byte {
	return rdb.Seal(bytes.Clone(payload[:len(payload)-footerLength]), version)
}

var dumpTexts = []string{
	"", "a", "0", "-1", "127", "128", "-129", "32767", "-32769", "2147483647", "2147483648", "9223372036854775807", "007",
	strings.Repeat("x", 63), strings.Repeat("xyz", 30), strings.Repeat("abc", 6000), strings.Repeat("long", 20_000), "\x00\xff\r\n",
}

func TestDumpAndRestoreExchangeStringsWithRedis(t *testing.T) {
	real, ours := startRedis(t), newRig(t)
	for _, text := range append(dumpTexts, randomBytes(100), randomBytes(70_000)) {
		real.do(toArgs("SET", "k", text)...)
		theirs := real.do(toArgs("DUMP", "k")...).Str
		if got := ours.do("RESTORE", "k", "0", string(theirs), "REPLACE"); got != "OK" {
			t.Errorf("Redis's dump of %.20q: %s", text, got)
		}
		if got, _, _ := protocol.DecodeReply(ours.raw(toArgs("GET", "k"))); string(got.Str) != text {
			t.Errorf("%.20q came as %.20q", text, got.Str)
		}
		payload := dumped(t, text)
		if r := real.do([]byte("RESTORE"), []byte("k"), []byte("0"), payload, []byte("REPLACE")); string(r.Str) != "OK" {
			t.Errorf("our dump of %.20q: Redis says %s", text, r.Str)
		}
		if r := real.do(toArgs("GET", "k")...); string(r.Str) != text {
			t.Errorf("%.20q went as %.20q", text, r.Str)
		}
	}
}

func randomBytes(n int) string {
	g := rand.New(rand.NewPCG(1, 7))
	b := make([]byte, n)
	for i := range b {
		b[i] = byte(g.Uint32())
	}
	return string(b)
}

func TestRestoreChecksItsArguments(t *testing.T) {
	r := newRig(t)
	good := string(dumped(t, "hello"))
	r.do("SET", "taken", "x")
	for _, c := range []struct {
		want  string
		words []string
	}{
		{"OK", []string{"k", "0", good}},
		{"(error) BUSYKEY Target key name already exists.", []string{"taken", "0", good}},
		{"OK", []string{"taken", "10", good, "replace"}},
		{"(error) ERR Invalid TTL value, must be >= 0", []string{"n", "-1", good}},
		{"(error) ERR value is not an integer or out of range", []string{"n", "x", good}},
		{"(error) ERR syntax error", []string{"n", "0", good, "IDLETIME"}},
		{"(error) ERR Invalid IDLETIME value, must be >= 0", []string{"n", "0", good, "IDLETIME", "-1"}},
		{"(error) ERR Invalid FREQ value, must be >= 0 and <= 255", []string{"n", "0", good, "FREQ", "256"}},
		{"(error) ERR syntax error", []string{"n", "0", good, "FREQ", "1", "IDLETIME", "1"}},
		{"(error) ERR DUMP payload version or checksum are wrong", []string{"n", "0", good[:len(good)-1] + "x"}},
		{"(error) ERR DUMP payload version or checksum are wrong", []string{"n", "0", "short"}},
		{"(error) ERR DUMP payload version or checksum are wrong", []string{"n", "0", string(versioned([]byte(good), 99))}},
		{"(error) ERR Bad data format", []string{"n", "0", string(versioned(append([]byte{77}, good[1:]...), 11))}},
		{"OK", []string{"past", "1000", good, "ABSTTL"}},
	} {
		if got := strings.TrimSpace(r.do(append([]string{"RESTORE"}, c.words...)...)); got != c.want {
			t.Errorf("RESTORE %.60q: %s, want %s", c.words, got, c.want)
		}
	}
	script(t, r, `
		GET k -> "hello"
		TTL k -> (integer) -1
		PTTL taken -> (integer) 10
		EXISTS past -> (integer) 0
		EXISTS n -> (integer) 0
	`)
}

// FuzzRestore: no payload does harm, and what is taken comes out as it went in.
func FuzzRestore(f *testing.F) {
	for _, text := range dumpTexts {
		f.Add(dumped(f, text[:min(len(text), 200)]))
	}
	f.Add(versioned([]byte("\x00\xc3\x04\x0a\x00a\xe0\x00\x00"+"0123456789"), 9))
	r := newRig(f)
	for _, c := range collections {
		r.do(strings.Fields(c)...)
		if dump := r.dumpOf(strings.Fields(c)[1]); len(dump) < 4<<10 {
			f.Add(dump)
		}
	}
	versions := []uint16{1, 9, 10, 11, 12, 13, 14, 15, 17, 80, 81} // the last byte says which
	r.do("BF.RESERVE", "filter", "0.01", "10")
	r.do("BF.MADD", "filter", "a", "b", "c")
	f.Add(r.dumpOf("filter"))
	for _, text := range newerDumps {
		payload, err := hex.DecodeString(text)
		if err != nil {
			f.Fatal(err)
		}
		payload[len(payload)-1] = byte(slices.Index(versions, uint16(payload[len(payload)-footerLength])))
		f.Add(payload)
	}
	f.Fuzz(func(t *testing.T, payload []byte) {
		r.t = t
		if len(payload) >= footerLength {
			payload = versioned(payload, versions[int(payload[len(payload)-1])%len(versions)])
		}
		if r.do("RESTORE", "f", "0", string(payload), "REPLACE") != "OK" {
			return
		}
		dump := r.dumpOf("f")
		if got := r.do("RESTORE", "g", "0", string(dump), "REPLACE"); got != "OK" {
			t.Fatalf("what DUMP gave is refused: %s", got)
		}
		if again := r.dumpOf("g"); !bytes.Equal(dump, again) {
			t.Errorf("%q came back as %q", dump, again)
		}
	})
}

func (r *rig) dumpOf(key string) []byte {
	r.t.Helper()
	reply, _, err := protocol.DecodeReply(r.raw(toArgs("DUMP", key)))
	if err != nil {
		r.t.Fatal(err)
	}
	return bytes.Clone(reply.Str)
}

// collections make one key each: small and large of each kind, with elements that
// take each form of the format.
var collections = func() []string {
	long := strings.Repeat("abcdefghij", 30)
	many := func(verb, key string, n int, element func(i int) string) string {
		var b strings.Builder
		b.WriteString(verb + " " + key)
		for i := range n {
			b.WriteString(" " + element(i))
		}
		return b.String()
	}
	plain := func(i int) string { return fmt.Sprint("element:", i) }
	return []string{
		"RPUSH l a 1 -1 127 128 -4096 4095 40000 8388607 -8388609 2147483648 -9223372036854775808 x" + long,
		many("RPUSH", "ll", 3000, plain), "RPUSH lb " + strings.Repeat("y", 20_000),
		"SADD i 1 2 3", "SADD i32 1 70000", "SADD i64 1 5000000000", "SADD s a b 1", many("SADD", "ss", 2000, plain),
		many("SADD", "ii", 900, strconv.Itoa),
		"HSET h a 1 b " + long, "HSET hp a 1 b 2", many("HSET", "hh", 2000, func(i int) string { return fmt.Sprint("f", i, " ", i) }),
		"ZADD z 1 a 2.5 b -inf c +inf d 1024.125 e", many("ZADD", "zz", 2000, func(i int) string { return fmt.Sprint(float64(i)/8, " m", i) }),
	}
}()

// collectionOf lists what a collection holds, comparable.
func collectionOf(do func(words ...string) string, kind, key string) string {
	switch kind {
	case "RPUSH":
		return do("LRANGE", key, "0", "-1")
	case "SADD":
		return sorted(do("SMEMBERS", key))
	case "HSET":
		return sorted(do("HGETALL", key))
	}
	return do("ZRANGE", key, "0", "-1", "WITHSCORES")
}

func sorted(reply string) string {
	lines := strings.Split(reply, "\n")
	for i, l := range lines {
		_, lines[i], _ = strings.Cut(l, ") ")
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}

func TestDumpAndRestoreExchangeCollectionsWithRedis(t *testing.T) {
	real, ours := startRedis(t), newRig(t)
	theirs := func(words ...string) string { return protocol.Format(real.do(toArgs(words...)...)) }
	mine := func(words ...string) string {
		reply, _, err := protocol.DecodeReply(ours.raw(toArgs(words...)))
		if err != nil {
			t.Fatal(err)
		}
		return protocol.Format(reply)
	}
	for _, line := range collections {
		words := strings.Fields(line)
		verb, key := words[0], words[1]
		if ours.table.Find(verb) == nil {
			t.Logf("%s is not in this version", verb)
			continue
		}
		real.do(toArgs(words...)...)
		if got := ours.do("RESTORE", key, "0", string(real.do(toArgs("DUMP", key)...).Str), "REPLACE"); got != "OK" {
			t.Fatalf("Redis's dump of %.40s: %s", line, got)
		}
		want := collectionOf(theirs, verb, key)
		if got := collectionOf(mine, verb, key); got != want {
			t.Errorf("%.40s came as %.200s, want %.200s", line, got, want)
		}
		real.do(toArgs("DEL", key)...)
		if r := real.do([]byte("RESTORE"), []byte(key), []byte("0"), ours.dumpOf(key)); string(r.Str) != "OK" {
			t.Fatalf("our dump of %.40s: Redis says %s", line, r.Str)
		}
		if got := collectionOf(theirs, verb, key); got != want {
			t.Errorf("%.40s went as %.200s, want %.200s", line, got, want)
		}
		if g, w := mine("OBJECT", "ENCODING", key), theirs("OBJECT", "ENCODING", key); g != w {
			t.Logf("%.40s: encoding %s here, %s there", line, g, w)
		}
	}
}

// TestCompressedStringsUnpack takes Redis's compressor as the other side.
func TestCompressedStringsUnpack(t *testing.T) {
	real, ours := startRedis(t), newRig(t)
	seed := suite.Seed(t)
	g := rand.New(rand.NewPCG(seed, 8))
	for i := range 300 {
		var b strings.Builder
		for b.Len() < 30+g.IntN(3000) {
			if g.IntN(3) == 0 {
				b.WriteString(strings.Repeat(string(rune('a'+g.IntN(3))), g.IntN(400)))
			} else {
				b.WriteString(strconv.Itoa(g.IntN(1000)))
			}
		}
		key := "k" + strconv.Itoa(i)
		real.do(toArgs("SET", key, b.String())...)
		ours.do("RESTORE", key, "0", string(real.do(toArgs("DUMP", key)...).Str))
		got, _, _ := protocol.DecodeReply(ours.raw(toArgs("GET", key)))
		if string(got.Str) != b.String() {
			t.Fatalf("%.50q came as %.50q", b.String(), got.Str)
		}
	}
}

// TestAStreamOfRedis72KeepsWhenItsConsumersWereActive: a payload of type 21 has one more
// time for each consumer than one of type 19, which is what DUMP writes.
func TestAStreamOfRedis72KeepsWhenItsConsumersWereActive(t *testing.T) {
	r := newRig(t)
	r.do("XGROUP", "CREATE", "s", "g", "$", "MKSTREAM")
	r.do("XGROUP", "CREATECONSUMER", "s", "g", "c")
	body := r.dumpOf("s")
	body = slices.Clone(body[:len(body)-footerLength])
	if body[0] != 19 || body[len(body)-1] != 0 {
		t.Fatalf("the payload begins with %d and ends with %d pending entries", body[0], body[len(body)-1])
	}
	times := len(body) - 9 // when it was seen, and the number of what it owns
	for _, c := range []struct {
		kind           byte
		seen, inactive int64 // ms ago
	}{
		{19, 5000, 5000}, // nothing better is known
		{21, 5000, 70_000},
	} {
		b := binary.LittleEndian.AppendUint64(append([]byte{c.kind}, body[1:times]...), uint64(r.call.Now-c.seen))
		if c.kind == 21 {
			b = binary.LittleEndian.AppendUint64(b, uint64(r.call.Now-c.inactive))
		}
		if got := r.do("RESTORE", "t", "0", string(rdb.Seal(append(b, 0), 11)), "REPLACE"); got != "OK" {
			t.Fatalf("type %d: %s", c.kind, got)
		}
		want := fmt.Sprintf(`"idle" 6) (integer) %d 7) "inactive" 8) (integer) %d`, c.seen, c.inactive)
		if got := strings.Join(strings.Fields(r.do("XINFO", "CONSUMERS", "t", "g")), " "); !strings.Contains(got, want) {
			t.Errorf("type %d: %s, want %s", c.kind, got, want)
		}
	}
}

// What newer servers dumped, in hexadecimal: a stream of Redis 8.8 with entries that a consumer
// gave back, a hash of Valkey 9.1 with a field that expires, a string of Redis 8.8.
var newerDumps = map[string]string{
	"stream": "1b011000000000000000010000000000000001c32a3311330000001400030100010101816602000102200a05000181760204200a0001e0010a401740150101ff0303010101000003010567726f757003010303000000000000000100000000000000010000000000000000010000000000000002000000000000000100000000000000000100000000000000030000000000000001106ba2a0a2010000010106726561646572106ba2a0a2010000106ba2a0a20100000100000000000000030000000000000001020000000000000001000000000000000100000000000000020000000000000001406440640000000e00cf4648acc9ad587a",
	"fields": "16020161c00100d8c32cbb0300000162c002ffffffffffffffff50005f5f2bc0a7e3b8d3",
	"string": "0005706c61696e0e0008a5b929c4588192",
}

// Earlier releases of cached, and Redis 7.2, do not read them: others are told a payload that they do.
func TestNewerDumpsAreKeptInAnOlderForm(t *testing.T) {
	here, there := newRig(t), newRig(t)
	for name, text := range newerDumps {
		payload, err := hex.DecodeString(text)
		if err != nil {
			t.Fatal(err)
		}
		args := toArgs("RESTORE", name, "0", string(payload))
		cmd, err := here.table.Resolve(args)
		if err != nil {
			t.Fatal(err)
		}
		here.call.Kept, here.call.Instead = true, nil
		if reply := string(here.raw(args)); reply != "+OK\r\n" {
			t.Fatalf("%s: %s", name, reply)
		}
		kept := here.call.Instead
		if !cmd.Chosen(args) || kept == nil || cmd.Chosen(kept) != (name == "fields") {
			t.Fatalf("%s is kept as %q", name, kept)
		}
		if _, foreign := Plain(cmd, kept, 0); foreign != (name == "fields") {
			t.Errorf("%s: a replica that is Redis 7.2 is told %q: %v", name, kept, !foreign)
		}
		there.raw(kept)
		if a, b := here.do("DUMP", name), there.do("DUMP", name); a != b {
			t.Errorf("%s: %q, kept as %q", name, a, b)
		}
	}
	if got := here.do("XAUTOCLAIM", "stream", "group", "other", "1000", "0", "JUSTID"); strings.Count(got, "-1\"") < 2 {
		t.Errorf("entries that were given back cannot be claimed: %s", got)
	}
}
