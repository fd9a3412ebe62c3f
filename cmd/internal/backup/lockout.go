package backup

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
)

// warnOfLockout reports, before anything is written, that the restore will revoke the caller's credentials.
func (d *Destination) warnOfLockout(b *Backup) {
	if !d.Replace || d.KeysOnly || d.Databases != nil || d.server.Cached == "" {
		return
	}
	caller := cmp.Or(d.User, defaultUser)
	hash := fmt.Sprintf("#%x", sha256.Sum256([]byte(d.Password)))
	for _, line := range b.Shared.Users {
		name, rules := userOf(string(line))
		switch words := strings.Fields(rules); {
		case name != caller || passwordless(rules):
		case slices.Contains(words, "off"):
			d.Notice("this restore will disable your own user " + name + ". To keep the current users, use --keys-only")
		case !slices.Contains(words, hash):
			d.Notice("this restore will replace the password of your own user " + name + " with the one in the backup. To keep the current users, use --keys-only")
		}
	}
}
