package operations

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

func expectFailure(t *testing.T, n *testcluster.Node, command, text string) {
	t.Helper()
	if exit, out := tool(t, append(strings.Fields(command), "--addr", n.Addr())...); exit == 0 || !strings.Contains(out, text) {
		t.Errorf("cached %s: exit %d, want a failure with %q in:\n%s", command, exit, text, out)
	}
}

func TestBackupAndRestoreOfOneApplication(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	n := testcluster.Run(t, testcluster.Options{Nodes: 1, Args: []string{
		"--partitions", "16", "--replicas", "1", "--evict-db", "3", "--maxmemory-policy", "noeviction", "--rdbcompression", "no"}}).Node(0)
	w, dir := harness.DialWire(t, n.Addr()), t.TempDir()
	expect := func(pairs ...string) { t.Helper(); harness.Expect(t, w, pairs...) }
	expect("ACL SETUSER shop on >old ~* +@all db=2,3 namespace=shop", "OK", "ACL SETUSER neighbor on >secret ~* +@all db=4 namespace=neighbor", "OK")
	for i := range 20 {
		expect("SELECT 2", "OK", fmt.Sprintf("SET session:%d v EX 3600", i), "OK", "SELECT 4", "OK", fmt.Sprintf("SET job:%d neighbor", i), "OK")
	}
	for _, name := range []string{"shop", "neighbor"} {
		_, err := n.Client(t).Do("FUNCTION", "LOAD", fmt.Sprintf("#!lua name=lib namespace=%s\nredis.register_function('f', function() return '%[1]s' end)", name))
		noError(t, err)
	}
	all, shop := filepath.Join(dir, "all"), filepath.Join(dir, "shop")
	expectOutput(t, n, "backup "+all, "40 keys")
	for path, flags := range map[string]string{shop: " --app shop", shop + "2": " --db 2,3 --per-partition"} { // order: any
		expectOutput(t, n, "backup "+path+flags, "20 keys", "omits the cache in database 3")
		expectOutput(t, n, "backup --verify "+path, "intact: 20 keys", "covers only databases 2, 3")
		if found := filesWith(t, path, "neighbor"); len(found) > 0 {
			t.Errorf("the other application is in %q", found)
		}
	}
	expectOutput(t, n, "backup --verify --app shop "+all, "database 2 has 20 unexpired keys")
	expectFailure(t, n, "backup --app nobody "+shop+"3", "no application")
	expectFailure(t, n, "backup --db 99 "+shop+"3", "does not exist")
	expectFailure(t, n, "backup --db 3 "+shop+"3", "cannot be backed up")

	// Neither the finished job nor the old password comes back.
	expect("DEL job:0", "(integer) 1", "SELECT 2", "OK", "FLUSHDB", "OK", "ACL SETUSER shop resetpass >new", "OK")
	expectOutput(t, n, "restore --app shop "+all, "20 keys restored into databases 2, 3")
	expectFailure(t, n, "restore --app shop "+all, "already exist")
	expectOutput(t, n, "restore --app shop --replace "+all, "20 keys restored")
	expect("DBSIZE", "(integer) 20", "SELECT 4", "OK", "DBSIZE", "(integer) 19")
	harness.Expect(t, harness.DialWire(t, n.Addr()), "AUTH shop new", "OK")

	// The application's old database may now belong to another one.
	expect("ACL DELUSER shop", "(integer) 1")
	expectFailure(t, n, "restore "+shop, "cached app add shop")
	expect("ACL SETUSER shop on >new ~* +@all db=6 namespace=renamed", "OK")
	expectOutput(t, n, "restore "+shop, "20 keys restored into database 6 ")
	expect("SELECT 6", "OK", "DBSIZE", "(integer) 20", "FCALL renamed/f 0", `"shop"`)

	expectOutput(t, n, "restore --db 4:7 "+all, "20 keys restored into database 7 ")
	expectFailure(t, n, "restore --db 8 "+all, "no keys in database 8, but in databases 2, 4")
	expectFailure(t, n, "restore --db 4 "+shop, "covers only")
	expect("SELECT 2", "OK", "FLUSHDB", "OK")
	if exit, out := tool(t, "restore", all, "-u", "redis://"+n.Addr()+"/2"); exit != 0 || !strings.Contains(out, "20 keys restored") {
		t.Errorf("a restore with a database in its URL: exit %d: %s", exit, out)
	}
	expect("SELECT 4", "OK", "DBSIZE", "(integer) 19")
}

