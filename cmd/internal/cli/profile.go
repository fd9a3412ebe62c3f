package cli

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/pflag"

	"github.com/cachedserver/cached/cmd/internal/profile"
)

// loadProfile applies the profile that --profile or CACHED_PROFILE selects, if any.
func (t *target) loadProfile(flags *pflag.FlagSet) error {
	if !flags.Changed("profile") {
		t.profile = os.Getenv("CACHED_PROFILE")
	}
	return t.applyProfile(flags.Changed("tls"))
}

// applyProfile applies t.profile, if it is set. keepTLS means that a flag has set t.tls.
func (t *target) applyProfile(keepTLS bool) error {
	if t.profile == "" {
		return nil
	}
	p, dir, err := readProfile(t.profile)
	if err != nil {
		return err
	}
	explicit := *t
	explicit.tls = t.tls || p.TLS && (t.insecure || t.authority != "" || t.pin != "" || t.cert != "")
	t.explicit = &explicit
	if !keepTLS {
		t.tls = p.TLS
	}
	return t.useProfile(p.In(dir))
}

// readProfile returns the profile in a file or directory, and the directory that its paths are relative to.
func readProfile(path string) (p profile.Profile, dir string, err error) {
	file := path
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		file = filepath.Join(path, profile.FileName)
		if !exists(file) {
			return p, "", fmt.Errorf("%s does not exist; if an older release wrote the directory, run cached init %s --update", file, shellWord(path))
		}
	}
	p, err = profile.Read(file)
	return p, filepath.Dir(file), err
}

// useProfile takes the address, files and credentials that t lacks from p.
func (t *target) useProfile(p profile.Profile) error {
	t.authority, t.cert, t.key = cmp.Or(t.authority, p.CACert), cmp.Or(t.cert, p.Cert), cmp.Or(t.key, p.Key)
	t.user = cmp.Or(t.username(), p.User)
	file := strings.ReplaceAll(p.PasswordFile, profile.UserPlaceholder, t.user)
	if ofUser := t.user == p.User || file != p.PasswordFile && exists(file); ofUser && !t.hasPasswordOption() {
		t.passwordFile = file
	}
	var candidates []endpoint
	for _, addr := range p.Addrs {
		host, port, err := splitHostPort(addr)
		if err != nil {
			return fmt.Errorf("invalid address in the profile: %w", err)
		}
		e := t.endpoint
		e.host, e.port = cmp.Or(e.host, host), cmp.Or(e.port, port)
		candidates = append(candidates, e)
	}
	if t.endpoint.host != "" {
		candidates = candidates[:1]
	}
	t.setEndpoint(t.bestEndpoint(candidates))
	return nil
}
