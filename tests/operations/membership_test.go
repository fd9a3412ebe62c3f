package operations

import (
	"bytes"
	"crypto/tls"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/tests/peer"
	"github.com/cachedserver/cached/tests/suite"
)

// far is where the nodes of these tests listen: an address beyond loopback, on a network of the
// test's own.
const far = "192.0.2.1"

// newFarRack starts nodes beyond loopback.
func newFarRack(t *testing.T, program, password string, args ...string) *rack {
	t.Helper()
	r := &rack{t: t, bin: program, host: far}
	r.password.Store(&password)
	r.form(3, append([]string{"--requirepass", password}, args...)...)
	return r
}

// refuses has strangers with these settings try to join until they say why they cannot.
func (r *rack) refuses(remedy string, settings ...string) {
	r.t.Helper()
	stranger := &rack{t: r.t, bin: peer.Binary(r.t), host: far, boxes: slices.Clip(r.boxes[:1])}
	b := stranger.add(settings...)
	defer b.kill()
	for end := time.Now().Add(time.Minute); !b.said("not a member yet", remedy); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(end) {
			r.t.Fatalf("a stranger with %q does not say %q:\n%s", settings, remedy, tail(b.log.String(), 3000))
		}
	}
	if nodes := len(r.boxes[0].status().Nodes); nodes != len(r.boxes) {
		r.t.Errorf("%d nodes", nodes)
	}
}

// steady checks that clients noticed nothing at all.
func (l *load) steady() {
	l.rack.t.Helper()
	l.end()
	l.check(l.rack.boxes[0])
	if n := l.reconnects.Load(); n > 0 {
		l.rack.t.Errorf("%d connections of clients ended", n)
	}
}

// wrote waits until the load has written more.
func (l *load) wrote(more int64) {
	l.rack.t.Helper()
	from := l.acked.Load()
	for end := time.Now().Add(time.Minute); l.acked.Load() < from+more; time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			l.rack.t.Fatal("nothing is written any more")
		}
	}
}

