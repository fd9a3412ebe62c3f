package migration

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
)

func TestACLFilesSavedByRedisAndValkey(t *testing.T) {
	suite.Long(t)
	for _, name := range []string{"Redis8", "Valkey"} {
		t.Run(name, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "users.acl")
			must(t, os.WriteFile(file, nil, 0o600))
			source := dial(t, startRedis(t, newerServer(t, name), "--aclfile", file))
			source.run("ACL SETUSER site on >secret ~site:* %%R~shared:* &news +@all -@admin +config|get (~queue +lpush)")
			source.run("ACL SETUSER unused")
			source.run("ACL SAVE")

			addr := startStandalone(t, "--aclfile", file)
			target, site := dial(t, addr), dial(t, addr)
			users := strings.ReplaceAll(source.run("ACL LIST"), " alldbs", "")
			target.expect("ACL LIST", users)
			site.expect("AUTH site secret", "OK")
			site.expect("LPUSH queue job", "1")
			if _, err := site.Do("SET", "shared:a", "1"); err == nil || !strings.HasPrefix(err.Error(), "NOPERM") {
				t.Errorf("a write to a read-only key returned %v", err)
			}
			if name != "Valkey" {
				return
			}
			for _, rule := range []string{"db=0,1", "resetdbs", "(db=1)"} {
				source.run("ACL SETUSER unused reset %s", rule)
				source.run("ACL SAVE")
				target.expect("ACL LOAD", "OK")
				target.expect("ACL LIST", strings.ReplaceAll(source.run("ACL LIST"), " alldbs", ""))
			}
		})
	}
}
