package replicate

import (
	"bytes"
	"errors"
	"strings"
	"testing"
)

// What Redis 8.8 and Valkey 9.1 send, as they do.
func TestNewerCommandsAreTranslated(t *testing.T) {
	for sent, want := range map[string]string{
		"SET a 6 PXAT 1797990686803":                    "SET a 6 PXAT 1797990686803",
		"SET a 7 IFEQ 6":                                "SET a 7",
		"SET a 7 IFDEQ 9999999999999999 GET PXAT 17979": "SET a 7 PXAT 17979",
		"DELEX a":                                        "DEL a",
		"MSETEX 2 x 1 y 2 PXAT 1797990687208":            "SET x 1 PXAT 1797990687208; SET y 2 PXAT 1797990687208",
		"MSETEX 2 x 1 y 2 XX KEEPTTL":                    "SET x 1 KEEPTTL; SET y 2 KEEPTTL",
		"XADD s 1-1 f v":                                 "XADD s 1-1 f v",
		"XADD s IDMP prod iid1 1797990588548-0 f v":      "XADD s 1797990588548-0 f v",
		"XADD s IDMP prod iid1 * f v":                    "",
		"XADD s IDMPAUTO prod 1797990588630-0 f v":       "XADD s 1797990588630-0 f v",
		"XADD s KEEPREF MAXLEN = 4 LIMIT 10 17-0 IDMP v": "XADD s KEEPREF MAXLEN = 4 17-0 IDMP v",
		"XADD s MAXLEN = 4 17-0 LIMIT 3":                 "XADD s MAXLEN = 4 17-0 LIMIT 3",
		"XADD s NOMKSTREAM MINID ~ 4 LIMIT 9 17-0 f v":   "XADD s NOMKSTREAM MINID ~ 4 LIMIT 9 17-0 f v",
		"XADD s IDMP p i DELREF MAXLEN 4 1797-0 f v":     "XADD s DELREF MAXLEN 4 1797-0 f v",
		"XTRIM s MAXLEN = 2 LIMIT 2":                     "XTRIM s MAXLEN = 2",
		"XTRIM s MAXLEN = 1 DELREF LIMIT 3":              "XTRIM s MAXLEN = 1 DELREF",
		"XTRIM s MAXLEN":                                 "stops",
		"XDELEX s DELREF IDS 1 5-1":                      "XDELEX s DELREF IDS 1 5-1",
		"XCFGSET s IDMP-DURATION 200":                    "",
		"XIDMPRECORD s producer id 1-1":                  "",
		"set a 1 ifeq 2":                                 "SET a 1",
		"MSETEX":                                         "stops",
		"MSETEX 9223372036854775807 a":                   "stops",
		"LPUSH l a":                                      "LPUSH l a",
		"SET a b":                                        "SET a b",
	} {
		args := bytes.Split([]byte(sent), []byte(" "))
		out, changed, err := Translate(args)
		if !changed {
			out = [][][]byte{args}
		}
		var lines []string
		for _, line := range out {
			lines = append(lines, string(bytes.Join(line, []byte(" "))))
		}
		got := strings.Join(lines, "; ")
		if errors.Is(err, ErrUnread) {
			got = "stops"
		}
		if got != want {
			t.Errorf("%s: %q, want %q", sent, got, want)
		}
	}
}
