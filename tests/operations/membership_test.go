package operations

import (
	"bytes"
	"crypto/tls"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// far is where the nodes of these tests listen: an address beyond loopback, on a network of the
// test's own.
const far = "192.0.2.1"

// farOptions returns the options of three nodes that listen beyond loopback and require a password.
func farOptions(password string, args ...string) testcluster.Options {
	o := options(3, append([]string{"--requirepass", password}, args...)...)
	o.Host, o.Password = far, password
	return o
}

// checkJoinRefused has strangers with these settings try to join until they say why they cannot.
func checkJoinRefused(t *testing.T, r *testcluster.Cluster, remedy string, settings ...string) {
	t.Helper()
	b := testcluster.Prepare(t, testcluster.Options{Nodes: 2, Host: far, Args: settings}).Node(1)
	noError(t, b.Start("--join", r.Node(0).BusAddr(), "--log-format", "json"))
	defer b.Kill()
	for end := time.Now().Add(time.Minute); !b.Logged("cannot join the cluster yet", remedy); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("a stranger with %q does not say %q", settings, remedy)
		}
	}
	if nodes := len(mustStatus(t, r.Node(0)).Nodes); nodes != r.Size() {
		t.Errorf("%d nodes", nodes)
	}
}

// steady checks that clients noticed nothing at all.
func (l *load) steady() {
	l.t.Helper()
	l.end()
	l.check(l.cluster.Node(0))
	if n := l.reconnects.Load(); n > 0 {
		l.t.Errorf("%d connections of clients ended", n)
	}
}

// wrote waits until the load has written more.
func (l *load) wrote(more int64) {
	l.t.Helper()
	from := l.acked.Load()
	for end := time.Now().Add(time.Minute); l.acked.Load() < from+more; time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			l.t.Fatal("nothing is written any more")
		}
	}
}

// awaitSecretRotation waits until no change of the secret is under way.
func awaitSecretRotation(t *testing.T, r *testcluster.Cluster) {
	t.Helper()
	for _, b := range r.Nodes() {
		for end := time.Now().Add(time.Minute); ; time.Sleep(20 * time.Millisecond) {
			notes := strings.Join(mustStatus(t, b).Notes, "\n")
			if !strings.Contains(notes, "secret") && !strings.Contains(notes, "can join") {
				break
			}
			if time.Now().After(end) {
				t.Fatalf("%s: %s", b.ID, notes)
			}
		}
	}
}

// TestRefusedNodesReadTheRemedy joins with each kind of mistake.
func TestRefusedNodesReadTheRemedy(t *testing.T) {
	suite.Root(t)
	if suite.RunsOnNetwork(t, far) {
		return
	}
	certificates := t.TempDir()
	peer.Authority(t, certificates)
	r := testcluster.Prepare(t, testcluster.Options{Nodes: 1, Host: far, Password: "right"})
	noError(t, r.Node(0).Start("--requirepass", "right"))
	noError(t, r.Node(0).AwaitReady(time.Minute))
	_, other := tool(t, "secret", "--new")
	for _, x := range []struct {
		remedy   string
		settings []string
	}{
		{"same password", []string{"--requirepass", "wrong"}},
		{"same password", []string{"--protected-mode", "no"}},
		{"same cluster-secret", []string{"--requirepass", "right", "--cluster-secret", strings.TrimSpace(other)}},
		{"cluster-name", []string{"--requirepass", "right", "--cluster-name", "other"}},
		{"choose another", []string{"--requirepass", "right", "--node-id", "n1"}},
		{"tls-cluster must be the same", []string{"--requirepass", "right", "--tls-cluster", "yes", "--tls-cert-file", certificates + "/cert.pem",
			"--tls-key-file", certificates + "/key.pem", "--tls-ca-cert-file", certificates + "/cert.pem"}},
	} {
		checkJoinRefused(t, r, x.remedy, x.settings...)
	}
	if _, err := r.Node(0).Client(t).Do("CONFIG", "SET", "bus-port-allow", "198.51.100.1"); err != nil {
		t.Fatal(err)
	}
	checkJoinRefused(t, r, "bus-port-allow", "--requirepass", "right")
}

