package overview

import (
	"strings"
	"testing"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/server/activity"
)

func TestRecordsProblemNamesRecordsThatDisplaceValues(t *testing.T) {
	type rows = []activity.PrefixStats
	tags, pages := activity.PrefixStats{DB: 1, Prefix: "tag:", RecordBytes: 700}, activity.PrefixStats{DB: 1, Prefix: "page:", ValueBytes: 300}
	for name, c := range map[string]struct {
		report *activity.Keys
		want   string
	}{
		"mostly records":       {&activity.Keys{Prefixes: rows{pages, tags}}, `70 % of the cache, which leaves little room for values. The largest part is the prefix "tag:" in database 1`},
		"no prefix":            {&activity.Keys{Prefixes: rows{{DB: 2, RecordBytes: 9, ValueBytes: 1}}}, "keys without a common prefix in database 2"},
		"beside durable data":  {&activity.Keys{Prefixes: rows{pages, tags, {Bytes: 9000, Protected: 9000}}}, "70 %"},
		"mostly values":        {&activity.Keys{Prefixes: rows{pages, tags, {DB: 2, ValueBytes: 500}}}, ""},
		"sets by design":       {&activity.Keys{Prefixes: rows{tags, {DB: 1, ValueBytes: 3}}}, ""},
		"sets in own database": {&activity.Keys{Prefixes: rows{tags, {DB: 2, ValueBytes: 300}}}, ""},
		"sets on an old node":  {&activity.Keys{Prefixes: rows{{DB: 1, Prefix: "tag:", Bytes: 1000, RecordBytes: 700}}}, ""},
		"incomplete":           {&activity.Keys{Prefixes: rows{pages, tags}, Warnings: []string{"partial"}}, ""},
		"empty":                {&activity.Keys{}, ""},
		"withheld":             {nil, ""},
	} {
		if p, found := RecordsProblem(c.report); found != (c.want != "") || !strings.Contains(p.What, c.want) {
			t.Errorf("%s: got %q, want %q", name, p.What, c.want)
		}
	}
}

func TestHasFullCache(t *testing.T) {
	for _, c := range []struct {
		maxmemory int64
		data      cluster.DataMemory
		want      bool
	}{
		{100, cluster.DataMemory{Protected: 50, Cached: 45, Free: 5}, true},
		{100, cluster.DataMemory{Cached: 5, Free: 95}, false},
		{100, cluster.DataMemory{Protected: 100}, false},
		{0, cluster.DataMemory{Cached: 5}, false},
	} {
		if got := HasFullCache(cluster.Vitals{MemoryMax: c.maxmemory, Data: c.data}); got != c.want {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}
