package scripting

import (
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/persist"
	"github.com/cachedserver/cached/server/script"
)

// LibraryStore implements persist.Functions for the libraries of this node alone.
type LibraryStore struct{ Interpreter *script.Interpreter }

// Codes returns the source of every library.
func (l LibraryStore) Codes() (codes [][]byte) {
	for _, lib := range l.Interpreter.Libraries() {
		codes = append(codes, []byte(lib.Code))
	}
	return codes
}

// Load adds or replaces a library.
func (l LibraryStore) Load(code []byte) error {
	_, err := l.Interpreter.Define(string(code), script.Replace)
	return err
}

// Flush deletes all libraries.
func (l LibraryStore) Flush() error {
	l.Interpreter.UndefineAll()
	return nil
}

// Record writes all libraries to the engine's journals, if it has any.
func (l LibraryStore) Record(e *engine.Engine) {
	if e.Journaled() {
		persist.RecordFunctions(e, l.Codes())
	}
}

// SharedLibraryStore implements persist.Functions for the libraries of all nodes.
type SharedLibraryStore struct {
	LibraryStore
	Catalog Catalog
}

// Load adds or replaces a library on all nodes.
func (l SharedLibraryStore) Load(code []byte) error {
	_, err := l.Catalog.LoadLibrary(string(code), script.Replace)
	return err
}

// Flush deletes all libraries on all nodes.
func (l SharedLibraryStore) Flush() error {
	return l.Catalog.RestoreLibraries(nil, script.Replace, true)
}
