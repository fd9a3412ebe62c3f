package command

import (
	"bytes"
	"strings"
	"testing"
)

// TestRecentWritesAreKeptInOldWords: earlier releases, and any Redis since 7.0, follow what a node
// keeps of them, and have the same then.
func TestRecentWritesAreKeptInOldWords(t *testing.T) {
	for line, want := range map[string]string{
		"SET k v IFEQ a":                         "SET k v",
		"SET k v IFDNE 9555e8555c62dcfd EX 1":    "SET k v PXAT 1700000001000",
		"SET e v IFNE a KEEPTTL":                 "SET e v PXAT 1800000000000",
		"SET k v IFEQ b":                         "",
		"DELEX k":                                "DEL k",
		"DELEX k IFEQ a":                         "DEL k",
		"DELEX k IFEQ b":                         "",
		"DELIFEQ k a":                            "DEL k",
		"MSETEX 2 k 1 new 2":                     "SET k 1; SET new 2",
		"MSETEX 2 e 1 new 2 KEEPTTL":             "SET e 1 PXAT 1800000000000; SET new 2",
		"MSETEX 2 e 1 new 2 NX":                  "",
		"INCREX e":                               "SET e 6 PXAT 1800000000000",
		"INCREX e PERSIST BYINT 2":               "SET e 7",
		"INCREX e UBOUND 5":                      "",
		"INCREX e BYFLOAT 0.5 UBOUND 5 SATURATE": "SET e 5 PXAT 1800000000000",
		"INCREX e PXAT 1":                        "DEL e",
		"HSETEX NX FNX XX FIELDS 1 NX 1":         "",
		"HSETEX NX NX FNX FIELDS 1 NX 1":         "HSETEX NX FNX FIELDS 1 NX 1",
	} {
		here, there := newRig(t), newRig(t)
		for _, r := range []*rig{here, there} {
			r.call.Now = 1700000000000
			r.line("SET k a")
			r.line("SET e 5 PXAT 1800000000000")
		}
		args := toArgs(strings.Fields(line)...)
		c := &here.call
		c.Kept, c.Instead, c.Behind = true, nil, nil
		if reply := here.raw(args); bytes.HasPrefix(reply, []byte("-")) {
			t.Fatalf("%s: %s", line, reply)
		}
		var kept []string
		if c.Changes > 0 {
			for _, args := range append([][][]byte{c.Instead}, c.Behind...) {
				kept = append(kept, string(bytes.Join(args, []byte(" "))))
				there.raw(args)
			}
		}
		if got := strings.Join(kept, "; "); got != want {
			t.Errorf("%s is kept as %q, want %q", line, got, want)
		}
		for _, look := range []string{"MGET k e new", "PEXPIRETIME k", "PEXPIRETIME e", "PEXPIRETIME new"} {
			if a, b := here.line(look), there.line(look); a != b {
				t.Errorf("%s, then %s: %s here, %s where it is followed", line, look, a, b)
			}
		}
	}
}

// TestCombinationsAreKeptAsValues: what only newer servers combine others get as the value that came of it.
func TestCombinationsAreKeptAsValues(t *testing.T) {
	for _, line := range []string{
		"BITOP ONE to k e",
		"BITOP DIFF k k e",
		"BITOP DIFF to none none",
		"ZUNIONSTORE to 2 z s AGGREGATE COUNT",
		"ZINTERSTORE z 2 z s AGGREGATE COUNT WEIGHTS 2 3",
		"GEOSEARCHSTORE to geo BYPOLYGON 3 0 0 4 0 0 4",
		"GEOSEARCHSTORE to geo BYPOLYGON 3 0 0 4 0 0 4 STOREDIST",
		"GEOSEARCHSTORE to geo FROMLONLAT 0 0 BYRADIUS 500 km STOREDIST",
		"GEORADIUS geo 0 0 500 km COUNT 1 STORE to",
		"ZRANGESTORE z z [b + BYLEX",
		"SORT s BY weight:* ALPHA STORE to",
		"SORT s BY blank:* STORE to",
	} {
		here, there := newRig(t), newRig(t)
		for _, r := range []*rig{here, there} {
			for _, line := range []string{"SET k abc PX 1000", "SET e 5", "SET to old", "ZADD z 5 a 6 b", "SADD s a c", "GEOADD geo 1 1 in 9 9 out"} {
				r.line(line)
			}
			r.raw([][]byte{[]byte("SET"), []byte("blank:a"), {}})
		}
		c := &here.call
		c.Kept, c.Instead, c.Behind = true, nil, nil
		here.line(line)
		if name := string(c.Instead[0]); name != "RESTORE" && name != "DEL" || len(c.Behind) > 0 {
			t.Errorf("%s is kept as %q and %d more", line, name, len(c.Behind))
		}
		there.raw(c.Instead)
		for _, look := range []string{"DUMP to", "DUMP k", "DUMP z", "PTTL k"} {
			if a, b := here.line(look), there.line(look); a != b {
				t.Errorf("%s, then %s: %s here, %s where it is followed", line, look, a, b)
			}
		}
	}
}

func TestLexRangeOfUnequalScoresIsReplicatedByRank(t *testing.T) {
	for members, want := range map[string]string{"1 a 2 b 3 c": "ZREMRANGEBYRANK z 1 2", "0 a 0 b 0 c": ""} {
		r := newRig(t)
		r.line("ZADD z " + members)
		r.call.Kept, r.call.Instead = true, nil
		r.line("ZREMRANGEBYLEX z [b +")
		if got := string(bytes.Join(r.call.Instead, []byte(" "))); got != want {
			t.Errorf("%s: rewritten as %q, want %q", members, got, want)
		}
	}
}