// TestSecretsAndPasswordsRotateUnderLoad changes the secret that the cluster made itself, then
// the password, then takes a secret that is set, and changes that.
func TestSecretsAndPasswordsRotateUnderLoad(t *testing.T) {
	suite.Root(t)
	if suite.RunsOnNetwork(t, far) {
		return
	}
	r := testcluster.Run(t, farOptions("first"))
	l := startLoad(t, r, 6, false)
	l.wrote(1000)
	do := func(b *testcluster.Node, args ...string) { // again while the change before is under way
		t.Helper()
		for end := time.Now().Add(time.Minute); ; time.Sleep(10 * time.Millisecond) {
			_, err := b.Client(t).Do(args...)
			if err == nil {
				break
			}
			if text := err.Error(); !strings.Contains(text, "rotation is already in progress") && !strings.Contains(text, "still use the current cluster-secret") || time.Now().After(end) {
				t.Fatalf("%q: %v", args, err)
			}
		}
		if !l.ended() {
			l.wrote(1000)
		}
	}
	for _, b := range r.Nodes() {
		do(b, "NODE", "ROTATESECRET")
	}
	do(r.Node(0), "ACL", "SETUSER", "default", ">second")
	r.SetPassword("second")
	do(r.Node(1), "ACL", "SETUSER", "default", "<first")
	if c, err := peer.Dial(r.Node(2).Addr()); err != nil {
		t.Error(err)
	} else if _, err := c.Do("AUTH", "first"); err == nil {
		t.Error("the former password is taken")
	}
	l.steady()
	checkJoinRefused(t, r, "same password", "--requirepass", "first")

	secret := func() string {
		exit, out := tool(t, "secret", "--new")
		if exit != 0 {
			t.Fatal(out)
		}
		return strings.TrimSpace(out)
	}
	set, next := secret(), secret()
	for _, b := range r.Nodes() {
		b.Args = append(b.Args, "--cluster-secret", set)
	}
	do(r.Node(0), "FLUSHALL")
	l = startLoad(t, r, 6, false)
	for _, b := range r.Nodes() {
		noError(t, b.Restart())
		l.wrote(1000)
	}
	l.end()
	l.check(r.Node(0))
	awaitSecretRotation(t, r)
	do(r.Node(0), "FLUSHALL")
	l = startLoad(t, r, 6, false)
	for _, text := range []string{next + " " + set, next} {
		for _, b := range r.Nodes() {
			do(b, "CONFIG", "SET", "cluster-secret", text)
		}
	}
	l.steady()
	checkJoinRefused(t, r, "same cluster-secret", "--requirepass", "second", "--cluster-secret", set)
	checkJoinRefused(t, r, "same password", "--requirepass", "second")
}

// TestCertificatesRotateUnderLoad replaces those of the nodes, authority included.
func TestCertificatesRotateUnderLoad(t *testing.T) {
	suite.Root(t)
	if suite.RunsOnNetwork(t, far) {
		return
	}
	old, next, used := t.TempDir(), t.TempDir(), t.TempDir()
	peer.Authority(t, old)
	_, served := peer.Authority(t, next)
	write := func(name string, from ...string) {
		t.Helper()
		var all []byte
		for _, f := range from {
			b, err := os.ReadFile(f)
			if err != nil {
				t.Fatal(err)
			}
			all = append(all, b...)
		}
		temporary := filepath.Join(used, "new")
		if err := errors.Join(os.WriteFile(temporary, all, 0o600), os.Rename(temporary, filepath.Join(used, name))); err != nil {
			t.Fatal(err)
		}
	}
	write("ca.pem", old+"/cert.pem")
	write("cert.pem", old+"/cert.pem")
	write("key.pem", old+"/key.pem")
	r := testcluster.Run(t, farOptions("secret", "--tls-cluster", "yes", "--tls-cert-file", used+"/cert.pem", "--tls-key-file", used+"/key.pem", "--tls-ca-cert-file", used+"/ca.pem"))
	l := startLoad(t, r, 6, false)
	reload := func(setting string) {
		t.Helper()
		for _, b := range r.Nodes() {
			if _, err := b.Client(t).Do("CONFIG", "SET", setting, filepath.Join(used, map[string]string{"tls-cert-file": "cert.pem", "tls-ca-cert-file": "ca.pem"}[setting])); err != nil {
				t.Fatal(err)
			}
			l.wrote(1000)
		}
	}
	write("ca.pem", old+"/cert.pem", next+"/cert.pem")
	reload("tls-ca-cert-file")
	write("key.pem", next+"/key.pem")
	write("cert.pem", next+"/cert.pem")
	reload("tls-cert-file")
	write("ca.pem", next+"/cert.pem")
	reload("tls-ca-cert-file")
	l.steady()
	for _, b := range r.Nodes() {
		c, err := tls.Dial("tcp", b.BusAddr(), &tls.Config{InsecureSkipVerify: true, Certificates: []tls.Certificate{served}})
		if err != nil {
			t.Fatal(err)
		}
		if got := c.ConnectionState().PeerCertificates[0].Raw; !bytes.Equal(got, served.Certificate[0]) {
			t.Errorf("%s shows a former certificate", b.ID)
		}
		c.Close()
	}
	for _, b := range r.Nodes() { // connections are made anew, with the new ones alone
		noError(t, b.Restart())
	}
	cert, err := tls.LoadX509KeyPair(old+"/cert.pem", old+"/key.pem")
	if err != nil {
		t.Fatal(err)
	}
	if c, err := tls.Dial("tcp", r.Node(0).BusAddr(), &tls.Config{InsecureSkipVerify: true, Certificates: []tls.Certificate{cert}}); err == nil {
		if _, err := c.Read(make([]byte, 1)); err == nil || !strings.Contains(err.Error(), "certificate") {
			t.Errorf("a former certificate: %v", err)
		}
		c.Close()
	}
}
