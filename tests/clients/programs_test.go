package clients

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// compat is the folder of the programs, a module of their own.
const compat = "../compat"

// onBoth runs a test of other people's programs against a real redis-server,
// which proves the test right, and against ours.
func onBoth(t *testing.T, run func(t *testing.T, addr string)) {
	t.Run("redis", func(t *testing.T) {
		t.Parallel()
		bin, err := exec.LookPath("redis-server")
		if err != nil {
			t.Skip("there is no redis-server on the PATH to prove the test by")
		}
		run(t, peer.Run(t, peer.Redis(bin)).Addr)
	})
	t.Run("cached", func(t *testing.T) {
		t.Parallel()
		run(t, peer.Run(t, peer.Cached(peer.Binary(t), "--maxmemory", "256mb", "--maxmemory-policy", "noeviction")).Addr)
	})
}

// TestGoProgramsRunUnchanged builds and runs the module in compat: go-redis,
// rueidis, redigo, asynq, redsync, scs, redis_rate.
func TestGoProgramsRunUnchanged(t *testing.T) {
	t.Parallel()
	suite.Long(t)
	bin := goCompat(t, t.TempDir())
	onBoth(t, func(t *testing.T, addr string) {
		text, _, err := output(t, compat, []string{"COMPAT_ADDR=" + addr}, bin, "-test.v", "-test.timeout", "100s")
		judge(t, text, err, goVerdict, 10)
	})
}

// TestNodeProgramsRunUnchanged installs and runs what is in compat/node: ioredis,
// node-redis, BullMQ, connect-redis, rate-limiter-flexible.
func TestNodeProgramsRunUnchanged(t *testing.T) {
	t.Parallel()
	suite.Long(t)
	dir := nodeCompat(t)
	onBoth(t, func(t *testing.T, addr string) {
		text, _, err := output(t, dir, []string{"COMPAT_ADDR=" + addr},
			"node", "--test", "--test-reporter", "tap", "--test-concurrency=1", "--test-force-exit", "clients.test.mjs", "programs.test.mjs")
		judge(t, text, err, nodeVerdict, 10)
	})
}

// TestNodeClientsCallWhatRedis8Added has node-redis 6 and ioredis 6 call the commands that they have
// methods for, in RESP2 and RESP3, on a single server and as clients of a cluster.
func TestNodeClientsCallWhatRedis8Added(t *testing.T) {
	t.Parallel()
	suite.Long(t)
	dir := nodeCompat(t)
	single := peer.Run(t, peer.Cached(peer.Binary(t), "--maxmemory", "256mb", "--maxmemory-policy", "noeviction"))
	text, _, err := output(t, dir, compatEnv(startCluster(t, testcluster.JoinFirst), "COMPAT_ADDR="+single.Addr),
		"node", "--test", "--test-reporter", "tap", "--test-force-exit", "redis8.test.mjs")
	judge(t, text, err, nodeVerdict, 20)
}

// What the two runners say of each test.
var (
	goVerdict   = regexp.MustCompile(`(?m)^--- (PASS|SKIP|FAIL): .*$`)
	nodeVerdict = regexp.MustCompile(`(?m)^(not )?ok \d+ - .*$`)
)

// goCompat builds the module in compat into a folder, and returns the program.
func goCompat(t *testing.T, dir string) string {
	t.Helper()
	if _, out, err := output(t, compat, nil, "go", "mod", "download"); err != nil {
		notHere(t, "the modules cannot be had here", err, out)
	}
	defer suite.Lock("cached-build-compat")() // parallel tests would each compile the clients
	bin := filepath.Join(dir, "compat.test")
	if _, out, err := output(t, compat, nil, "go", "test", "-c", "-o", bin, "."); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return bin
}

// nodeCompat installs what compat/node needs, and returns that folder.
func nodeCompat(t *testing.T) string {
	t.Helper()
	for _, program := range []string{"node", "npm"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skipf("there is no %s on the PATH", program)
		}
	}
	dir := filepath.Join(compat, "node")
	installNode(t, dir)
	return dir
}

// installing serializes installNode: parallel tests share the folder, and two npm processes in it
// delete each other's files.
var installing sync.Mutex

// installNode installs what the lock names, unless that was done before.
func installNode(t *testing.T, dir string) {
	installing.Lock()
	defer installing.Unlock()
	lock, err := os.ReadFile(filepath.Join(dir, "package-lock.json"))
	if err != nil {
		t.Fatal(err)
	}
	mark := filepath.Join(dir, "node_modules", ".installed-lock")
	if done, err := os.ReadFile(mark); err == nil && bytes.Equal(done, lock) {
		return
	}
	// npm takes the packages of an interrupted install for complete.
	if err := os.RemoveAll(filepath.Dir(mark)); err != nil {
		t.Fatal(err)
	}
	if _, out, err := output(t, dir, nil, "npm", "install", "--no-save", "--omit=optional", "--ignore-scripts", "--no-audit", "--no-fund"); err != nil {
		notHere(t, "the packages cannot be had here", err, out)
	}
	if err := os.WriteFile(mark, lock, 0o644); err != nil {
		t.Fatal(err)
	}
}

// unreachable are complaints of go and npm about the network or the registry.
var unreachable = regexp.MustCompile(`dial tcp|lookup |i/o timeout|connection re|signal: killed|ENOTFOUND|EAI_AGAIN|ECONN|ETIMEDOUT|ENETUNREACH|EHOSTUNREACH|E40[1347]|E5\d\d| (403|404|410|5\d\d) `)

// notHere skips a test whose programs cannot be fetched. Any other failure of
// fetching them is a failure.
func notHere(t *testing.T, what string, err error, out string) {
	t.Helper()
	if unreachable.MatchString(err.Error() + " " + out) {
		t.Skipf("%s: %v: %s", what, err, out)
	}
	t.Fatalf("%v: %s", err, out)
}

// judge reads the verdicts of another test runner: all are good, and as many tests as
// are wanted, or more, were not skipped.
func judge(t *testing.T, text string, err error, verdict *regexp.Regexp, least int) {
	t.Helper()
	run := 0
	for _, v := range verdict.FindAllString(text, -1) {
		if strings.Contains(v, "SKIP") {
			t.Log(v)
		} else {
			run++
		}
	}
	if err != nil || run < least {
		t.Fatalf("%v\n%s", err, text)
	}
}

// output runs a program in a folder, ten minutes at most.
func output(t *testing.T, dir string, env []string, name string, args ...string) (stdout, stderr string, err error) {
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	cmd := suite.EndWithParent(exec.CommandContext(ctx, name, args...))
	cmd.Dir, cmd.Env = dir, append(peer.Env(), env...)
	var out, bad bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &bad
	err = cmd.Run()
	return out.String(), bad.String(), err
}
