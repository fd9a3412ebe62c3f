package platform

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/respconn"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/protocol"
)

const timeout = 3 * time.Minute

func requirePlatform(t *testing.T) {
	t.Helper()
	if os.Getenv("TESTS") != "platform" {
		t.Skip("make test-platform runs this test")
	}
	if os.Geteuid() != 0 {
		t.Fatal("this test needs root")
	}
}

// peersPath returns a path in the directory where make platform-tools installs programs.
func peersPath(t *testing.T, name string) string {
	cache, err := os.UserCacheDir()
	check(t, err)
	return filepath.Join(cache, "cached-peers", name)
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func contains(t *testing.T, text, want string) {
	t.Helper()
	if !strings.Contains(text, want) {
		t.Fatalf("%q is missing from:\n%s", want, text)
	}
}

// try runs a shell script with positional arguments, and returns its output.
func try(script string, args ...string) (string, error) {
	out, err := suite.EndWithParent(exec.Command("sh", append([]string{"-ec", script, "sh"}, args...)...)).CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s %q: %w\n%s", script, args, err, out)
	}
	return strings.TrimSpace(string(out)), err
}

func sh(t *testing.T, script string, args ...string) string {
	t.Helper()
	out, err := try(script, args...)
	check(t, err)
	return out
}

func await(t *testing.T, condition func() error) {
	t.Helper()
	for deadline := time.Now().Add(timeout); ; time.Sleep(500 * time.Millisecond) {
		if err := condition(); err == nil || time.Now().After(deadline) {
			check(t, err)
			return
		}
	}
}

func awaitScript(t *testing.T, script string, args ...string) {
	t.Helper()
	await(t, func() error {
		_, err := try(script, args...)
		return err
	})
}

type client struct {
	t    *testing.T
	conn *respconn.Conn
}

func dial(t *testing.T, port int) client {
	t.Helper()
	conn, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", port))
	check(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	return client{t, respconn.NewWithStallTimeout(conn, timeout)}
}

func (c client) do(args ...string) protocol.Reply {
	c.t.Helper()
	reply, err := c.conn.Do(args...)
	check(c.t, err)
	return reply
}

func (c client) awaitMaxmemory(bytes int) {
	c.t.Helper()
	await(c.t, func() error {
		if info := string(c.do("INFO", "memory").Str); !strings.Contains(info, fmt.Sprintf("\nmaxmemory:%d\r", bytes)) {
			return fmt.Errorf("maxmemory is not %d:\n%s", bytes, info)
		}
		return nil
	})
}
