package provision

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/server/config"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// runIn runs with the directory "out" and returns all files below the working directory.
func runIn(t *testing.T, o Options) (map[string]string, error) {
	t.Helper()
	o.Dir, o.Days = "out", 30
	if !exists("out/cluster.json") && o.Evict.With(o.EvictDB) == "" {
		o.Evict = config.EvictAll
	}
	_, err := Run(o)
	return snapshot(t), err
}

func snapshot(t *testing.T) map[string]string {
	t.Helper()
	files := map[string]string{}
	check(t, filepath.WalkDir(".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		data, err := os.ReadFile(path)
		files[path] = string(data)
		return err
	}))
	return files
}

func wantRefusal(t *testing.T, o Options, want string) {
	t.Helper()
	before := snapshot(t)
	after, err := runIn(t, o)
	if err == nil || !strings.Contains(err.Error(), want) || !maps.Equal(before, after) {
		t.Fatalf("%+v: error %v, want %q and no changed file", o, err, want)
	}
}

func TestFilesAreValidAndPrivate(t *testing.T) {
	t.Chdir(t.TempDir())
	files, err := runIn(t, Options{Hosts: []string{"A.example", "192.0.2.1", "2001:db8::1"}})
	check(t, err)
	for path, text := range files {
		info, err := os.Stat(path)
		check(t, err)
		if ext := filepath.Ext(path); ext != ".crt" && ext != ".json" && ext != ".yml" && info.Mode() != 0o600 {
			t.Errorf("%s has mode %v", path, info.Mode())
		}
		for _, secret := range []string{"out/ca.key", "out/passwords/operator"} {
			if path != secret && strings.Contains(text, strings.TrimSpace(files[secret])) {
				t.Errorf("%s contains %s", path, secret)
			}
		}
	}
	for _, name := range []string{"a.example", "192.0.2.1", "2001_db8__1"} {
		if r := config.Check([]string{"out/nodes/" + name + "/cached.conf"}, nil, nil); len(r.Faults)+len(r.Warnings) > 0 {
			t.Error(r)
		}
	}
}

func TestInvalidInputChangesNothing(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, host := range []string{"", "..", "../x", "a/b", "a b", "a\nport 1", "-a", "a:6379", "*", "0.0.0.0", "10.0.0.256", "fe80::1%eth0", strings.Repeat("a", 64)} {
		wantRefusal(t, Options{Hosts: []string{"ok", host}}, "not the name or IP address")
	}
	a, b := []string{"a"}, []string{"b"}
	wantRefusal(t, Options{Hosts: []string{"a", "A"}}, "twice")
	wantRefusal(t, Options{Hosts: []string{"a", "localhost"}}, "loopback")
	wantRefusal(t, Options{Hosts: a, Port: 60000}, "--port")
	wantRefusal(t, Options{Hosts: a, CAKey: "key"}, "both")
	wantRefusal(t, Options{Renew: true}, "not created by")
	_, err := runIn(t, Options{Hosts: a})
	check(t, err)
	wantRefusal(t, Options{Hosts: b, Port: 7000}, "uses port 6379")
	wantRefusal(t, Options{Hosts: []string{"a", "b"}, Renew: true}, "certificate of b")
	wantRefusal(t, Options{Hosts: b, CAKey: "out/nodes/a/node.key"}, "must be the unencrypted key")
	wantRefusal(t, Options{Hosts: b, CACert: "out/nodes/a/node.crt"}, "not a CA")
	check(t, os.WriteFile("out/nodes/c", nil, private))
	wantRefusal(t, Options{Hosts: []string{"b", "c"}}, "not a directory")
	check(t, os.Remove("out/passwords/app"))
	wantRefusal(t, Options{Hosts: b}, "needs the secrets")
	check(t, os.Remove("out/cluster.json"))
	wantRefusal(t, Options{Hosts: b}, "already exists")
}

func TestAddingAndRenewingKeepExistingFiles(t *testing.T) {
	t.Chdir(t.TempDir())
	before, err := runIn(t, Options{Hosts: []string{"a"}, Names: []string{"balancer"}})
	check(t, err)
	_, err = runIn(t, Options{Hosts: []string{"a", "b"}})
	check(t, err)
	after, err := runIn(t, Options{Renew: true})
	check(t, err)
	for path, text := range before {
		if filepath.Base(path) == NodeCertFile {
			if after[path] == text {
				t.Errorf("%s was not renewed", path)
			}
			path += ".1"
		}
		if listsHosts := path == "out/profile.json" || path == "out/"+targetsFile; after[path] != text && !listsHosts {
			t.Errorf("%s does not have the original content", path)
		}
	}
	if strings.Contains(after["out/nodes/b/cached.conf"], "bootstrap-expect") {
		t.Error("the added host can bootstrap a cluster")
	}
	for _, dir := range []string{"out/nodes/a/", "out/nodes/b/"} {
		pair, err := tls.LoadX509KeyPair(dir+NodeCertFile, dir+NodeKeyFile)
		check(t, err)
		for _, name := range []string{"a", "b", "balancer"} {
			check(t, pair.Leaf.VerifyHostname(name))
		}
	}
}

func TestRenewalWithNewKeysKeepsNoOldKey(t *testing.T) {
	t.Chdir(t.TempDir())
	before, err := runIn(t, Options{Hosts: []string{"a", "b"}})
	check(t, err)
	after, err := runIn(t, Options{Hosts: []string{"a"}, Renew: true, NewKeys: true})
	check(t, err)

	const replaced, kept = "out/nodes/a/" + NodeKeyFile, "out/nodes/b/" + NodeKeyFile
	for path, text := range after {
		if text == before[replaced] {
			t.Errorf("%s has the old key", path)
		}
	}
	if after[kept] != before[kept] {
		t.Error("the key of a host that was not selected has changed")
	}
	_, err = tls.LoadX509KeyPair("out/nodes/a/"+NodeCertFile, replaced)
	check(t, err)
}

