package sharedconfig

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/cachedserver/cached/server/acl"
	"github.com/cachedserver/cached/server/internal/auth"
)

// change is a modification that every node applies.
type change struct {
	settings  map[string]string // values by name, as given to CONFIG SET
	replicas  int               // replicas per partition; 0 if unchanged
	users     auth.Change
	libraries map[string]string // code by name; "" deletes the library
	scripts   map[string]string // text by SHA1

	flushLibraries bool // delete the libraries that the change does not name
	flushScripts   bool // delete all scripts before adding the new ones
}

// isolates reports whether the change uses rules for databases or namespaces, which older nodes cannot read.
func (ch *change) isolates() bool {
	inNamespace := func(library string) bool { return strings.Contains(library, "/") }
	return slices.ContainsFunc(slices.Collect(maps.Values(ch.users)), acl.Isolates) ||
		slices.ContainsFunc(slices.Collect(maps.Keys(ch.libraries)), inNamespace)
}

// apply makes a change on this node. The change has already been validated, so an error is specific
// to this node and is only logged.
func (s *Store) apply(ch *change, caller auth.Session) {
	s.applyReplicas(ch.replicas)
	s.applySettings(ch.settings)
	s.o.Users.Apply(ch.users, caller)
	if len(ch.libraries) > 0 || ch.flushLibraries {
		s.applyLibraries(ch)
	}
	if ch.flushScripts {
		s.o.Scripts.Flush()
	}
	for sha, body := range ch.scripts { // order: scripts are independent
		if _, err := s.o.Scripts.Load(body); err != nil {
			s.o.Logger.Error("this node cannot load a Lua script that is stored in the cluster", "script", sha, "err", err)
		}
	}
}

func (s *Store) applyReplicas(n int) {
	if n == 0 || int64(n) == s.o.Config.Int("replicas") {
		return
	}
	s.o.Logger.Info("changing the \"replicas\" setting on this node to match the cluster", "replicas", n)
	if err := s.o.Config.Put("replicas", strconv.Itoa(n)); err != nil {
		s.o.Logger.Error("internal error: CONFIG GET replicas may return an outdated value on this node; use cached status instead", "err", err)
	}
}

func (s *Store) applySettings(settings map[string]string) {
	if len(settings) == 0 {
		return
	}
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		if err := s.o.Config.Set([]string{name, settings[name]}, true); err != nil {
			s.o.Logger.Error("cannot apply a cluster-wide setting on this node", "setting", name, "err", err)
		}
	}
	s.logWarnings()
}

func (s *Store) applyLibraries(ch *change) {
	var remove, codes []string
	for _, name := range slices.Sorted(maps.Keys(ch.libraries)) {
		if code := ch.libraries[name]; code != "" {
			codes = append(codes, code)
		} else {
			remove = append(remove, name)
		}
	}
	if err := s.o.Scripts.Update(remove, codes, ch.flushLibraries); err != nil {
		s.o.Logger.Error("cannot load the cluster's function libraries on this node", "err", err)
	}
	s.o.Journal.RecordLibraries()
}
