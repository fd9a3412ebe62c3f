package migration

import (
	"fmt"
	"io"
	"os/exec"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

func TestMain(m *testing.M) { harness.Main(m) }

// systemRedis returns the redis-server on the PATH.
func systemRedis(t *testing.T) string {
	bin, err := exec.LookPath("redis-server")
	if err != nil {
		t.Skip("redis-server is not installed")
	}
	return bin
}

// newerServer returns the binary whose release starts with name, such as "Redis8".
func newerServer(t *testing.T, name string) string {
	for release, bin := range suite.NewerServers(t) {
		if strings.HasPrefix(release, name) {
			return bin
		}
	}
	t.Skipf("%s is not installed: run make peers", name)
	return ""
}

func startRedis(t *testing.T, bin string, settings ...string) string {
	return peer.Run(t, peer.Redis(bin, append([]string{"--repl-diskless-sync-delay", "0"}, settings...)...)).Addr
}

func startStandalone(t *testing.T, settings ...string) string {
	return peer.Run(t, peer.Cached(peer.Binary(t), settings...)).Addr
}

func startCluster(t *testing.T, settings ...string) *testcluster.Cluster {
	c := testcluster.Run(t, testcluster.Options{Nodes: 3, Args: settings})
	must(t, c.AwaitSettled(testcluster.Timeout))
	return c
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func await(t *testing.T, what string, ok func() bool) {
	t.Helper()
	for deadline := time.Now().Add(testcluster.Timeout); !ok(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting for %s", what)
		}
	}
}

// client is a connection whose errors fail the test.
type client struct {
	*peer.Client
	t *testing.T
}

func dial(t *testing.T, addr string) client {
	t.Helper()
	c, err := peer.Dial(addr)
	must(t, err)
	t.Cleanup(func() { c.Close() })
	return client{c, t}
}

// run runs a command whose arguments are separated by spaces, and returns the printed reply.
func (c client) run(format string, args ...any) string {
	c.t.Helper()
	return c.do(strings.Fields(fmt.Sprintf(format, args...))...)
}

func (c client) do(args ...string) string {
	c.t.Helper()
	reply, err := c.Do(args...)
	if err != nil {
		c.t.Fatalf("%.100s: %v", strings.Join(args, " "), err)
	}
	return fmt.Sprint(reply)
}

func (c client) expect(command, want string) {
	c.t.Helper()
	if got := c.run("%s", command); got != want {
		c.t.Errorf("%s = %.200s, want %.200s", command, got, want)
	}
}

// migration is a running cached migrate.
type migration struct {
	t     *testing.T
	cmd   *exec.Cmd
	stdin io.Writer
	ended chan struct{}

	mu     sync.Mutex // guards output
	output strings.Builder
	read   int // bytes of output that await has consumed
}

func migrate(t *testing.T, from, to string, flags ...string) *migration {
	m := &migration{t: t, ended: make(chan struct{})}
	m.cmd = suite.EndWithParent(exec.Command(peer.Binary(t), append([]string{"migrate", "--from", from, "--to", to}, flags...)...))
	m.cmd.Stdout, m.cmd.Stderr = m, m
	stdin, err := m.cmd.StdinPipe()
	must(t, err)
	m.stdin = stdin
	must(t, m.cmd.Start())
	go func() {
		m.cmd.Wait() //nolint:errcheck // wait reads the exit code
		close(m.ended)
	}()
	t.Cleanup(func() {
		m.kill()
		t.Logf("cached migrate printed:\n%s", m.printed())
	})
	return m
}

func (m *migration) Write(b []byte) (int, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.output.Write(b)
}

func (m *migration) printed() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.output.String()
}

func (m *migration) kill() {
	m.cmd.Process.Kill() //nolint:errcheck // it may have exited
	<-m.ended
}

func (m *migration) exited() bool {
	select {
	case <-m.ended:
		return true
	default:
		return false
	}
}

// await waits for text to be printed after the text of the previous call.
func (m *migration) await(text string) {
	m.t.Helper()
	await(m.t, text, func() bool {
		exited := m.exited()
		i := strings.Index(m.printed()[m.read:], text)
		if i >= 0 {
			m.read += i + len(text)
		} else if exited {
			m.t.Fatalf("cached migrate exited without printing %q", text)
		}
		return i >= 0
	})
}

func (m *migration) request(line string) { fmt.Fprintln(m.stdin, line) }

// exits waits for the exit code and a text.
func (m *migration) exits(code int, text string) {
	m.t.Helper()
	m.await(text)
	await(m.t, "the exit", m.exited)
	if got := m.cmd.ProcessState.ExitCode(); got != code {
		m.t.Fatalf("exit code %d, want %d", got, code)
	}
}

// patient keeps a busy test machine from aborting a cutover.
const patient = "--max-pause=10s"

// leaderMoved is the reason for a new copy after a source node has been demoted, which a busy machine can cause.
const leaderMoved = "this node no longer leads the partition"

// cutOver cuts over. If a change of leader aborts that, it follows the printed advice.
func (m *migration) cutOver() {
	m.t.Helper()
	for range 4 {
		m.request("cutover")
		await(m.t, "the end of the cutover", func() bool {
			return m.exited() || strings.Contains(m.printed()[m.read:], "The cutover was aborted")
		})
		if m.exited() || !strings.Contains(m.printed()[m.read:], leaderMoved) {
			break
		}
		m.await("The cutover was aborted")
		m.await("caught up")
	}
	m.exits(0, "Cutover complete")
}

// undo runs the commands that the cutover printed.
func (m *migration) undo() {
	for _, line := range regexp.MustCompile(`redis-cli (?:--.* )?-h (\S+) -p (\d+) (.*)`).FindAllStringSubmatch(m.printed(), -1) {
		dial(m.t, line[1]+":"+line[2]).run("%s", line[3])
	}
}
