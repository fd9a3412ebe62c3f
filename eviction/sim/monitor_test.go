package sim

import (
	"context"
	"fmt"
	"math"
	"reflect"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"
)

// monitorOutput formats commands, which semicolons separate, ten seconds apart. A leading + means no delay.
func monitorOutput(commands string) string {
	text, now := "OK\n", 1700000000
	for command := range strings.SplitSeq(commands, "; ") {
		command, immediate := strings.CutPrefix(command, "+")
		if !immediate {
			now += 10
		}
		text += fmt.Sprintf("%d.000001 [0 [::1]:5000] \"%s\"\n", now, strings.ReplaceAll(command, " ", `" "`))
	}
	return text
}

func expectHits(t *testing.T, text, want string) {
	t.Helper()
	for _, policy := range []string{"lru", "ttl", Belady} {
		r, err := Replay(read(t, text), Setup{Policy: policy, Capacity: 10, Unit: true})
		if got := fmt.Sprintf("%d/%d", r.Hits, r.Requests); err != nil || got != want {
			t.Errorf("%s: %s hits (%v), want %s, for\n%s", policy, got, err, want, text)
		}
	}
}

func TestMonitorCommands(t *testing.T) {
	for commands, want := range map[string]string{
		"GET a; PING; get a":                         "1/2",
		"MSET a 1 b 2; MGET a b c":                   "2/3",
		"SET a v EX 15; GET a; GET a":                "1/2",
		"PSETEX a 15000 v; GET a; GET a":             "1/2",
		"SET a v EXAT 1700000025; GET a; GET a":      "1/2",
		"SET a v EX 15; SET a w KEEPTTL; GET a":      "0/1",
		"SET a v EX 15; PERSIST a; GET a":            "1/1",
		"SET a v EX 15; GETEX a EX 15; GET a":        "2/2",
		"SET a v EX 15; GET a; +SETEX a 15 v; GET a": "2/2",
		"INCR a; +EXPIRE a 15; INCR a; GET a":        "0/1",
		"SET a v; DEL b a; GET a":                    "0/1",
		"SET a v; FLUSHDB; GET a; GET a":             "1/2",
		"EXISTS a; EXPIRE a 99; EXISTS a":            "0/2",
	} {
		expectHits(t, monitorOutput(commands), want)
	}
	expectHits(t, strings.Replace(monitorOutput("GET a; GET a"), "[0", "[1", 1), "0/2")
}

func TestMonitorReadThroughCommands(t *testing.T) {
	const tagged = "LEASEFILL a * VALUE v TAGS 2 EX t; "
	for commands, want := range map[string]string{
		"LEASE a BRIEF; +LEASEFILL a 1-1 VALUE EX PX 15000; LEASE a; LEASE a": "1/3",
		"MLEASE 5000 a b; +LEASEFILL a 1-1 NEGATIVE EX 5; MLEASE 5000 a b":    "1/4",
		"LEASEFILL a * VALUE v EX 5 STALE 9000; LEASE a; LEASE a":             "1/2",
		"LEASEFILL a * VALUE v EX 12 JITTER 50; LEASE a":                      "0/1",
		"SETEX a 15 v; LEASE a; +LEASEFILL a 1-1 VALUE v EX 15; LEASE a":      "1/2",
		"MSET a 1 b 2 c 3; INVALIDATE a; LEASEHOLD 9 b; MLEASE 9 a b c":       "1/3",
		"MSETEX 2 a EX b 99 EX 15; MGET a b; MGET a b":                        "2/4",
		tagged + "INVALIDATETAG u; LEASE a; INVALIDATETAG t; LEASE a":         "1/2",
		tagged + "SET a v; INVALIDATETAG t; LEASE a":                          "1/1",
	} {
		expectHits(t, monitorOutput(commands), want)
	}
	expectHits(t, "key,op\na,leasefill\na,lease\nb,HGETALL\n", "1/2")
}

func TestMonitorSizesCollections(t *testing.T) {
	for commands, want := range map[string]string{ // the size of each request
		"HSET h a 1; HSET h b 2 a 111; HDEL h b x":                              "[6 14 8]",
		"HSET h a 1; DEL h; HSETEX h EX 9 FIELDS 1 b 22":                        "[6 6 7]",
		"HSET h a 1; EXPIRE h 5; HSET h b 22":                                   "[6 6 7]",
		"HGETALL h; +HSET h a 1; +HSET h b 2; HLEN h; +HSET h a 1; +HSET h b 2": "[12 12]",
		"HGET h a; +HSET h a 1; HGET h b; +HSET h b 2":                          "[6 6 12]",
		"SADD s a b; SADD s b c; SPOP s 2":                                      "[6 9 3]",
		"ZADD z NX 1 a 1 b; ZINCRBY z 2 a; ZREMRANGEBYRANK z 0 -2":              "[12 12 6]",
		"RPUSH l a a; RPUSH l a a; LTRIM l -3 -1; BLPOP l 5":                    "[6 12 9 6]",
		"RPUSH l a; RPUSH l b; LLEN l; +RPUSH l a; +RPUSH l b":                  "[3 6 6]",
		"XADD x MAXLEN ~ 1 * f v; XADD x MAXLEN ~ 1 * f v":                      "[23 23]",
		"SET a 12345; APPEND a 6":                                               "[5 8]",
	} {
		if got := fmt.Sprint(read(t, monitorOutput(commands)).Sizes); got != want {
			t.Errorf("%s: sizes %s, want %s", commands, got, want)
		}
	}
}

