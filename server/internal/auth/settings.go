package auth

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/cachedserver/cached/cluster/atrest"
	"github.com/cachedserver/cached/internal/errtext"
	"github.com/cachedserver/cached/server/acl"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/config"
)

// File returns the path of the ACL file, or "" if none is configured.
func File(cfg *config.Config) string {
	path := cfg.String("aclfile")
	if path == "" || filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(cfg.String("dir"), path)
}

// Validate returns the error with which New would reject the users of a configuration.
func Validate(cfg *config.Config, table *command.Table, keys *atrest.Ring) error {
	_, err := configuredUsers(cfg, table, keys)
	return err
}

// newUsers returns a set that holds only the default user.
func newUsers(cfg *config.Config, table *command.Table) *acl.Users {
	users := acl.New(table)
	users.AllowChannels(cfg.String("acl-pubsub-default") == "allchannels")
	return users
}

// configuredUsers builds the users from requirepass and either the user directives or the ACL file.
// It fails if the node would be open to everybody. The set is never nil, even with an error.
func configuredUsers(cfg *config.Config, table *command.Table, keys *atrest.Ring) (*acl.Users, error) {
	users := newUsers(cfg, table)
	users.SetDefaultPassword(cfg.String("requirepass"))
	lines, file := cfg.Lines("user"), File(cfg)
	if len(lines) > 0 && file != "" {
		return users, errors.New("users are defined both in the configuration and in the aclfile. Remove either the user directives or the aclfile setting")
	}
	if err := users.Declare(lines); err != nil {
		return users, err
	}
	if file != "" {
		if _, err := users.Load(file, keys); err != nil {
			return users, startupFileError(file, err)
		}
	}
	if !users.Default().Rules().Open() {
		return users, nil
	}
	if cfg.String("requirepass") != "" {
		cfg.Warn(unusedPasswordWarning(file))
	}
	return users, cfg.Exposed()
}

// startupFileError describes an error of acl.Users.Load, which wraps a cause only if it cannot read the file.
func startupFileError(file string, err error) error {
	switch cause := errors.Unwrap(err); {
	case errors.Is(cause, fs.ErrNotExist):
		return fmt.Errorf("cannot read the aclfile %s: %w. Create the file (an empty file is valid), or set aclfile to another path", file, cause)
	case errors.Is(cause, atrest.ErrDamaged):
		return errtext.Reword(cause, "cannot decrypt the aclfile %s because it is corrupt or truncated. Replace it with an intact copy, which may be in plain text", file)
	case cause != nil:
		return fmt.Errorf("cannot read the aclfile %s: %w", file, cause)
	}
	return fmt.Errorf("cannot load the aclfile: %w", err)
}

// unusedPasswordWarning explains that the definition of the default user overrides requirepass.
func unusedPasswordWarning(file string) string {
	where := "a user line in the configuration"
	if file != "" {
		where = "the aclfile " + file
	}
	return "requirepass has no effect: " + where + " defines the default user without a password. Set a password with `user default on >PASSWORD ~* &* +@all`, or disable the user with `user default off`"
}

// FollowConfig registers the callbacks that apply later changes to requirepass and the ACL settings.
func (a *Authority) FollowConfig() {
	a.config.OnChanges([]string{"requirepass"}, a.applyPassword)
	a.config.OnChanges([]string{"acl-pubsub-default", "acllog-max-len"}, a.applySettings)
}

func (a *Authority) applySettings() error {
	a.users.AllowChannels(a.config.String("acl-pubsub-default") == "allchannels")
	a.denials.SetMax(int(a.config.Int("acllog-max-len")))
	return nil
}

// applyPassword makes requirepass the default user's password, unless that would expose the node.
func (a *Authority) applyPassword() error {
	password := a.config.String("requirepass")
	if password == "" && a.defaultUser.Rules().Enabled() {
		if err := a.config.Exposed(); err != nil {
			return err
		}
	}
	a.users.SetDefaultPassword(password)
	return nil
}

// ConfigLines returns the user directives that CONFIG REWRITE stores. There are none if an ACL file
// is configured. The default user is omitted if requirepass alone defines it.
func (a *Authority) ConfigLines() []string {
	if File(a.config) != "" {
		return nil
	}
	plain := acl.New(a.table)
	plain.SetDefaultPassword(a.config.String("requirepass"))
	lines := a.users.Lines()
	for i, line := range lines {
		if line == plain.Lines()[0] {
			return append(lines[:i:i], lines[i+1:]...)
		}
	}
	return lines
}
