package provision

import (
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/cachedserver/cached/cluster/secret"
	"github.com/cachedserver/cached/internal/textfile"
	"github.com/cachedserver/cached/server/acl"
)

// users are the ACL users of a new cluster.
var users = []struct{ name, rules string }{
	{acl.SharedUser, acl.SharedRules},
	{"backup", "%R~* +ping +backup"},
	{"metrics", "+ping +info +node|status"},
	{"operator", "~* &* +@all"},
}

// PasswordFile returns the file that holds a user's password.
func PasswordFile(dir, user string) string { return filepath.Join(dir, "passwords", user) }

// EnsurePassword returns the password in a user's file. If the file is missing, it first stores a random password there.
func EnsurePassword(dir, user string) (string, error) {
	path := PasswordFile(dir, user)
	r := &run{first: !exists(path)}
	password, err := r.loadSecret(path, rand.Text())
	if err != nil {
		return "", err
	}
	return password, writeFiles(r.files)
}

// access holds the credentials that are the same in every node's configuration.
type access struct {
	secret           string
	sentinelPassword string
	userLines        []string
	hashes           map[string]string // the password rule of each user
}

var passwordRules = regexp.MustCompile(`( #[0-9a-f]{64})+`)

// withPasswords replaces the password hashes in user lines with those of the password files.
func (a access) withPasswords(lines string) (updated string) {
	for line := range strings.Lines(lines) {
		if words := strings.Fields(line); len(words) > 1 && a.hashes[words[1]] != "" {
			line = passwordRules.ReplaceAllString(line, " "+a.hashes[words[1]])
		}
		updated += line
	}
	return updated
}

func (r *run) loadAccess() (a access, err error) {
	if a.secret, err = r.loadSecret(r.path(secretFile), secret.New().Text()); err != nil {
		return a, err
	}
	if _, err := secret.ParseRing(a.secret); err != nil {
		return a, fmt.Errorf("%s: %w", r.path(secretFile), err)
	}
	if r.manifest.SentinelPort != 0 {
		if a.sentinelPassword, err = r.loadSecret(PasswordFile(r.Dir, "sentinel"), rand.Text()); err != nil {
			return a, err
		}
	}
	a.hashes = map[string]string{}
	for _, u := range users {
		password, err := r.loadSecret(PasswordFile(r.Dir, u.name), rand.Text())
		if err != nil {
			return a, err
		}
		a.hashes[u.name] = fmt.Sprintf("#%x", sha256.Sum256([]byte(password)))
		a.userLines = append(a.userLines, fmt.Sprintf("user %s on %s %s", u.name, a.hashes[u.name], u.rules))
	}
	return a, nil
}

// loadSecret returns the secret in a file. The first run stores and returns initial instead.
func (r *run) loadSecret(path, initial string) (string, error) {
	if r.first {
		r.add(path, []byte(initial+"\n"), private)
		return initial, nil
	}
	data, err := textfile.ReadFile(path)
	if err != nil {
		return "", fmt.Errorf("a new node needs the secrets of the existing nodes: %w", err)
	}
	text := strings.TrimRight(string(data), "\r\n")
	if text == "" || strings.Contains(text, "\n") {
		return "", fmt.Errorf("%s must contain exactly one line", path)
	}
	return text, nil
}
