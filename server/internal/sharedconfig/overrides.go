package sharedconfig

import (
	"cmp"
	"maps"
	"strconv"

	"github.com/cachedserver/cached/cluster/remedy"
	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/internal/auth"
)

// Restart rereads the node's files. It reports what a restart would change, and which lines are not in effect.
func (s *Store) Restart() config.Restart {
	result := s.o.Config.Restart()
	next, err := s.o.Config.Next()
	if err != nil {
		return result
	}
	state, settings := s.backend.stored(), map[string]string{}
	maps.Copy(settings, state.Settings)
	if state.Replicas != 0 {
		settings["replicas"] = strconv.Itoa(state.Replicas)
	}
	users, err := s.o.Users.Overrides(next, state.Users)
	if err != nil { // its text may contain a password
		result.Invalid = cmp.Or(auth.File(next), "the users and passwords")
	}
	result.Overrides = append(next.Overrides(settings), users...)
	return result
}

// LogOverrides logs each setting and user that the node loaded at startup, but that is not in effect.
func (s *Store) LogOverrides() {
	state := s.backend.stored()
	for _, o := range append(s.o.Config.Overrides(state.Settings), s.o.Users.StartupOverrides(state.Users)...) {
		log := s.o.Logger.Warn
		if o.Routine {
			log = s.o.Logger.Info
		}
		log(o.Problem(), "remedy", o.Fix(new(remedy.List).Suggest))
	}
}
