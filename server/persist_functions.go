package server

import (
	"github.com/cachedserver/cached/server/persist"
	"github.com/cachedserver/cached/server/script"
)

// functionStore is the functions, which are no keys, but are kept with them: in snapshots, and
// in the journals of the engine.
type functionStore struct{ srv *Server }

// Codes are the codes of all libraries.
func (l functionStore) Codes() (codes [][]byte) {
	for _, lib := range l.srv.scripts.Libraries() {
		codes = append(codes, []byte(lib.Code))
	}
	return codes
}

// Load takes a library that a file holds.
func (l functionStore) Load(code []byte) error {
	_, err := l.srv.scripts.Define(string(code), script.Replace)
	return err
}

// Flush deletes all libraries.
func (l functionStore) Flush() error {
	l.srv.scripts.UndefineAll()
	return nil
}

// keepLibraries puts the libraries into the journals, if there are any.
func (srv *Server) keepLibraries() {
	if srv.engine.Journaled() {
		persist.RecordFunctions(srv.engine, functionStore{srv}.Codes())
	}
}
