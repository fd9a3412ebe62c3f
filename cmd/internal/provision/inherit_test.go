package provision

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/cachedserver/cached/cmd/internal/profile"
	"github.com/cachedserver/cached/server/config"
)

// clusterOf returns a ReadCluster function for nodes with these configuration files.
func clusterOf(err error, files ...string) func(profile.Profile) ([]Settings, []string, error) {
	return func(profile.Profile) (nodes []Settings, _ []string, _ error) {
		for _, text := range files {
			nodes = append(nodes, parseSettings(text))
		}
		return nodes, nil, err
	}
}

// wantText checks that text contains each part, or lacks it if the part starts with "!".
func wantText(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if s, absent := strings.CutPrefix(part, "!"); strings.Contains(text, s) == absent {
			t.Errorf("want %q in:\n%s", part, text)
		}
	}
}

func TestAddedHostGetsMajoritySettingsAndAnyPersistence(t *testing.T) {
	t.Chdir(t.TempDir())
	_, err := runIn(t, Options{Hosts: []string{"a"}})
	check(t, err)
	wantRefusal(t, Options{Hosts: []string{"b"}, ReadCluster: clusterOf(errors.New("WRONGPASS"))}, "--offline")
	wantRefusal(t, Options{Update: true, ReadCluster: clusterOf(ErrUnreachable)}, "no node is reachable")
	const usual = "appendonly no\nmaxmemory 2gb\nzone east\nnode-id a\nencryption-key-file key\nuser ann on"
	r, err := Run(Options{Dir: "out", Days: 1, Hosts: []string{"b"}, ReadCluster: clusterOf(nil, "appendonly yes\nmaxmemory 1gb", usual, usual)})
	check(t, err)
	files := snapshot(t)
	wantText(t, files["out/nodes/b/cached.conf"], "\nappendonly yes\n", "maxmemory 2gb", "node-id b", "encryption-key-file key", "user ann", "!user app", "!east", "!50%")
	wantText(t, fmt.Sprint(r.Warnings), "setting appendonly", "set zone", "that encryption-key-file names")
	wantText(t, files["out/profile.json"]+files["out/"+targetsFile], "a:6379", "b:6379", "a:9121", "b:9121")
}

func TestUnreachableClusterFallsBackToFilesWithWarning(t *testing.T) {
	t.Chdir(t.TempDir())
	files, err := runIn(t, Options{Hosts: []string{"a"}})
	check(t, err)
	check(t, os.WriteFile("out/nodes/a/cached.conf", []byte(files["out/nodes/a/cached.conf"]+"appendonly yes\nsave 1 2\nsave 3 4"), private))
	check(t, os.WriteFile("out/passwords/app", []byte("new"), private))
	r, err := Run(Options{Dir: "out", Days: 1, Hosts: []string{"b"}, ReadCluster: clusterOf(ErrUnreachable)})
	check(t, err)
	wantText(t, snapshot(t)["out/nodes/b/cached.conf"], "\nappendonly yes\n", "!appendonly no", "save 1 2\nsave 3 4\n", fmt.Sprintf("app on #%x ~*", sha256.Sum256([]byte("new"))))
	wantText(t, fmt.Sprint(r.Warnings), "--update")
}

func TestOlderDirectoryGainsProfileAndKeepsNodeNames(t *testing.T) {
	t.Chdir(t.TempDir())
	_, err := runIn(t, Options{Hosts: []string{"a"}})
	check(t, err)
	const path, old = "out/nodes/a/cached.conf", "zone east\nappendonly no\n"
	check(t, os.WriteFile(path, []byte(old), private))
	check(t, os.WriteFile("out/cluster.json", []byte(`{"port": 6379, "bootstrap_hosts": ["a", "b"]}`), public))
	for _, name := range []string{profile.FileName, PrometheusFile, targetsFile} {
		check(t, os.Remove("out/"+name))
	}
	files, err := runIn(t, Options{Update: true, ReadCluster: clusterOf(nil, "node-id x\nappendonly yes")})
	check(t, err)
	wantText(t, files[path], "zone east\nappendonly yes\n", "!node-id")
	wantText(t, files[path+".1"], old)
	wantText(t, files["out/profile.json"]+files["out/"+targetsFile], "a:6379", "a:9121")
	files, err = runIn(t, Options{Hosts: []string{"b", "c"}})
	check(t, err)
	wantText(t, files["out/nodes/b/cached.conf"], "!node-id")
	wantText(t, files["out/nodes/c/cached.conf"], "node-id c")
}

func TestCopiedValuesLoadUnchanged(t *testing.T) {
	s, want := Settings{}, map[string]string{}
	for _, o := range config.New().Origins() {
		if o.Value != "" && !ownSetting.MatchString(o.Name) {
			want[o.Name] = o.Value
		}
	}
	want["sentinel-password"], want["save"] = "a \"b\"\\\n#é'", "1 2 3 4"
	for name, value := range want {
		s.Set(name, value)
	}
	c := config.New()
	check(t, c.Load([]string{"-"}, nil, strings.NewReader(s.applyTo(""))))
	for name, value := range want {
		if got := c.String(name); got != value {
			t.Errorf("%s is %q, want %q", name, got, value)
		}
	}
}
