package operations

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/port"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// haproxy runs the shipped configuration. Only its addresses are changed.
type haproxy struct {
	addr    string
	process *peer.Process
}

func startHAProxy(t *testing.T, nodes []*testcluster.Node) *haproxy {
	t.Helper()
	program, err := exec.LookPath("haproxy")
	if err != nil && os.Getenv("CI") == "" {
		t.Skip("haproxy is not installed: run make peers")
	}
	noError(t, err)
	shipped, err := os.ReadFile("../../deploy/haproxy/haproxy.cfg")
	noError(t, err)

	h := &haproxy{addr: port.Addr(t)}
	config := regexp.MustCompile(`(?m)(^ +server cache-.*\n)+`).ReplaceAllString(string(shipped), "NODES")
	config = regexp.MustCompile(`127\.0\.0\.1:\d+`).ReplaceAllStringFunc(config, func(addr string) string {
		if addr == "127.0.0.1:7479" {
			return h.addr
		}
		return port.Addr(t) // the web tier is not used
	})
	servers := ""
	for _, n := range nodes {
		servers += fmt.Sprintf("    server %s %s port %s\n", n.ID, n.Addr(), port.Of(n.HTTPAddr()))
	}
	config = strings.ReplaceAll(config, "NODES", servers)
	dir := t.TempDir()
	noError(t, os.WriteFile(filepath.Join(dir, "haproxy.cfg"), []byte(config), 0o600))
	h.process, err = peer.Launch(peer.Spec{Name: "haproxy", Bin: program, Args: []string{"-db", "-f", "haproxy.cfg"}, Dir: dir}, h.addr)
	noError(t, err)
	t.Cleanup(func() {
		if h.process.Kill(); t.Failed() {
			t.Log(h.process.Log())
		}
	})
	return h
}

// outages returns how often HAProxy has lost its last ready node.
func (h *haproxy) outages() int {
	return strings.Count(h.process.Log(), "backend 'cached' has no server available")
}