func TestMonitorRefillGivesTheReadItsSize(t *testing.T) {
	got := read(t, monitorOutput(`GET a; +SET a \x00\"\\x; SET b `+strings.Repeat("v", 2*maxLine)))
	if fmt.Sprint(got.Sizes, got.Writes) != "[4 2097152] [false true]" {
		t.Errorf("%+v", got)
	}
}

const smallRecording = RecordingMark + " sample-rate=0.1\n" + RecordingHeader + `
1.000,a,0,0,miss,0,1
1.001,a,90,60,set,0,1
1.002,absent,0,0,miss,0,1
1.003,absent,0,0,miss,0,1
1.004,b,90,0,set,0,2
1.005,,0,0,flush,-1,2
1.006,b,0,0,miss,0,2
1.007,a,90,60,hit,0,1
` + RecordingMark + " reads=100 dropped=0 missing-nodes=0\n"

func TestSavedFormsOfServerTracesAreEqual(t *testing.T) {
	log := monitorOutput("SET a v EX 15; GET a; GET b")
	for plain, forms := range map[string][]string{
		log:            {log[3:], "$ redis-cli monitor\n" + log, log + `1700000099.1 [0 lua] "GE`, log + "Error: Server closed the connection\n"},
		smallRecording: {strings.ReplaceAll(smallRecording, ",", ";"), strings.Replace(smallRecording, "\n", ",,,,,,\n", 1)},
	} {
		wide, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(plain)
		for _, text := range append(forms, wide, "\ufeff"+plain, strings.ReplaceAll(plain, "\n", "\r\n\r\n")) {
			got, want := read(t, text), read(t, plain)
			if got.Notes = want.Notes; !reflect.DeepEqual(got, want) {
				t.Errorf("%q: %+v, want %+v", text, got, want)
			}
		}
	}
}

func TestTraceErrorsNameTheCause(t *testing.T) {
	log := monitorOutput("GET a; GET b; GET c")
	for text, want := range map[string]string{
		"OK\n":                                     "recorded no commands",
		"NOAUTH Authentication required.\n\n":      "NOAUTH",
		log + log:                                  "sort the lines",
		strings.Replace(log, `b"`, "b", 1):         "line 4: the previous line is not a complete",
		`"1.5 [0 lua] \"GET\" \"a\""`:              "unedited output",
		"time,key,ttl\nnoon,a,1\n":                 `invalid timestamp "noon"`,
		"time,key,ttl\n1.7E+12,a,1\n":              "rounded by a spreadsheet",
		"time,key,ttl\n45322.5,a,1\n45322.6,a,1\n": "serial dates",
		smallRecording + smallRecording:            "several traces",
		smallRecording[:80]:                        "incomplete",
		RecordingHeader + "\n1,a,1,0,set,0,0":      "first line is missing",
	} {
		if _, err := Read(strings.NewReader(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}

func TestTimestampsExpireKeys(t *testing.T) {
	for _, column := range [][]any{
		{"time", "0", "59,5", "60"},
		{"Time (days)", "45322,5", "45322,50068", "45322,50071"},
		{"time (s)", "45322", "45381", "45383"},
		{"time", "45322", "45381", "46000"},
		{"Time (ms)", "0", "59000", "61000"},
		{"ts", "1700000000000000", "1700000059000000", "1700000061000000"},
		{"timestamp", "2024-01-31T12:00:00Z", "2024-01-31 12:00:59.5", "2124-01-31T12:00:00+01:00"},
	} {
		expectHits(t, fmt.Sprintf("%s;key;ttl\n%s;a;60\n%s;a;60\n%s;a;60\n", column...), "1/3")
	}
}

func TestRecordingIsScaledByItsSampleRate(t *testing.T) {
	expectHits(t, smallRecording, "1/5")
	sizes, _ := ParseSizes("1000b,2000b") // room for one sampled key, and for two
	tr := read(t, smallRecording)
	rows, err := Run(context.Background(), tr, Plan{Policies: []string{"lru"}, Sizes: sizes}, nil)
	if err != nil {
		t.Fatal(err)
	}
	measured, _, _ := tr.Measured()
	// The sample should have 10 of the 100 reads.
	if rows[0].Hit != 0.5 || math.Abs(rows[1].Hit-0.6) > 1e-9 || measured != rows[1].Hit || rows[1].Capacity != 2000 {
		t.Errorf("measured %v, simulated %+v", measured, rows)
	}
}

func FuzzReadAndReplay(f *testing.F) {
	f.Add(monitorOutput(`SET a \x00 PX 5; GETEX a EX 9; MSET a 1 b; EXPIRE a 1; HSET h f v; FLUSHALL; GETDEL a`))
	f.Add(monitorOutput(`LEASEFILL a; LEASEFILL a 1 TAGS 9 t; INVALIDATETAG t; MSETEX 9 a; MSETEX -1 a; HSETEX h; XADD x MAXLEN; LTRIM x; ZADD z NX; MLEASE`))
	f.Add(smallRecording)
	f.Add("time,key,size,ttl,op\n1,a,1,1,get\n3,a,1,1,set\n")
	f.Fuzz(func(t *testing.T, text string) {
		tr, err := Read(strings.NewReader(text))
		if err != nil {
			return
		}
		tr.Measured()
		for _, policy := range []string{"lru", Belady} {
			r, err := Replay(tr, Setup{Policy: policy, Capacity: 2, Unit: true})
			if err != nil || r.Requests != int64(tr.Reads(0)) || r.Hits > r.Requests || r.Entries > 2 {
				t.Errorf("%s: %+v, %v", policy, r, err)
			}
		}
	})
}
