package session

import (
	"strings"
	"testing"
)

func TestOnlyARunOfOnePushOrAddIsABulkLoad(t *testing.T) {
	table, err := NewTable()
	if err != nil {
		t.Fatal(err)
	}
	for pipeline, want := range map[string]bool{
		"LPUSH LPUSH LPUSH": true, "SADD GET SADD": true, "ZADD ZADD": true, "XADD XADD": true,
		"SET SADD": false, "SET LPUSH LPUSH": false, "LPUSH SET LPUSH": false, "LPUSH RPUSH": false, "LMOVE LMOVE": false,
	} {
		var run writeRun
		names := strings.Fields(pipeline)
		for _, name := range names[:len(names)-1] {
			run.add(table.Find(name))
		}
		if got := run.continuedBy(table.Find(names[len(names)-1])); got != want {
			t.Errorf("%s: got %v, want %v", pipeline, got, want)
		}
	}
}
