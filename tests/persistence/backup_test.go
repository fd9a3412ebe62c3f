package persistence

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/port"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/harness"
)

// tool runs a subcommand of the program. What it says stands in out, both outputs together.
func tool(t *testing.T, in []byte, args ...string) (out string, ok bool) {
	t.Helper()
	cmd := suite.EndWithParent(exec.Command(peer.Binary(t), args...))
	cmd.Env, cmd.Stdin = peer.Env(), bytes.NewReader(in)
	b, err := cmd.CombinedOutput()
	return string(b), err == nil
}

// toolSays runs a subcommand, and sees how it ends and what it says.
func toolSays(t *testing.T, ok bool, want string, args ...string) {
	t.Helper()
	if out, did := tool(t, nil, args...); did != ok || !strings.Contains(out, want) {
		t.Errorf("cached %s: done %v, want %v with %q: %s", strings.Join(args, " "), did, ok, want, out)
	}
}

// A backup of a node goes into others with all that belongs to it, and into Redis.
func TestABackupIsPutBack(t *testing.T) {
	t.Parallel()
	p, c := harness.StartCached(t)
	if suite.IsLong() {
		harness.FillAllTypes(t, c)
	}
	harness.Must(t, c, "SELECT", "9")
	harness.Must(t, c, "RPUSH", "list", "a", "b")
	harness.Must(t, c, "SELECT", "0")
	harness.Must(t, c, "SET", "s:ttl", "x", "PXAT", "4102444800000")
	harness.Must(t, c, "SET", "s:soon", "x", "PX", "1")
	harness.Must(t, c, "FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('f', function() return '\xff' end)")
	harness.Must(t, c, "ACL", "SETUSER", "ada", "on", ">secret", "~app:*", "+get", "(~tmp:* +set)")
	harness.Must(t, c, "PREFIX", "SET", "app:", "TTL", "5000", "QUOTA", "10%")
	harness.Must(t, c, "CONFIG", "SET", "slowlog-max-len", "77", "masterauth", "hidden")
	sha := harness.Text(harness.Must(t, c, "SCRIPT", "LOAD", "return 7"))
	harness.Must(t, c, "LEASEFILL", "tagged", "*", "VALUE", "v", "EX", "100000", "TAGS", "1", "t")
	want := harness.Contents(t, c)
	delete(want, "0 s:soon")

	dir := filepath.Join(t.TempDir(), "b")
	toolSays(t, true, fmt.Sprintf("%d keys from a standalone node", len(want)), "backup", dir, "--addr", p.Addr)
	toolSays(t, false, "already exists", "backup", dir, "--addr", p.Addr)
	toolSays(t, true, fmt.Sprintf("is intact: %d keys", len(want)), "backup", "--verify", dir)
	toolSays(t, false, "cannot connect to", "backup", dir+"2", "--addr", "127.0.0.1:1")
	onlyOwnerReads(t, dir)

	to, there := harness.StartCached(t)
	toolSays(t, true, fmt.Sprintf("%d keys restored", len(want)), "restore", dir, "--addr", to.Addr)
	harness.ExpectContents(t, harness.Contents(t, there), want)
	harness.Must(t, there, "SELECT", "0")
	if r := harness.Text(harness.Must(t, there, "FCALL", "f", "0")); r != "\xff" {
		t.Errorf("the function answers %q", r)
	}
	if r := harness.Must(t, there, "EVALSHA", sha, "0"); r != int64(7) {
		t.Errorf("the script answers %v", r)
	}
	if r := harness.Text(harness.Must(t, there, "PREFIX", "LIST")); r != harness.Text(harness.Must(t, c, "PREFIX", "LIST")) {
		t.Errorf("prefixes are %s", r)
	}
	if r := harness.Texts(harness.Must(t, there, "CONFIG", "GET", "slowlog-max-len"))[1]; r != "77" {
		t.Errorf("the setting is %s", r)
	}
	harness.Must(t, there, "INVALIDATETAG", "t")
	if v := harness.Must(t, there, "GET", "tagged"); v != nil {
		t.Errorf("a value whose tag was invalidated is %v", v)
	}
	toolSays(t, false, "keys from the backup already", "restore", dir, "--addr", to.Addr)
	if v := harness.Must(t, there, "GET", "tagged"); v != nil {
		t.Errorf("a restore that was refused has written %v", v)
	}
	harness.Must(t, there, "MSET", "s:other", "stays", "s:ttl", "newer")
	harness.Must(t, there, "LEASEFILL", "tagged", "*", "VALUE", "newer", "EX", "100000")
	harness.Must(t, there, "SELECT", "9")
	harness.Must(t, there, "DEL", "list")
	harness.Must(t, there, "SELECT", "0")
	toolSays(t, true, "1 keys restored", "restore", dir, "--addr", to.Addr, "--missing")
	for _, key := range []string{"s:ttl", "tagged"} {
		if v := harness.Text(harness.Must(t, there, "GET", key)); v != "newer" {
			t.Errorf("%s was there, and --missing makes it %s", key, v)
		}
	}
	harness.Must(t, there, "INVALIDATETAG", "t")
	harness.Must(t, there, "MSET", "s:ttl", "goes")
	toolSays(t, true, "keys restored", "restore", dir, "--addr", to.Addr, "--replace", "--output", "table")
	if v := harness.Text(harness.Must(t, there, "GET", "s:other")); v != "stays" {
		t.Errorf("a key that the backup has not is %s", v)
	}
	if v := harness.Must(t, there, "GET", "tagged"); v != nil { // it was filled before its tag was invalidated
		t.Errorf("a value whose tag was invalidated is back: %v", v)
	}
	if v := harness.Text(harness.Must(t, there, "GET", "s:ttl")); v != "x" {
		t.Errorf("a key that was replaced is %s", v)
	}
	harness.Must(t, there, "AUTH", "ada", "secret")
	if _, err := there.Do("GET", "tagged"); err == nil {
		t.Error("ada may read all")
	}

	redis := harness.Dial(t, peer.Run(t, peer.Redis(harness.RedisBinary(t))))
	toolSays(t, true, "not a cached server", "restore", dir, "--addr", redis.Conn().RemoteAddr().String())
	harness.ExpectContents(t, harness.Contents(t, redis), want)
}

