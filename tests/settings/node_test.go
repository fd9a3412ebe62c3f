//go:build unix

package settings

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

func TestMain(m *testing.M) {
	code := m.Run()
	peer.Clean()
	os.Exit(code)
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// options describes nodes that take all settings from their files, because a flag would
// override both SIGHUP and CONFIG REWRITE.
func options(t *testing.T, nodes int, conf string) testcluster.Options {
	o := testcluster.Options{Nodes: nodes, Binary: peer.Binary(t), Config: "maxmemory 32mb\n" + conf}
	if nodes == 1 {
		o.Mode = testcluster.Standalone
	}
	o.Setup = func(n *testcluster.Node) error {
		n.Wrap = func(argv []string) []string {
			for i := 2; i < len(argv) && n.Process() == nil; i += 2 {
				noError(t, edit(n, strings.TrimPrefix(argv[i], "--"), argv[i+1]))
			}
			return argv[:2]
		}
		return nil
	}
	return o
}

// directive returns a line of a configuration file.
func directive(name, value string) string {
	if table.Ref(name).Setting().FileOnly && name != "include" {
		return name + " " + value + "\n"
	}
	return fmt.Sprintf("%s %q\n", name, value)
}

// edit replaces a setting in the node's configuration file.
func edit(n *testcluster.Node, name, value string) error {
	old, err := os.ReadFile(n.ConfigFile)
	if err != nil {
		return err
	}
	var text []byte
	for line := range strings.Lines(string(old)) {
		// Each line of client-output-buffer-limit sets only the classes that it names.
		if !strings.HasPrefix(line, name+" ") || name == "client-output-buffer-limit" {
			text = append(text, line...)
		}
	}
	return os.WriteFile(n.ConfigFile, append(text, directive(name, value)...), 0o600)
}

// eventually polls until check succeeds, and returns its last error after a minute.
func eventually(check func() error) error {
	deadline := time.Now().Add(time.Minute)
	for pause := time.Millisecond; ; pause = min(2*pause, 100*time.Millisecond) {
		if err := check(); err == nil || time.Now().After(deadline) {
			return err
		}
		time.Sleep(pause)
	}
}

// sighup reloads the node's file. If the node does not apply the change, it returns the log line
// that explains why.
func sighup(n *testcluster.Node) (refused string, err error) {
	offset := len(n.Log())
	if err := n.Signal(syscall.SIGHUP); err != nil {
		return "", err
	}
	err = eventually(func() error {
		for line := range strings.Lines(n.Log()[offset:]) {
			switch {
			case !strings.HasSuffix(line, "\n"):
			case strings.Contains(line, "settings have changed"):
				return nil
			case strings.Contains(line, needsRestart), strings.Contains(line, "cannot reload the configuration"):
				refused = line
				return nil
			}
		}
		return errors.New("the node logged no result of SIGHUP")
	})
	return refused, err
}

// configGet returns the values of settings by name.
func configGet(c *peer.Client, names ...string) (map[string]string, error) {
	reply, err := c.Do(append([]string{"CONFIG", "GET"}, names...)...)
	pairs, _ := reply.([]any)
	got := map[string]string{}
	for i := 0; i+1 < len(pairs); i += 2 {
		got[fmt.Sprint(pairs[i])] = fmt.Sprint(pairs[i+1])
	}
	return got, err
}

// fixtures returns a directory with the files that listedValues names.
func fixtures(t *testing.T) string {
	dir := t.TempDir()
	noError(t, os.Mkdir(filepath.Join(dir, "tls"), 0o700))
	peer.Authority(t, filepath.Join(dir, "tls"))
	noError(t, os.WriteFile(filepath.Join(dir, "empty"), nil, 0o600))
	noError(t, os.WriteFile(filepath.Join(dir, "keys"), []byte(strings.Repeat("5a", 32)+"\n"), 0o600))
	return dir
}