// settled waits until no change of the secret is under way.
func (r *rack) settled() {
	r.t.Helper()
	for _, b := range r.boxes {
		for end := time.Now().Add(time.Minute); ; time.Sleep(20 * time.Millisecond) {
			notes := strings.Join(b.status().Notes, "\n")
			if !strings.Contains(notes, "secret") && !strings.Contains(notes, "can join") {
				break
			}
			if time.Now().After(end) {
				r.t.Fatalf("%s: %s", b.name, notes)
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
	r := &rack{t: t, bin: peer.Binary(t), host: far, args: []string{"--requirepass", "right"}}
	password := "right"
	r.password.Store(&password)
	r.add().awaitReady(time.Minute)
	_, other := r.tool("secret", "--new")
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
		r.refuses(x.remedy, x.settings...)
	}
	if _, err := r.boxes[0].client().Do("CONFIG", "SET", "bus-port-allow", "198.51.100.1"); err != nil {
		t.Fatal(err)
	}
	r.refuses("bus-port-allow", "--requirepass", "right")
}

// TestSecretsAndPasswordsRotateUnderLoad changes the secret that the cluster made itself, then
// the password, then takes a secret that is set, and changes that.
func TestSecretsAndPasswordsRotateUnderLoad(t *testing.T) {
	suite.Root(t)
	if suite.RunsOnNetwork(t, far) {
		return
	}
	r := newFarRack(t, peer.Binary(t), "first")
	l := r.startLoad(6, false)
	l.wrote(1000)
	do := func(b *box, args ...string) { // again while the change before is under way
		t.Helper()
		for end := time.Now().Add(time.Minute); ; time.Sleep(10 * time.Millisecond) {
			_, err := b.client().Do(args...)
			if err == nil {
				break
			}
			if text := err.Error(); !strings.Contains(text, "rotation is already in progress") && !strings.Contains(text, "retry after a second") || time.Now().After(end) {
				t.Fatalf("%q: %v", args, err)
			}
		}
		if !l.ended() {
			l.wrote(1000)
		}
	}
	for _, b := range r.boxes {
		do(b, "NODE", "ROTATESECRET")
	}
	do(r.boxes[0], "ACL", "SETUSER", "default", ">second")
	second := "second"
	r.password.Store(&second)
	do(r.boxes[1], "ACL", "SETUSER", "default", "<first")
	if c, err := peer.Dial(r.boxes[2].addr()); err != nil {
		t.Error(err)
	} else if _, err := c.Do("AUTH", "first"); err == nil {
		t.Error("the former password is taken")
	}
	l.steady()
	r.refuses("same password", "--requirepass", "first")

	secret := func() string {
		exit, out := r.tool("secret", "--new")
		if exit != 0 {
			t.Fatal(out)
		}
		return strings.TrimSpace(out)
	}
	set, next := secret(), secret()
	r.args = append(r.args, "--cluster-secret", set)
	do(r.boxes[0], "FLUSHALL")
	l = r.startLoad(6, false)
	for _, b := range r.boxes {
		b.stop(time.Minute)
		b.start()
		b.awaitReady(2 * time.Minute)
		l.wrote(1000)
	}
	l.end()
	l.check(r.boxes[0])
	r.settled()
	do(r.boxes[0], "FLUSHALL")
	l = r.startLoad(6, false)
	for _, text := range []string{next + " " + set, next} {
		for _, b := range r.boxes {
			do(b, "CONFIG", "SET", "cluster-secret", text)
		}
	}
	l.steady()
	r.refuses("same cluster-secret", "--requirepass", "second", "--cluster-secret", set)
	r.refuses("same password", "--requirepass", "second")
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
	r := newFarRack(t, peer.Binary(t), "secret", "--tls-cluster", "yes", "--tls-cert-file", used+"/cert.pem", "--tls-key-file", used+"/key.pem", "--tls-ca-cert-file", used+"/ca.pem")
	l := r.startLoad(6, false)
	reload := func(setting string) {
		t.Helper()
		for _, b := range r.boxes {
			if _, err := b.client().Do("CONFIG", "SET", setting, filepath.Join(used, map[string]string{"tls-cert-file": "cert.pem", "tls-ca-cert-file": "ca.pem"}[setting])); err != nil {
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
	for _, b := range r.boxes {
		c, err := tls.Dial("tcp", b.at(10000), &tls.Config{InsecureSkipVerify: true, Certificates: []tls.Certificate{served}})
		if err != nil {
			t.Fatal(err)
		}
		if got := c.ConnectionState().PeerCertificates[0].Raw; !bytes.Equal(got, served.Certificate[0]) {
			t.Errorf("%s shows a former certificate", b.name)
		}
		c.Close()
	}
	for _, b := range r.boxes { // connections are made anew, with the new ones alone
		b.stop(time.Minute)
		b.start()
		b.awaitReady(2 * time.Minute)
	}
	cert, err := tls.LoadX509KeyPair(old+"/cert.pem", old+"/key.pem")
	if err != nil {
		t.Fatal(err)
	}
	if c, err := tls.Dial("tcp", r.boxes[0].at(10000), &tls.Config{InsecureSkipVerify: true, Certificates: []tls.Certificate{cert}}); err == nil {
		if _, err := c.Read(make([]byte, 1)); err == nil || !strings.Contains(err.Error(), "certificate") {
			t.Errorf("a former certificate: %v", err)
		}
		c.Close()
	}
}

// earlier is the program of a release: RELEASE names it, else it is built from the history.
func earlier(t *testing.T, commit string) string {
	t.Helper()
	if program := os.Getenv("RELEASE"); program != "" {
		return program
	}
	root, err := peer.Root()
	if err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command("git", "-C", root, "cat-file", "-e", commit+"^{commit}").CombinedOutput(); err != nil {
		t.Skipf("the history does not reach back to %s: %s", commit, out)
	}
	dir := t.TempDir()
	sh := suite.EndWithParent(exec.CommandContext(t.Context(), "sh", "-c", `git -C "$1" archive "$2" | tar x && go build -trimpath -pgo=off -o cached ./cmd/cached`, "sh", root, commit))
	sh.Dir = dir
	if out, err := sh.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return filepath.Join(dir, "cached")
}

// TestAnUpgradeUnderLoadClosesTheCluster puts today's program in the place of one whose bus was open
// to everybody.
func TestAnUpgradeUnderLoadClosesTheCluster(t *testing.T) {
	suite.Root(t)
	t.Setenv("RELEASE", earlier(t, "de90049")) // built here: on that network no module can be downloaded
	if suite.RunsOnNetwork(t, far) {
		return
	}
	r := newFarRack(t, os.Getenv("RELEASE"), "secret")
	l := r.startLoad(6, false)
	l.wrote(1000)
	r.bin = peer.Binary(t)
	for _, b := range r.boxes {
		b.stop(time.Minute)
		b.start()
		b.awaitReady(2 * time.Minute)
		l.wrote(1000)
	}
	l.end()
	l.check(r.boxes[0])
	r.settled()
	r.refuses("same password", "--requirepass", "another")
	r.refuses("same cluster-secret", "--protected-mode", "no")
	for _, b := range r.boxes { // it stays closed, and whole
		b.kill()
	}
	for _, b := range r.boxes {
		b.start()
	}
	r.awaitReady(2 * time.Minute)
	r.refuses("same cluster-secret", "--protected-mode", "no")
}