func TestRestoreDoesNotRemoveAPassword(t *testing.T) {
	t.Parallel()
	p, c := harness.StartCached(t)
	harness.Must(t, c, "SET", "k", "v")
	dir := filepath.Join(t.TempDir(), "b")
	toolSays(t, true, "1 keys", "backup", dir, "--addr", p.Addr)
	harness.Must(t, c, "CONFIG", "SET", "requirepass", "secret")
	toolSays(t, true, "did not restore the user default", "restore", dir, "--addr", p.Addr, "--pass", "secret", "--replace")
	if _, err := harness.Dial(t, p).Do("GET", "k"); err == nil || !strings.Contains(err.Error(), "NOAUTH") {
		t.Errorf("GET without a password: %v", err)
	}
}

func onlyOwnerReads(t *testing.T, dir string) {
	t.Helper()
	files, err := os.ReadDir(dir)
	if err != nil || len(files) != 3 {
		t.Fatalf("the backup has %d files, %v", len(files), err)
	}
	for _, f := range files {
		info, err := f.Info()
		if err != nil || info.Mode().Perm() != 0o600 {
			t.Errorf("%s: %v, %v", f.Name(), info.Mode(), err)
		}
		b, err := os.ReadFile(filepath.Join(dir, f.Name()))
		if err != nil || bytes.Contains(b, []byte("hidden")) && f.Name() == "shared.json" {
			t.Errorf("%s holds a secret, or cannot be read: %v", f.Name(), err)
		}
	}
	if left, _ := filepath.Glob(dir + ".partial*"); left != nil {
		t.Errorf("what was not whole is left: %v", left)
	}
}

