package cli

import (
	"strings"
	"testing"

	"github.com/cachedserver/cached/cmd/internal/overview"
)

func TestStandaloneStatusReflectsInfo(t *testing.T) {
	for info, want := range map[string]string{
		"rdb_last_bgsave_status:ok":                          "(standalone): ok",
		"rdb_last_bgsave_status:err":                         "(standalone): degraded",
		"master_link_status:down":                            "(standalone): degraded",
		"aof_last_write_status:err\nmaster_link_status:down": "(standalone): down",
		"db0:keys=2,expires=1\ndb5:keys=3,expires=0":         "data        5 keys",
		"keyspace_hits:3\nkeyspace_misses:1":                 "75.0 % of 4 lookups",
	} {
		var out strings.Builder
		writeStandalone(&out, overview.NewStandalone(defaultAddr, fieldsOf([]byte(info))), style{})
		if !strings.Contains(out.String(), want) {
			t.Errorf("INFO %q: want %q in:\n%s", info, want, &out)
		}
	}
}
