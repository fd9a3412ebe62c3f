package suite

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"
)

// NewerServers are programs of Redis 8 and Valkey 9 or later, by release ("Redis8.8"): on the PATH, or
// where `make peers` puts them. Without any the test is skipped.
func NewerServers(t testing.TB) map[string]string {
	t.Helper()
	bins := FindNewerServers()
	if len(bins) == 0 {
		t.Skip("no server of Redis 8 or Valkey 9 to compare with: make peers installs them where there is micromamba")
	}
	return bins
}

// FindNewerServers is NewerServers for callers outside tests. The result may be empty.
func FindNewerServers() map[string]string {
	folders := filepath.SplitList(os.Getenv("PATH"))
	if cache, err := os.UserCacheDir(); err == nil {
		more, _ := filepath.Glob(filepath.Join(cache, "cached-peers", "*", "bin")) // a malformed pattern matches nothing
		folders = append(folders, more...)
	}
	release := regexp.MustCompile(`(Redis|Valkey) server v=((?:8|9|\d\d)\.\d+)`)
	bins := map[string]string{}
	for _, folder := range folders {
		for _, name := range []string{"redis-server", "valkey-server"} {
			bin := filepath.Join(folder, name)
			if out, err := exec.Command(bin, "--version").Output(); err == nil {
				if m := release.FindStringSubmatch(string(out)); m != nil {
					bins[m[1]+m[2]] = bin
				}
			}
		}
	}
	return bins
}