func TestARestoreOfEverythingKeepsApplicationsApart(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	old, all := runWithCache(t, 1).Node(0), filepath.Join(t.TempDir(), "all")
	expectOutput(t, old, "app add shop", "database 2")
	harness.Expect(t, harness.DialWire(t, old.Addr()), "SELECT 2", "OK", "SET session v", "OK", "ACL SETUSER app on >secret ~* +@all", "OK")
	expectOutput(t, old, "backup "+all, "2 keys")

	fresh := runWithCache(t, 1).Node(0)
	expectOutput(t, fresh, "app add blog", "database 2")
	expectFailure(t, fresh, "restore --missing --keys-only "+all, "database 2 belongs to shop in the backup, but to blog on the server")
	expectOutput(t, fresh, "app add shop", "database 4")
	expectFailure(t, fresh, "restore "+all, "--db 0,2:4")
	expectOutput(t, fresh, "app remove blog --yes", "removed")
	expectOutput(t, fresh, "app remove shop --yes", "removed")
	harness.Expect(t, harness.DialWire(t, fresh.Addr()), "SELECT 3", "OK", "SET job-of-another-user v", "OK")
	for _, flag := range []string{"--missing", "--replace"} {
		expectFailure(t, fresh, "restore "+flag+" "+all, "database 3 belongs to shop in the backup, but has other keys on the server")
	}
	harness.Expect(t, harness.DialWire(t, fresh.Addr()), "SELECT 3", "OK", "DEL job-of-another-user", "(integer) 1")
	expectOutput(t, fresh, "app add blog --db 6,7", "database 6")

	expectOutput(t, fresh, "restore --missing "+all, "1 keys restored")
	if out := expectOutput(t, fresh, "app list", "shop"); strings.Contains(out, "warning") {
		t.Errorf("the application is incomplete: %s", out)
	}
	w := harness.DialWire(t, fresh.Addr())
	if info := w.Do(t, "INFO persistence"); !strings.Contains(info, "cached_cache_databases:db1,db3,db7") {
		t.Errorf("the cache of shop is on disk: %s", info)
	}
	harness.Expect(t, w, "AUTH app secret", "OK", "SELECT 6", "(error) NOPERM...")

	// An interrupted restore leaves the rules and some keys, but not the user.
	harness.Expect(t, harness.DialWire(t, fresh.Addr()), "ACL DELUSER shop", "(integer) 1")
	expectOutput(t, fresh, "restore --replace "+all, "2 keys restored")
	expectOutput(t, fresh, "app list", "shop")
}

func TestDoctorReportsFullAndMissingQuotas(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	const missing, full = "database 0 has no quota", "the application shop uses"
	n := runWithCache(t, 1).Node(0)
	expectOutput(t, n, "app add shop --quota 10kb", missing, "PREFIX SETDB 0 POLICY noeviction QUOTA SIZE")
	reported := func() [2]bool {
		_, out := tool(t, "doctor", "--addr", n.Addr())
		return [2]bool{strings.Contains(out, missing), strings.Contains(out, full)}
	}
	if got := reported(); got != [2]bool{true, false} {
		t.Errorf("doctor reports the missing and the full quota: %v, want only the first", got)
	}

	harness.Expect(t, harness.DialWire(t, n.Addr()), "PREFIX SETDB 0 POLICY noeviction QUOTA 4kb", "OK", "SET backlog "+strings.Repeat("x", 9000), "(error) OOM...",
		"GET job", `"durable-value"`, "SELECT 2", "OK", "SET backlog "+strings.Repeat("x", 9000), "OK")
	if got := reported(); got != [2]bool{false, true} {
		t.Errorf("doctor reports the missing and the full quota: %v, want only the second", got)
	}
}

func TestImportAndMigrationEnterAnApplicationOnlyByChoice(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	dir := t.TempDir()
	p, _ := harness.StartCached(t, "--dir", dir)
	harness.Expect(t, harness.DialWire(t, p.Addr), "SELECT 2", "OK", "SET foreign v", "OK", "SAVE", "OK")
	command, n := "import-rdb "+filepath.Join(dir, "dump.rdb"), runWithCache(t, 1).Node(0)
	expectOutput(t, n, "app add shop", "database 2")
	w := harness.DialWire(t, n.Addr())
	harness.Expect(t, w, "SELECT 2", "OK", "SET session v", "OK")

	expectFailure(t, n, command, "database 2, which belongs to the application shop")
	if exit, out := tool(t, "migrate", "--from", p.Addr, "--to", n.Addr(), "--scan", "--flush-target"); exit == 0 || !strings.Contains(out, "the application shop has databases 2, 3") {
		t.Errorf("a migration of all databases: exit %d: %s", exit, out)
	}
	harness.Expect(t, w, "EXISTS session", "(integer) 1", "EXISTS foreign", "(integer) 0")
	expectOutput(t, n, command+" --db 2", "1 keys imported")

	// The keys of an application must not arrive without it.
	if exit, out := tool(t, "migrate", "--from", n.Addr(), "--to", p.Addr, "--scan", "--flush-target"); exit == 0 || !strings.Contains(out, "cached app add shop --db 2,3") {
		t.Errorf("a migration to a server without the application: exit %d: %s", exit, out)
	}
}

func TestImportOfChosenDatabases(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	dir := t.TempDir()
	p, _ := harness.StartCached(t, "--dir", dir)
	harness.Expect(t, harness.DialWire(t, p.Addr), "SET old-job 1", "OK", "SELECT 1", "OK", "SET old-page 1", "OK", "SAVE", "OK")
	command, n := "import-rdb "+filepath.Join(dir, "dump.rdb"), runWithCache(t, 1).Node(0)

	if out := expectOutput(t, n, command+" --db 0:2", "1 keys imported", "database 1 were not imported"); strings.Contains(out, "the target") {
		t.Errorf("a warning about a database that received no keys: %s", out)
	}
	expectFailure(t, n, command+" --db 5", "no keys in database 5")
	harness.Expect(t, harness.DialWire(t, n.Addr()), "EXISTS old-job", "(integer) 0", "SELECT 1", "OK", "EXISTS old-page", "(integer) 0",
		"SELECT 2", "OK", "GET old-job", `"1"`)
}
