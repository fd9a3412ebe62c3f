package suite

import (
	"os/exec"
	"syscall"
	"testing"
)

// RunsOnNetwork runs the test as RunsAlone does, in a network of its own that has the given
// addresses: who connects from one of them comes from beyond loopback, and nobody else can
// reach what listens there. It is for tests that begin with Root.
func RunsOnNetwork(t *testing.T, addresses ...string) bool {
	t.Helper()
	if runsAlone(t, func(cmd *exec.Cmd) { cmd.SysProcAttr.Cloneflags |= syscall.CLONE_NEWNET }) {
		return true
	}
	ip := func(words ...string) {
		if out, err := exec.CommandContext(t.Context(), "ip", words...).CombinedOutput(); err != nil {
			t.Fatalf("ip %q: %v\n%s", words, err, out)
		}
	}
	ip("link", "set", "lo", "up")
	for _, a := range addresses {
		ip("addr", "add", a, "dev", "lo")
	}
	return false
}
