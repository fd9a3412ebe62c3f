package release

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/diskspace"
	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// renderUpgrade renders the chart for a release that has the given number of pods and volumes of 2Gi.
func renderUpgrade(t *testing.T, pods int, values string) string {
	t.Helper()
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS(filepath.Join(root, "deploy/helm/cached"))); err != nil {
		t.Fatal(err)
	}
	live := fmt.Sprintf(`{{ define "cached.live" }}{"spec": {"replicas": %d,
		"volumeClaimTemplates": [{"spec": {"resources": {"requests": {"storage": "2Gi"}}}}]}}{{ end }}`, pods)
	if err := os.WriteFile(filepath.Join(dir, "templates/_live.tpl"), []byte(live), 0o644); err != nil {
		t.Fatal(err)
	}
	manifests, err := helmTemplateOf(t, dir, values, "--set", "forceRollout=true") // the check of the rollout finds no pods
	if err != nil {
		t.Fatalf("helm template: %v\n%s", err, manifests)
	}
	return manifests
}

// removalArgs returns the arguments of the hook that removes nodes, or nil if there is no such hook.
func removalArgs(manifests string) []string {
	m := regexp.MustCompile(`(?s:helm.sh/hook: pre-upgrade\n.*?) args:\n((?: +- .*\n)+)`).FindStringSubmatch(manifests)
	if m == nil {
		return nil
	}
	return strings.Fields(strings.NewReplacer(" - ", "", `"`, "").Replace(m[1]))
}

func TestChartRemovesNodesOnlyWhenItScalesDown(t *testing.T) {
	suite.Long(t)
	const remove = "remove --if-member --addr=cached-0.cached-nodes:6379 "
	for values, want := range map[string]string{
		"nodes: 3":                      remove + "cached-3 cached-4",
		"{nodes: 5, image: {tag: new}}": "",
		"nodes: 6":                      "",
		"nodes: 0":                      "",
		"{nodes: 4, tls: {existingSecret: a, authClients: true}, acl: {existingSecret: b, user: admin}, auth: {password: c}}": remove +
			"--user=admin --tls --pin=/etc/cached/tls/tls.crt --cert=/etc/cached/tls/tls.crt --key=/etc/cached/tls/tls.key cached-4",
	} {
		if got := strings.Join(removalArgs(renderUpgrade(t, 5, values)), " "); got != want {
			t.Errorf("%s: the hook runs %q, want %q", values, got, want)
		}
	}
}

func TestChartHookShrinksAClusterAndCanBeRepeated(t *testing.T) {
	suite.Long(t)
	args := removalArgs(renderUpgrade(t, 4, "nodes: 1")) // cached-3 has never joined
	c := testcluster.Run(t, testcluster.Options{Nodes: 3, Password: "secret", Args: []string{"--requirepass", "secret"}, Setup: func(n *testcluster.Node) error {
		n.ID = fmt.Sprint("cached-", n.Index)
		return nil
	}})
	first := c.Node(0)
	const keys = 100
	for i := range keys {
		if _, err := first.Do("SET", peer.Keys20(i), "v"); err != nil {
			t.Fatal(err)
		}
	}
	args[slices.Index(args, "--addr=cached-0.cached-nodes:6379")] = "--addr=" + first.Addr()
	for _, want := range []string{"cached-2 was removed", "cached-2 is not a member"} {
		hook := exec.CommandContext(t.Context(), first.Binary, args...)
		hook.Env = append(os.Environ(), "CACHED_PASSWORD=secret")
		if out, err := hook.CombinedOutput(); err != nil || !strings.Contains(string(out), want) {
			t.Fatalf("%q: error %v, want %q in:\n%s", args, err, want, out)
		}
		c.Node(1).Kill()
		c.Node(2).Kill()
	}
	if got, err := first.Do("DBSIZE"); err != nil || fmt.Sprint(got) != fmt.Sprint(keys) {
		t.Errorf("DBSIZE = %v, %v; want %d", got, err, keys)
	}
	if _, err := first.Do("CONFIG", "SET", "replicas", "1"); err != nil {
		t.Errorf("the last node cannot change the metadata: %v", err)
	}
}

func TestChartVolumeFitsTheMemoryAndKeepsItsSize(t *testing.T) {
	suite.Long(t)
	manifests, err := helmTemplate(t, "evictDb: 1")
	if err != nil {
		t.Fatal(err, manifests)
	}
	gibibytes := func(field string) (n int64) {
		_, value, _ := strings.Cut(manifests, field)
		if _, err := fmt.Sscanf(value, "%dGi", &n); err != nil {
			t.Fatalf("%s: %v", field, err)
		}
		return n << 30
	}
	// maxmemory is half of the limit, and the file system may take a tenth of the volume.
	if got, want := gibibytes("storage: ")*9/10, diskspace.Needed(gibibytes(" memory: ")/2); got < want {
		t.Errorf("a new release has %d MiB, want at least %d MiB", got>>20, want>>20)
	}
	for values, want := range map[string]string{"": "{storage: 2Gi}", "storage: {size: 5Gi}": "{storage: 5Gi}"} {
		if got := renderUpgrade(t, 3, values); !strings.Contains(got, want) {
			t.Errorf("an upgrade with the values %q lacks %s:\n%s", values, want, got)
		}
	}
}
