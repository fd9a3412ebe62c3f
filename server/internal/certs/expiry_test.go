package certs

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
)

func TestExpiryCoversEveryRoleAndOnlyLoadedFiles(t *testing.T) {
	now := time.Now().Truncate(time.Second)
	issue := func(hours time.Duration) string {
		dir := t.TempDir()
		peer.AuthorityUntil(t, dir, now.Add(hours*time.Hour))
		return dir
	}
	bus, client := issue(4), issue(2)
	f := newFixture(t, "--tls-client-cert-file", client+"/cert.pem", "--tls-client-key-file", client+"/key.pem", "--tls-ca-cert-dir", issue(3), "--tls-cluster", "yes",
		"--tls-cluster-cert-file", bus+"/cert.pem", "--tls-cluster-key-file", bus+"/key.pem", "--tls-cluster-ca-cert-file", issue(5)+"/cert.pem")
	expect := func(hours ...time.Duration) {
		t.Helper()
		f.Reload()
		set := f.Expiry()
		for i, r := range set.Roles() {
			if left := r.NotAfter.Sub(now); left != hours[i]*time.Hour || r.Serial != "01" {
				t.Errorf("%s: serial %q expires in %v, want %d hours", r.Field, r.Serial, left, hours[i])
			}
		}
	}
	writeChain := func(to string, dirs ...string) {
		var chain []byte
		for _, dir := range dirs {
			cert, err := os.ReadFile(filepath.Join(dir, "cert.pem"))
			if err != nil {
				t.Fatal(err)
			}
			chain = append(chain, cert...)
		}
		if err := os.WriteFile(filepath.Join(to, "cert.pem"), chain, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	peer.AuthorityUntil(t, f.dir, now.Add(9*time.Hour))
	expect(9, 2, 3, 4, 5)
	writeChain(bus, bus, issue(1)) // an intermediate CA
	expect(9, 2, 3, 4, 1)
	writeChain(f.dir, issue(99)) // does not match the key
	expect(9, 2, 3, 4, 1)
}

func TestReloadNeverUndoesAChangeOfTheCertificate(t *testing.T) {
	now, f := time.Now().Truncate(time.Second), newFixture(t)
	dirs := []string{t.TempDir(), t.TempDir()}
	for i, dir := range dirs {
		peer.AuthorityUntil(t, dir, now.AddDate(0, 0, 1+i))
	}
	for round := range 300 {
		var reloading sync.WaitGroup
		reloading.Go(f.Reload)
		runtime.Gosched()

		dir := dirs[round%2]
		err := errors.Join(f.cfg.Set([]string{"tls-cert-file", dir + "/cert.pem", "tls-key-file", dir + "/key.pem"}, true), f.Load())
		reloading.Wait()
		if got, want := f.Expiry().Server.NotAfter, now.AddDate(0, 0, 1+round%2); err != nil || !got.Equal(want) {
			t.Fatalf("round %d: the certificate expires at %v, want %v: %v", round, got, want, err)
		}
	}
}
