package clustered

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/server"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

const doubling = "#!lua name=sums\nredis.register_function('double', function(keys, args) return args[1] * 2 end)"

func TestSettingsUsersAndFunctionsAreTheClusters(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	testcluster.RunVirtual(t, settingsUsersAndFunctionsAreTheClusters)
}

func settingsUsersAndFunctionsAreTheClusters(t *testing.T, c *testcluster.InProcess) {
	c.Start(3)
	a, b := harness.DialWire(t, c.Nodes[1].Addr()), harness.DialWire(t, c.Nodes[2].Addr())
	sha := strings.Trim(a.DoArgs(t, "SCRIPT", "LOAD", "return 7"), `"`)
	for _, x := range [][2]string{
		{a.Do(t, "CONFIG SET hash-max-listpack-entries 77 maxmemory 923mb fill-rate 3mb"), "OK"},
		{b.Do(t, "CONFIG GET fill-rate"), "1) \"fill-rate\"\n2) \"3145728\""},
		{b.Do(t, "CONFIG GET hash-max-listpack-entries"), "1) \"hash-max-listpack-entries\"\n2) \"77\""},
		{a.Do(t, "ACL SETUSER bob on >secret ~b:* +get"), "OK"},
		{b.Do(t, "ACL SETUSER bob +set"), "OK"},
		{a.Do(t, "ACL SETUSER eve on nopass"), "OK"},
		{b.Do(t, "ACL DELUSER eve nobody"), "(integer) 1"},
		{a.DoArgs(t, "FUNCTION", "LOAD", doubling), `"sums"`},
		{b.Do(t, "FCALL double 0 21"), "(integer) 42"},
		{b.Do(t, "FUNCTION DELETE nothing"), "(error) ERR Library not found"},
	} {
		if x[0] != x[1] {
			t.Errorf("got %q, want %q", x[0], x[1])
		}
	}
	if got := b.DoArgs(t, "FUNCTION", "LOAD", doubling); !strings.Contains(got, "already exists") {
		t.Errorf("a library twice: %s", got)
	}
	dir := t.TempDir()
	comes := func() *server.Server { return c.Listen(dir, "--join", c.BusAddr(0)) }
	fourth := comes()
	d := early(t, fourth, "CONFIG GET hash-max-listpack-entries", "CONFIG GET maxmemory", "FCALL double 0 4", "EVALSHA "+sha+" 0")
	c.Join(fourth)
	d.ExpectReplies(t, "1) \"hash-max-listpack-entries\"\n2) \"77\"", "1) \"maxmemory\"\n2) \"1073741824\"", "(integer) 8", "(integer) 7")
	for _, x := range [][2]string{{"AUTH bob secret", "OK"}, {"SET b:1 x", "OK"}, {"SET c:1 x", "(error) NOPERM No permissions to access a key"}} {
		harness.Expect(t, d, x[0], x[1])
	}

	// A node that comes back asks again: what it knew when it went may be true no more.
	c.Await("the fourth node is ready", func() bool { return fourth.Ready() == nil })
	gone, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	if err := fourth.Close(gone); err != nil {
		t.Fatal(err)
	}
	c.Nodes = c.Nodes[:3]
	harness.Expect(t, a, "ACL SETUSER bob resetpass >other", "OK")
	harness.Expect(t, a, "CONFIG SET hash-max-listpack-entries 78", "OK")
	fourth = comes()
	d = early(t, fourth, "CONFIG GET hash-max-listpack-entries")
	c.Join(fourth)
	d.ExpectReplies(t, "1) \"hash-max-listpack-entries\"\n2) \"78\"")
	if got := d.Do(t, "AUTH bob secret"); !strings.HasPrefix(got, "(error) WRONGPASS") {
		t.Errorf("the old password: %s", got)
	}
	harness.Expect(t, d, "AUTH bob other", "OK")

	if got := b.Do(t, "ACL USERS"); got != "1) \"bob\"\n2) \"default\"" {
		t.Errorf("users: %s", got)
	}
	for _, x := range [][2]string{{b.Do(t, "SCRIPT FLUSH"), "OK"}, {b.Do(t, "FUNCTION FLUSH"), "OK"}} {
		if x[0] != x[1] {
			t.Error(x)
		}
	}
	c.Await("no script is left", func() bool {
		return a.Do(t, fmt.Sprint("SCRIPT EXISTS ", sha)) == "1) (integer) 0" && a.Do(t, "FUNCTION LIST") == "(empty array)"
	})
}

// early is a client that sends commands before the node knows of its cluster.
func early(t *testing.T, srv *server.Server, lines ...string) *harness.Wire {
	t.Helper()
	w := harness.DialWire(t, srv.Addr())
	harness.Expect(t, w, "PING", "PONG")
	if got := w.Do(t, "AUTH bob secret"); !strings.HasPrefix(got, "(error) LOADING The dataset is unavailable: CLUSTERDOWN This node is not a member") {
		t.Errorf("a user, before the node knows its users: %s", got)
	}
	if got := w.Do(t, "CLUSTER INFO"); !strings.Contains(got, "cluster_state:fail") {
		t.Errorf("CLUSTER INFO before the node is a member: %s", got)
	}
	for _, line := range lines {
		w.Send(strings.Fields(line)...)
	}
	return w
}
