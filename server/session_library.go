package server

import (
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/argv"
	"github.com/cachedserver/cached/server/internal/sentinel"
)

// The topology and the redirects that a client gets depend on its library. Libraries name themselves with
// CLIENT SETINFO and ignore a failure, so the name also counts if the user may not run that command.

// maxLibraryName is longer than the prefix by which any library is recognized.
const maxLibraryName = 64

// library returns the name that the client has claimed, or "".
func (s *session) library() string { return s.identity.Load().claimedLibrary }

// setLibrary runs CLIENT SETINFO LIB-NAME.
func (s *session) setLibrary(name string) {
	s.rename(func(who *identity) { who.libName = name })
	s.claimLibrary(name)
}

// noteForbidden takes the library name from a command that the user may not run.
func (s *session) noteForbidden(cmd *command.Command, args [][]byte) {
	if len(args) == 4 && cmd.FullName() == "client|setinfo" && argv.Is(args[2], "LIB-NAME") {
		s.claimLibrary(string(args[3][:min(len(args[3]), maxLibraryName)]))
	}
}

func (s *session) claimLibrary(name string) {
	s.rename(func(who *identity) { who.claimedLibrary = name })
	if s.viaSentinel.library = sentinel.IsStackExchange(name); s.viaSentinel.library {
		s.expectHandshake()
	}
}