// A damaged backup is refused before anything is written, and says what helps.
func TestADamagedBackupIsRefused(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	p, c := harness.StartCached(t)
	for i := range 200 {
		harness.Must(t, c, "SET", fmt.Sprint("k", i), strings.Repeat("v", i))
	}
	dir := filepath.Join(t.TempDir(), "b")
	toolSays(t, true, "200 keys", "backup", dir, "--addr", p.Addr)
	stream := backupStream(t, p.Addr)
	to, there := harness.StartCached(t)
	refused := func(what, want string, in []byte, path string) {
		t.Helper()
		if out, ok := tool(t, in, "restore", path, "--addr", to.Addr); ok || !strings.Contains(out, want) {
			t.Errorf("%s: done %v, want %q: %s", what, ok, want, out)
		}
		if n := harness.Must(t, there, "DBSIZE"); n != int64(0) {
			t.Errorf("%s: %v keys were written", what, n)
		}
	}
	for _, cut := range []int{0, 100, 600, len(stream) / 2, len(stream) - 3000} {
		refused(fmt.Sprintf("a stream of %d bytes, %d of them there", len(stream), cut), "backup", stream[:cut], "-")
	}
	refused("a compressed stream", "zstd -dc", append([]byte("\x28\xb5\x2f\xfd"), stream...), "-")
	refused("a snapshot", "import-rdb", []byte("REDIS0010"+strings.Repeat("x", 600)), "-")

	for name, change := range map[string]func([]byte) []byte{
		"keys-0000.rdb": func(b []byte) []byte { b[len(b)/2] ^= 1; return b },
		"shared.json":   func(b []byte) []byte { return b[:len(b)-1] },
		"manifest.json": func(b []byte) []byte { return b[:len(b)-9] },
	} {
		path := filepath.Join(dir, name)
		was, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		write := func(b []byte) {
			t.Helper()
			if err := os.WriteFile(path, b, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		write(change(bytes.Clone(was)))
		refused(name+" was changed", "corrupt", nil, dir)
		toolSays(t, false, "use another backup", "backup", "--verify", dir)
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
		refused(name+" is missing", name, nil, dir)
		write(was)
	}
	if out, ok := tool(t, stream, "restore", "-", "--addr", to.Addr, "--output", "json"); !ok || !strings.Contains(out, `"keys": 200`) {
		t.Errorf("the whole stream: %s", out)
	}
}

// backupStream is a backup as a stream.
func backupStream(t *testing.T, addr string) []byte {
	t.Helper()
	cmd := suite.EndWithParent(exec.Command(peer.Binary(t), "backup", "-", "--addr", addr, "--output", "json"))
	var stream, report bytes.Buffer
	cmd.Env, cmd.Stdout, cmd.Stderr = peer.Env(), &stream, &report
	if err := cmd.Run(); err != nil || !json.Valid(report.Bytes()) {
		t.Fatalf("backup -: %v: %s", err, report.Bytes())
	}
	return stream.Bytes()
}

// A backup goes into a Redis Cluster, each key to the master of its slot.
func TestABackupIsPutIntoARedisCluster(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	bin := harness.RedisBinary(t)
	p, c := harness.StartCached(t)
	for i := range 500 {
		harness.Must(t, c, "SET", fmt.Sprint("k", i), fmt.Sprint(i))
	}
	harness.Must(t, c, "FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('f', function() return 7 end)")
	dir := filepath.Join(t.TempDir(), "b")
	toolSays(t, true, "500 keys", "backup", dir, "--addr", p.Addr)

	var masters []*peer.Client
	for _, slots := range [][]string{{"0", "5000"}, {"5001", "16383"}} {
		bus, err := port.Free()
		if err != nil {
			t.Fatal(err)
		}
		m := harness.Dial(t, peer.Run(t, peer.Redis(bin, "--cluster-enabled", "yes", "--cluster-port", fmt.Sprint(bus))))
		harness.Must(t, m, "CLUSTER", "ADDSLOTSRANGE", slots[0], slots[1])
		if len(masters) > 0 {
			host, at, _ := strings.Cut(m.Conn().RemoteAddr().String(), ":")
			harness.Must(t, masters[0], "CLUSTER", "MEET", host, at, fmt.Sprint(bus))
		}
		masters = append(masters, m)
	}
	for _, m := range masters {
		for end := time.Now().Add(time.Minute); !strings.Contains(harness.Text(harness.Must(t, m, "CLUSTER", "INFO")), "cluster_state:ok"); time.Sleep(20 * time.Millisecond) {
			if time.Now().After(end) {
				t.Fatalf("Redis makes no cluster: %s", harness.Text(harness.Must(t, m, "CLUSTER", "INFO")))
			}
		}
	}
	addr := masters[1].Conn().RemoteAddr().String()
	toolSays(t, true, "500 keys restored", "restore", dir, "--addr", addr)
	toolSays(t, false, "500 keys from the backup already", "restore", dir, "--addr", addr)
	sum := int64(0)
	for _, m := range masters {
		n := harness.Must(t, m, "DBSIZE").(int64)
		if sum += n; n == 0 {
			t.Error("a master has no key")
		}
		if r := harness.Must(t, m, "FCALL", "f", "0"); r != int64(7) {
			t.Errorf("the function answers %v", r)
		}
	}
	if sum != 500 {
		t.Errorf("the masters have %d keys", sum)
	}
}

var seenTime = regexp.MustCompile(`seen-time \d+ `)

// Values that no single command may bring into a cluster go there element by element.
func TestLongValuesArePutBackInParts(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	p, c := harness.StartCached(t, "--maxmemory", "1gb")
	random := rand.New(rand.NewPCG(1, 2))
	fill := func(n int, words func(i int, text string) []string) {
		for i := range n {
			b := make([]byte, 64<<10) // random, for what can be packed is not long
			for k := range b {
				b[k] = byte(random.Uint32())
			}
			harness.Must(t, c, words(i, string(b))...)
		}
	}
	const parts = 270 // of 64 KiB
	fill(parts, func(_ int, text string) []string { return []string{"APPEND", "string", text} })
	fill(parts, func(_ int, text string) []string { return []string{"RPUSH", "list", text} })
	fill(parts, func(_ int, text string) []string { return []string{"SADD", "set", text} })
	fill(parts, func(i int, text string) []string { return []string{"ZADD", "zset", fmt.Sprint(float64(i) / 8), text} })
	fill(parts, func(i int, text string) []string { return []string{"HSET", "hash", fmt.Sprint("f", i), text} })
	fill(parts, func(i int, text string) []string {
		return []string{"XADD", "stream", fmt.Sprint(1+i/3, "-", i), "f", text}
	})
	for _, line := range []string{
		"PEXPIREAT string 4102444800000", "PEXPIREAT list 4102444800000", "HPEXPIREAT hash 4102444800000 FIELDS 2 f1 f2",
		"XDEL stream 1-1", "XGROUP CREATE stream g 5-13", "XREADGROUP GROUP g alice COUNT 20 STREAMS stream >",
		"XREADGROUP GROUP g bob COUNT 5 STREAMS stream >", "SET short x",
	} {
		harness.Must(t, c, strings.Fields(line)...)
	}
	held := func(c *peer.Client) map[string]string { // of consumers made anew it is another time when they were last seen
		all := harness.Contents(t, c)
		all["0 stream"] = seenTime.ReplaceAllString(all["0 stream"], "")
		return all
	}
	want := held(c)
	dir := filepath.Join(t.TempDir(), "b")
	toolSays(t, true, "7 keys", "backup", dir, "--addr", p.Addr)
	to, there := harness.StartCached(t, "--maxmemory", "1gb")
	for _, more := range []string{"--output=table", "--replace"} {
		toolSays(t, true, "7 keys restored", "restore", dir, "--addr", to.Addr, more)
		harness.ExpectContents(t, held(there), want)
	}
	if stats := harness.Text(harness.Must(t, there, "INFO", "commandstats")); !strings.Contains(stats, "cmdstat_rpush:") || !strings.Contains(stats, "cmdstat_eval:") {
		t.Errorf("the values came in one command each: %s", stats)
	}
	if r := harness.Text(harness.Must(t, there, "HPEXPIRETIME", "hash", "FIELDS", "2", "f2", "f3")); r != "[4102444800000 -1]" {
		t.Errorf("fields expire at %s", r)
	}
}
