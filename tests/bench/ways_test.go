package main

import (
	"testing"

	"github.com/cachedserver/cached/internal/loadgen"
)

func TestADriveCountsTheRepliesOfATransaction(t *testing.T) {
	for name, reply := range map[string]string{
		"exec":  "+OK\r\n+QUEUED\r\n*1\r\n+OK\r\n",
		"exec2": "+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n+OK\r\n+OK\r\n",
		"blpop": ":1\r\n*2\r\n$3\r\nkey\r\n$1\r\nv\r\n",
	} {
		for i := range reply { // in two parts, wherever they are cut
			w := loadgen.Counter{Expect: operations[name].replies, Arrays: true}
			if err := w.Take([]byte(reply[:i])); err != nil || i > 0 && w.Expect == 0 {
				t.Errorf("%s, %d bytes: %d left, %v", name, i, w.Expect, err)
			}
			if err := w.Take([]byte(reply[i:])); err != nil || w.Expect != 0 || w.Errors > 0 {
				t.Errorf("%s, cut at %d: %d left, %v", name, i, w.Expect, err)
			}
		}
	}
}