// writeCA writes the chain and key of a CA for *.example to one file. With a nil parent it is a root.
func writeCA(t *testing.T, path string, parent *authority, lifetime time.Duration) *authority {
	t.Helper()
	key, keyPEM, err := newKey()
	check(t, err)
	cert := &x509.Certificate{Subject: pkix.Name{CommonName: path}, IsCA: true, BasicConstraintsValid: true,
		NotAfter: time.Now().Add(lifetime), PermittedDNSDomains: []string{"example"}}
	var issuers []*x509.Certificate
	if parent != nil {
		issuers = parent.chain
	} else {
		parent = &authority{[]*x509.Certificate{cert}, key}
	}
	cert, err = sign(cert, parent.chain[0], key.Public(), parent.key)
	check(t, err)
	ca := &authority{append([]*x509.Certificate{cert}, issuers...), key}
	check(t, os.WriteFile(path, append(keyPEM, encodeCerts(ca.chain)...), private))
	return ca
}

func TestOwnIntermediateCA(t *testing.T) {
	t.Chdir(t.TempDir())
	root := writeCA(t, "root", nil, time.Hour)
	own := writeCA(t, "own", root, time.Hour)
	writeCA(t, "expired", root, -time.Minute)
	hosts := []string{"a.example"}
	check(t, os.WriteFile("rootless", encodeCerts(own.chain[:1]), public))
	wantRefusal(t, Options{Hosts: hosts, CACert: "rootless", CAKey: "own"}, `append the certificate of "CN=root"`)
	wantRefusal(t, Options{Hosts: hosts, CACert: "expired", CAKey: "expired"}, "expired")
	wantRefusal(t, Options{Hosts: []string{"a.test"}, CACert: "own", CAKey: "own"}, "cannot issue")
	_, err := runIn(t, Options{Hosts: hosts, CACert: "own", CAKey: "own"})
	check(t, err)
	check(t, os.Rename("rootless", "out/ca.crt")) // as an older release wrote it
	wantRefusal(t, Options{Renew: true}, "--ca-key")
	wantRefusal(t, Options{Renew: true, CACert: "root", CAKey: "root"}, "would not trust")
	files, err := runIn(t, Options{Renew: true, CAKey: "own"})
	check(t, err)
	for path, text := range files {
		if strings.HasPrefix(path, "out/") && filepath.Base(path) != NodeKeyFile && strings.Contains(text, "PRIVATE KEY") {
			t.Errorf("%s contains a private key", path)
		}
	}
	chain, err := readCerts("out/nodes/a.example/node.crt")
	check(t, err)
	if len(chain) != 2 || !chain[1].Equal(own.chain[0]) || chain[0].NotAfter.After(chain[1].NotAfter) {
		t.Fatal("the certificate must be followed by its CA, and must not outlive it")
	}
	check(t, chain[0].CheckSignatureFrom(chain[1]))
}

func TestOnlyTheFirstRunChoosesColocatedPrefixes(t *testing.T) {
	t.Chdir(t.TempDir())
	wantRefusal(t, Options{Hosts: []string{"a"}, Colocate: []string{"!cache:"}}, "not an exception")
	_, err := runIn(t, Options{Hosts: []string{"a"}, Colocate: []string{"*", "!cache:"}})
	check(t, err)
	wantRefusal(t, Options{Hosts: []string{"b"}, Colocate: []string{"job:"}}, "cached colocate")
	files, err := runIn(t, Options{Hosts: []string{"b"}})
	check(t, err)
	if text := files["out/nodes/b/cached.conf"]; !strings.Contains(text, "\ncolocate \"* !cache:\"\n") {
		t.Errorf("the configuration of an added host lacks the rules:\n%s", text)
	}
}

func TestOnlyCertificateNamesMayBeWildcards(t *testing.T) {
	t.Chdir(t.TempDir())
	wantRefusal(t, Options{Hosts: []string{"*.cache.example"}}, "--hosts")
	for _, name := range []string{"*", "*.example", "a.*.example", "*.*.a.example", "*.10.0.0.1"} {
		wantRefusal(t, Options{Hosts: []string{"a"}, Names: []string{name}}, "--names:")
	}
	_, err := runIn(t, Options{Hosts: []string{"a"}, Names: []string{"*.cache.example"}})
	check(t, err)
	chain, err := readCerts("out/nodes/a/node.crt")
	check(t, err)
	check(t, chain[0].VerifyHostname("any.cache.example"))
}

func TestPlainPortAppliesToEveryHost(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, port := range []int{-1, 6379, 7379, 26379, 65536} {
		wantRefusal(t, Options{Hosts: []string{"a.example"}, Evict: config.EvictNone, PlainPort: port}, "--plain-port must be")
	}
	_, err := runIn(t, Options{Hosts: []string{"a.example"}, PlainPort: 6380})
	check(t, err)
	wantRefusal(t, Options{Hosts: []string{"b.example"}, PlainPort: 6381}, "only to a new cluster")

	files, err := runIn(t, Options{Hosts: []string{"b.example"}})
	check(t, err)
	for _, host := range []string{"a.example", "b.example"} {
		s := parseSettings(files[filepath.Join(NodeDir("out", host), ConfigFile)])
		if s.Get("port") != "6380" || s.Get("tls-port") != "6379" || s.Get("auth-fallback-user") != "app" {
			t.Errorf("%s has the settings %q", host, s)
		}
	}
}
