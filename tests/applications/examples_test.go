package applications

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// TestConnectionExamples runs the examples of docs/develop/connecting.md, unchanged, on the setup that
// the page recommends, and with TLS on a node from cached init.
func TestConnectionExamples(t *testing.T) {
	suite.Applications(t)
	t.Parallel()
	const password = "example-password"
	c := testcluster.Run(t, testcluster.Options{
		Nodes: 3, Mode: testcluster.Bootstrap, Password: password,
		Args: []string{"--port-mode", "standalone", "--requirepass", password, "--maxmemory", "32mb"},
	})
	url := "CACHE_URL=redis://:" + password + "@" + c.Node(0).Addr()
	secure := startInitNode(t)("app")

	for _, example := range []struct {
		language string
		command  func(t *testing.T, file string) (argv, env []string)
	}{
		{"go", func(t *testing.T, file string) (argv, env []string) {
			return []string{buildCompat(t, file)}, nil
		}},
		{"js", func(t *testing.T, file string) (argv, env []string) {
			return []string{"node", file}, []string{nodePath(t)}
		}},
		{"python", func(t *testing.T, file string) (argv, env []string) {
			return []string{python(t, "python3-redis", "redis"), file}, nil
		}},
		{"ruby", func(t *testing.T, file string) (argv, env []string) {
			needsLibrary(t, "ruby-redis", "ruby", "-e", `require "redis"`)
			return []string{"ruby", file}, nil
		}},
		{"php", func(t *testing.T, file string) (argv, env []string) {
			needsLibrary(t, "php-redis", "php", "-r", "new Redis();")
			return []string{"php", file}, nil
		}},
	} {
		t.Run(example.language, func(t *testing.T) {
			dir := t.TempDir()
			file := filepath.Join(dir, "example."+example.language)
			check(t, os.WriteFile(file, []byte(connectionExample(t, example.language)), 0o600))
			argv, env := example.command(t, file)
			check(t, c.AwaitHealthy(patience))
			_, err := c.Node(1).Do("DEL", "greeting")
			check(t, err)
			if got := run(t, dir, append(env, url), argv[0], argv[1:]...).wait(); got != "hello" {
				t.Errorf("the example printed %q, want hello", got)
			}
			if got := run(t, dir, append(env, secure...), argv[0], argv[1:]...).wait(); got != "hello" {
				t.Errorf("with TLS, the example printed %q, want hello", got)
			}
			if got, err := c.Node(1).Do("EXISTS", "greeting"); err != nil || got != int64(1) {
				t.Errorf("EXISTS greeting = %v, %v; want 1", got, err)
			}
		})
	}
}

// connectionExample returns the page's first code block in a language.
func connectionExample(t *testing.T, language string) string {
	t.Helper()
	page, err := os.ReadFile("../../docs/develop/connecting.md")
	check(t, err)
	_, rest, found := strings.Cut(string(page), "```"+language+"\n")
	if !found {
		t.Fatalf("the page has no %s example", language)
	}
	code, _, _ := strings.Cut(rest, "```")
	return code
}

// needsLibrary calls missing unless a command that loads the library succeeds.
func needsLibrary(t *testing.T, debian, name string, args ...string) {
	t.Helper()
	if out, err := exec.Command(name, args...).CombinedOutput(); err != nil {
		missing(t, "%s cannot load its Redis client; Debian's package is %s: %v: %s", name, debian, err, out)
	}
}
