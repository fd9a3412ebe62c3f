package command

import (
	"bytes"
	"strings"
	"testing"
)

func TestWritesFollowTheirEntryVersion(t *testing.T) {
	for _, tc := range []struct{ write, read, v2, v3 string }{
		{`JSON.MERGE d $.x.y 1`, "", "OK", "(nil)"},
		{`JSON.MERGE d $.l.y 1`, "", "OK", "(nil)"},
		{`JSON.MERGE d $.x[0] 1`, "", "OK", "(error) " + string(ErrArrayRange)},
		{`JSON.MERGE d $.l[0] null`, "JSON.GET d", `{l:[2]}`, `{l:[null,2]}`},
		{`JSON.MERGE d $.l null`, "JSON.GET d", `{}`, `{l:null}`},
		{`JSON.MERGE d $..* null`, "JSON.GET d", `{}`, `{l:null}`},
		{`JSON.MERGE d $ '{"l":null}'`, "JSON.GET d", `{}`, `{}`},
		{`JSON.MERGE d $.x '{"a":null}'`, "JSON.GET d .x", `{}`, `{a:null}`},
		{`JSON.MERGE new $ '{"a":null}'`, "JSON.GET new", `{}`, `{a:null}`},
		{`JSON.DEL d $.l`, "JSON.GET d", `{}`, "(nil)"},
		{`JSON.DEL d $.l[*]`, "JSON.GET d", `{l:[]}`, `{l:[]}`},
		{`JSON.FORGET large $[*]`, "JSON.GET large", `[]`, "(nil)"},
		{`JSON.NUMINCRBY d $.l[1] 9223372036854775805`, "", "[9223372036854775807]", "[9223372036854775807]"},
		{`JSON.NUMINCRBY d $.l[1] 9223372036854775806`, "JSON.GET d .l[1]", "9.223372036854776e18", "2"},
		{`JSON.NUMMULTBY d $.l[1] -9223372036854775808`, "", "[-1.8446744073709552e19]", "(error) ERR numeric overflow"},
		{`HEXPIRE h 300 FIELDS 1 a NX`, "", "(error) " + string(errOptionAfterFields), "1) (integer) 1"},
		{`HEXPIRE h 300 NX NX FIELDS 1 a`, "", "(error) " + string(errConditionRepeated), "1) (integer) 1"},
		{`HSETEX h FIELDS 1 b 1 EX 400`, "HTTL h FIELDS 1 b", "1) (integer) -2", "1) (integer) 400"},
		{`HGETEX h FIELDS 1 a EX 400`, "HTTL h FIELDS 1 a", "1) (integer) -1", "1) (integer) 400"},
		{`HGETEX h EX 0 FIELDS 1 a`, "", "(error) " + string(errZeroFieldExpiry), "1) 1"},
		{`HGETEX h EX 0 FIELDS 1 a`, "HLEN h", "(integer) 1", "(integer) 0"},
		{`HSETEX h PXAT 0 FIELDS 1 a 2`, "HLEN h", "(integer) 1", "(integer) 0"},
	} {
		for version, want := range map[uint8]string{2: tc.v2, 3: tc.v3} {
			r := newRig(t)
			r.call.DB.SetVersion(version)
			r.line(`JSON.SET d $ '{"l":[true,2]}'`)
			r.do("JSON.SET", "large", "$", "["+strings.Repeat("1234567,", 5000)+"0]")
			r.line("HSET h a 1")
			got := r.line(tc.write)
			if tc.read != "" {
				got = r.line(tc.read)
			}
			if got = strings.NewReplacer(`"`, "", `\`, "").Replace(got); got != want {
				t.Errorf("version %d: %s: got %s, want %s", version, tc.write, got, want)
			}
		}
	}
}

func TestFieldOptionsAreRecordedInTheOlderSyntax(t *testing.T) {
	for line, want := range map[string]string{
		"HEXPIRE h 300 FIELDS 2 a XX NX":                "HEXPIRE h 300 NX FIELDS 2 a XX",
		"HPEXPIRE h 300 LT FIELDS 1 a lt":               "HPEXPIRE h 300 LT FIELDS 1 a",
		"HSETEX h XX FIELDS 1 EX 1 EXAT 4102444800 FNX": "HSETEX h FNX PXAT 4102444800000 FIELDS 1 EX 1",
		"HSETEX h FIELDS 1 a 2 KEEPTTL":                 "HSETEX h KEEPTTL FIELDS 1 a 2",
		"HGETEX h PXAT 0 FIELDS 1 a":                    "HGETEX h PXAT 1 FIELDS 1 a",
	} {
		r := newRig(t)
		r.line("HSET h a 1")
		r.call.Kept = true
		r.line(line)
		if got := bytes.Join(r.call.Instead, []byte(" ")); string(got) != want || r.call.EntryVersion() != 2 {
			t.Errorf("%s is recorded as %q with version %d", line, got, r.call.EntryVersion())
		}
	}
}
