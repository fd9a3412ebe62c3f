package session

import (
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/argv"
	"github.com/cachedserver/cached/server/internal/batch"
	"github.com/cachedserver/cached/server/internal/sentinel"
)

// The topology and the redirects that a client gets depend on its library. Libraries name themselves with
// CLIENT SETINFO and ignore a failure, so the name also counts if the user may not run that command.

// maxLibraryName is longer than the prefix by which any library is recognized.
const maxLibraryName = 64

// anyKeyLibrary is the name with which the Go SDK asks the cluster port to behave as the client port does. The SDK
// then needs only the addresses in the slot map, and uses the map only to save a hop.
const anyKeyLibrary = "cached-go(any-key)"

// isSDK reports whether the client is the Go SDK.
func (s *session) isSDK() bool { return s.library() == "cached-go" || s.library() == anyKeyLibrary }

// library returns the name that the client has claimed, or "".
func (s *session) library() string { return s.caller.Identity().ClaimedLibrary }

// setLibrary runs CLIENT SETINFO LIB-NAME.
func (s *session) setLibrary(name string) {
	s.caller.Rename(func(who *batch.Identity) { who.LibName = name })
	s.claimLibrary(name)
}

// noteForbidden takes the library name from a command that is refused, by an ACL or because the node is busy.
func (s *session) noteForbidden(cmd *command.Command, args [][]byte) {
	if len(args) == 4 && cmd.FullName() == "client|setinfo" && argv.Is(args[2], "LIB-NAME") {
		s.claimLibrary(string(args[3][:min(len(args[3]), maxLibraryName)]))
	}
}

func (s *session) claimLibrary(name string) {
	s.caller.Rename(func(who *batch.Identity) { who.ClaimedLibrary = name })
	if name == anyKeyLibrary {
		s.caller.AllowAnyKey()
	}
	if s.viaSentinel.library = sentinel.IsStackExchange(name); s.viaSentinel.library {
		s.expectHandshake()
	}
}
