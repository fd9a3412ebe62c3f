package auth

import (
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/acl"
	"github.com/cachedserver/cached/server/internal/argv"
)

// CodeNoPermission is the error code of a command that the user's rules deny.
const CodeNoPermission = "NOPERM"

// ErrProtected answers a client that protected mode keeps out.
const ErrProtected = protocol.Error("DENIED cached is running in protected mode, because protected-mode is yes and the default user needs no password. In this mode connections are only accepted from this machine. " +
	"Set a password for the default user (requirepass, or ACL SETUSER default). On a trusted network, you can instead run CONFIG SET protected-mode no.")

const (
	errGenPass   = protocol.Error("ERR ACL GENPASS argument must be the number of bits for the output password, a positive number up to 4096")
	errNoACLFile = protocol.Error("ERR This Redis instance is not configured to use an ACL file. You may want to specify users via the ACL SETUSER command and then issue a CONFIG REWRITE (assuming you have a Redis configuration file set) in order to store users in the Redis configuration.")
	errACLSave   = protocol.Error("ERR There was an error trying to save the ACLs. Please check the server logs for more information")
)

// errInvalidChange adds the error code to a message of package acl.
func errInvalidChange(err error) error { return protocol.Errorf("ERR %s", err) }

func errNoPermission(why string) protocol.Error { return protocol.Errorf(CodeNoPermission+" %s", why) }

// errRevoked answers a command in EXEC that was allowed when it was queued.
func errRevoked(d acl.Denial) error {
	why := map[acl.Reason]string{
		acl.ByCommand:  "no permission to execute the command or subcommand",
		acl.ByKey:      "no permission to touch the specified keys",
		acl.ByDatabase: "no permission to access the database",
		acl.ByChannel:  "no permission to access one of the channels used as argument to the command",
	}[d.Reason]
	return protocol.Errorf("NOPERM ACLs rules changed between the moment the transaction was accumulated and the EXEC call. This command is no longer allowed for the following reason: %s", why)
}

func errScriptDenied(why string) error {
	return protocol.Errorf("ERR ACL failure in script: %s", why)
}

func errNoCategory(name []byte) error {
	return protocol.Errorf("ERR Unknown category '%s'", argv.Cut(name, 128))
}

func errUserNotFound(name []byte) error {
	return protocol.Errorf("ERR User '%s' not found", name)
}

func errCommandNotFound(name []byte) error {
	return protocol.Errorf("ERR Command '%s' not found", name)
}
