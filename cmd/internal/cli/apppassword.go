package cli

import (
	"cmp"
	"crypto/rand"
	"crypto/sha256"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/namespace"
)

func newAppPasswordCommand() *cobra.Command {
	var c appChange
	var revoke bool
	cmd := &cobra.Command{
		Use:   "password NAME",
		Short: "Give an application a new password without downtime",
		Long: `Add a random password to an application, and print its URLs. The old passwords keep working.
When all clients use the new one, run the command with --revoke-old. Open connections stay logged in.`,
		Example: `  cached app password shop
  cached app password shop --revoke-old`,
		Args: cobra.ExactArgs(1),
	}
	cmd.Flags().BoolVar(&revoke, "revoke-old", false, "add no password, and revoke all except the newest")
	return c.subcommand(cmd, func([]string) error {
		if err := c.mustExist(); err != nil {
			return err
		}
		if len(c.app.Hashes) == 0 {
			return fmt.Errorf("the application has no password yet; run %s", c.command("app", "add", c.name))
		}
		if revoke {
			return c.revokeOldPasswords()
		}

		password, err := c.addPassword()
		if err != nil {
			return err
		}
		c.finish("changed")
		c.writeURLs(password)
		fmt.Fprintf(c.std.out, "When all clients use it, run %s\n", c.command("app", "password", c.name, "--revoke-old"))
		return c.settleUser(c.name)
	})
}

func (c *appChange) revokeOldPasswords() error {
	old := len(c.app.Hashes) - 1
	if err := c.setUser("resetpass", "#"+c.app.Hashes[old]); err != nil {
		return err
	}
	c.finish("revoked")
	fmt.Fprintf(c.std.out, "Only the newest password of %s is valid. Revoked: %d.\n", c.name, old)
	return c.settleUser(c.name)
}

// addPassword applies some rules, and then adds a random password. The server sees only its hash.
func (c *appChange) addPassword(rules ...string) (string, error) {
	password := rand.Text()
	return password, c.setUser(append(rules, fmt.Sprintf("#%x", sha256.Sum256([]byte(password))))...)
}

// writeURLs prints the URLs with a new password, or with a placeholder if that is empty.
func (c *appChange) writeURLs(password string) {
	scheme, app := "redis", c.outcome.App
	if c.usesTLS() {
		scheme = "rediss"
	}
	url := func(db int) string {
		return fmt.Sprintf("%s://%s:%s@%s/%d", scheme, c.name, cmp.Or(password, "PASSWORD"), c.a.addr, db)
	}

	shown := namespace.Databases{State: app.StateDB, Cache: app.CacheDB}
	if s := c.all.status; s != nil && s.Feature < meta.FeatureRelease13 { // some nodes know only the stored numbers
		shown = namespace.Databases{}
	}
	app.Password, app.StateURL, app.CacheURL = password, url(shown.Shown(app.StateDB)), url(shown.Shown(app.CacheDB))

	fmt.Fprintf(c.std.out, "  Jobs, sessions and locks: %s\n  Cache:                    %s\n", app.StateURL, app.CacheURL)
	if password != "" {
		fmt.Fprintln(c.std.out, "Store the password now, because it cannot be shown again.")
	}
	if len(c.all.nodes) > 1 {
		fmt.Fprintln(c.std.out, "A URL with one host fails with that host. In production, use the same user and databases with Sentinel or a load balancer.")
	}
}
