package chaos

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

var _ testbed = (*nemesis)(nil)

func (n *nemesis) request(i int, words ...string) (protocol.Reply, outcome) {
	c, err := dial(n.cluster.Node(i).Addr())
	if err != nil {
		return protocol.Reply{}, nothing
	}
	defer c.close()
	c.waits = 1500 * time.Millisecond // a probe must end in time for several status checks during a fault
	r, err := c.do(words...)
	return r, judge(r, err)
}

func (n *nemesis) status(i int) *cluster.Status {
	s, err := n.cluster.Node(i).Status()
	if err != nil {
		return nil
	}
	return s
}

func (n *nemesis) changeMetadata(i int) bool {
	_, o := n.request(i, "ACL", "SETUSER", "auditor", "off")
	return o == done
}

func (n *nemesis) killNode(i int) { n.cluster.Node(i).Kill() }

func (n *nemesis) startNode(i int) error {
	for j := range n.cluster.Size() {
		if n.wires != nil {
			n.wires.Restore(i, j)
		}
	}
	return n.cluster.Node(i).Start()
}

// cutPower cuts the links first, because a machine without power does not close its connections.
func (n *nemesis) cutPower(nodes []int) error {
	err := n.cut(nodes, n.running())
	for _, i := range nodes {
		n.killNode(i)
	}
	for _, i := range nodes {
		err = errors.Join(err, n.changeBootID(i), tearWAL(nil, n.cluster.Node(i).Dir()))
	}
	return err
}

func (n *nemesis) suspend(i int, d time.Duration) error {
	if err := n.cluster.Node(i).Pause(); err != nil {
		return err
	}
	time.Sleep(d)
	return n.cluster.Node(i).Resume()
}

func (n *nemesis) hangDisk(i int) (undo, error) {
	return hold(`fsfreeze -f "$0"`, `fsfreeze -u "$0"`, n.cluster.Node(i).Dir())
}

func (n *nemesis) slowDisk(i int) (undo, error) {
	return repeat(10*time.Millisecond, func() error {
		thaw, err := n.hangDisk(i)
		if err != nil {
			return err
		}
		time.Sleep(slowDiskLatency)
		return thaw()
	}), nil
}

func (n *nemesis) fillDisk(i int) (undo, error) {
	ballast := filepath.Join(n.cluster.Node(i).Dir(), "ballast")
	f, err := os.Create(ballast)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	block := make([]byte, 1<<20)
	for _, size := range []int{len(block), 1 << 10} {
		for err = nil; err == nil; {
			_, err = f.Write(block[:size])
		}
		if !errors.Is(err, syscall.ENOSPC) {
			return nil, err
		}
	}
	return func() error { return os.Remove(ballast) }, nil
}

func (n *nemesis) dropPackets(i, percent int) (undo, error) {
	return func() error { return n.wires.DropPackets(i, 0) }, n.wires.DropPackets(i, percent)
}

// hold runs the shell command begin, and end when it is undone. A separate process runs both, so
// end also runs if the test is killed. The commands get the arguments as $0, $1 and so on.
func hold(begin, end string, args ...string) (undo, error) {
	script := fmt.Sprintf(`trap "" PIPE; { %s; } >&2 && { echo; cat; %s; }`, begin, end)
	c := suite.OwnGroup(exec.Command("sh", append([]string{"-c", script}, args...)...))
	var stderr strings.Builder
	c.Stderr = &stderr
	in, inErr := c.StdinPipe()
	out, outErr := c.StdoutPipe()
	if err := errors.Join(inErr, outErr); err != nil {
		return nil, err
	}
	if err := c.Start(); err != nil {
		return nil, err
	}
	release := func() error {
		in.Close()
		if err := c.Wait(); err != nil {
			return fmt.Errorf("%s: %w: %s", script, err, stderr.String())
		}
		return nil
	}
	if _, err := out.Read(make([]byte, 1)); err != nil {
		return nil, errors.Join(release(), err)
	}
	return release, nil
}

// clockFile holds the settings of a node's clocks. See testdata/wallclock.go.
func clockFile(n *testcluster.Node) string { return n.Dir() + ".clock" }

func writeClockOffset(n *testcluster.Node, offset time.Duration) error {
	f, err := os.OpenFile(clockFile(n), os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	return errors.Join(binary.Write(f, binary.NativeEndian, offset), f.Close())
}

func (n *nemesis) setClock(i int, offset time.Duration) error {
	return writeClockOffset(n.cluster.Node(i), offset)
}

// settableClockBinary builds cached with clocks that setClock and setClockRate can change. A build overlay adds
// them, so the released binary has no such hook. It returns "" if CACHED_BIN selects another binary.
func settableClockBinary(t testing.TB) string {
	if os.Getenv("CACHED_BIN") != "" {
		return ""
	}
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatalf("cannot build cached with a settable clock: %v", err)
		}
	}
	root, err := peer.Root()
	check(err)
	const options = "server.Options{"
	dir, original := t.TempDir(), filepath.Join(root, "cmd/internal/node/serve.go")
	source, err := os.ReadFile(original)
	check(err)
	if strings.Count(string(source), options) != 1 {
		check(fmt.Errorf("%s must contain %q once", original, options))
	}
	edited, overlay, binary := filepath.Join(dir, "serve.go"), filepath.Join(dir, "overlay.json"), filepath.Join(dir, "cached")
	check(os.WriteFile(edited, []byte(strings.Replace(string(source), options, options+"WallClock: settableWallClock(), OpenBus: openDriftingBus, ", 1)), 0o600))
	replace, err := json.Marshal(map[string]any{"Replace": map[string]string{
		original: edited,
		filepath.Join(filepath.Dir(original), "wallclock.go"): filepath.Join(root, "tests/chaos/testdata/wallclock.go"),
	}})
	check(err)
	check(os.WriteFile(overlay, replace, 0o600))
	// Unlike go build, go run caches the linked binary.
	build := suite.EndWithParent(exec.Command("go", "run", "-overlay", overlay, "-exec", "cp", "./cmd/cached", binary))
	build.Dir = root
	if out, err := build.CombinedOutput(); err != nil {
		check(fmt.Errorf("%w: %s", err, out))
	}
	return binary
}

// canInject reports whether this machine has the permissions and programs that a fault needs.
func (n *nemesis) canInject(f *machineFault) bool {
	switch {
	case f.cause == clockCause:
		return n.cluster.Node(0).Binary != os.Getenv("CACHED_BIN")
	case f.name == "hungDisk" || f.name == "slowDisk":
		return n.wires != nil && len(n.wires.unmounts) == n.cluster.Size()
	case f.name == "packetLoss":
		return n.wires != nil && n.wires.DropPackets(0, 0) == nil
	}
	return n.wires != nil || f.cause == slowCause
}

// failMachine injects a machine fault, or a pause if that is impossible here or would lose data.
func (n *nemesis) failMachine(f *machineFault, d time.Duration) error {
	nodes := f.victims(n.running(), n.rnd)
	if f.scope == anyNodes && !n.setup.keepsData(f, nodes) {
		nodes = nodes[:1]
	}
	if !n.canInject(f) || !n.setup.keepsData(f, nodes) {
		n.notes.fault("pause")
		return n.pause()
	}
	return n.auditor.strike(f, nodes, d, n.rnd)
}
