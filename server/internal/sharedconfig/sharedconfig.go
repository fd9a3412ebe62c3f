// Package sharedconfig manages the state, other than keys, that all nodes of a cluster share: settings,
// users, function libraries, scripts and prefix rules. It also implements the CONFIG command.
//
// Each operation builds a change from the current state and hands it to a backend, which is chosen at
// construction. The standalone backend applies the change immediately. The replicated backend proposes it to
// the metadata group, and every node applies it after the commit. Both return the same validation errors,
// and both return only after the change is in effect on this node.
package sharedconfig

import (
	"log/slog"
	"strings"
	"sync"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/internal/auth"
	"github.com/cachedserver/cached/server/script"
)

// Options are the components to which a Store applies changes. All are required.
type Options struct {
	Config  *config.Config
	Users   *auth.Authority
	Scripts *script.Interpreter
	Journal Journal
	Disk    Disk
	Logger  *slog.Logger
}

// Journal persists function libraries together with the keys.
type Journal interface {
	// RecordLibraries is called after the libraries have changed.
	RecordLibraries()
}

// Disk is the node's persistence.
type Disk interface {
	// CheckDir returns an error if the dir setting must not be written to the configuration file.
	CheckDir() error
	// SetImporting reports that the cluster has started or finished importing data files.
	SetImporting(bool)
}

// Store changes the shared configuration. It is safe for concurrent use.
type Store struct {
	o       Options
	backend backend
}

// backend is the part of a Store that differs between standalone and cluster nodes.
type backend interface {
	// commit applies the change that plan returns, and calls plan again after a conflict.
	// caller is the session that asked for the change, or nil.
	commit(caller auth.Session, plan func() (change, error)) error
	// set changes settings, as described at Store.set.
	set(pairs []string, local bool) error
	// preview validates settings, as described at Store.Preview.
	preview(pairs []string, local bool) (config.Preview, error)
	// stored returns the cluster metadata in effect, which is empty on a standalone node.
	stored() *meta.State
}

// NewStandalone returns the Store of a standalone node.
func NewStandalone(o Options) *Store {
	s := &Store{o: o}
	s.backend = &standalone{store: s}
	return s
}

// standalone is the backend that applies changes immediately.
type standalone struct {
	store *Store
	mu    sync.Mutex // serializes changes
}

func (b *standalone) commit(caller auth.Session, plan func() (change, error)) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	ch, err := plan()
	if err != nil {
		return err
	}
	b.store.apply(&ch, caller)
	return nil
}

func (b *standalone) set(pairs []string, local bool) error {
	return b.store.o.Config.Set(pairs, local)
}

func (b *standalone) preview(pairs []string, local bool) (config.Preview, error) {
	p, err := b.store.o.Config.Preview(pairs, local)
	for i := range p.Steps {
		p.Steps[i].Shared = false
	}
	return p, err
}

func (*standalone) stored() *meta.State { return &meta.State{} }

// ChangeUsers implements auth.Committer.
func (s *Store) ChangeUsers(caller auth.Session, plan func() (auth.Change, error)) error {
	return s.backend.commit(caller, func() (change, error) {
		users, err := plan()
		return change{users: users}, err
	})
}

// set changes the settings in pairs, which alternates names and values. Settings that are not cluster-wide
// change only on this node. local reports whether the request comes from this machine.
func (s *Store) set(pairs []string, local bool) error { return s.backend.set(pairs, local) }

// Preview validates the arguments of CONFIG SET and describes their effect. Its error is a reply.
func (s *Store) Preview(pairs []string, local bool) (config.Preview, error) {
	p, err := s.backend.preview(pairs, local)
	if err != nil {
		return p, errConfigSet(err)
	}
	return p, nil
}

// Save writes the named settings to the configuration file. Its error is a reply.
func (s *Store) Save(names []string) error {
	var kept []config.Kept
	for _, name := range names {
		switch strings.ToLower(name) {
		case "dir":
			if err := s.o.Disk.CheckDir(); err != nil {
				return errConfigSet(err)
			}
		case "user", "requirepass": // a "user default" line would restore the old password
			kept = []config.Kept{{Name: "user", Lines: s.o.Users.ConfigLines()}}
		}
	}
	if err := s.o.Config.Save(names, kept...); err != nil {
		return errConfigSet(err)
	}
	return nil
}

// Stage saves values that take effect at the next start. Its error is a reply.
func (s *Store) Stage(pairs []string) error {
	if err := s.o.Config.Stage(pairs); err != nil {
		return errConfigSet(err)
	}
	return nil
}

// ClusterSettings returns the settings that the cluster stores, or nil on a standalone node. The caller
// must not modify the map.
func (s *Store) ClusterSettings() map[string]string { return s.backend.stored().Settings }

// Reload reads the configuration file again and applies its new values as CONFIG SET would.
func (s *Store) Reload() error {
	pairs, restart, applied, err := s.o.Config.Reload()
	if err != nil {
		return err
	}
	if len(pairs) > 0 {
		err = s.set(pairs, true)
	}
	if err == nil {
		applied()
	}
	if len(restart) > 0 {
		s.o.Logger.Warn("some changed settings require a restart", "settings", strings.Join(restart, " "))
	}
	if err != nil || len(pairs) == 0 {
		return err
	}
	var names []string
	for i := 0; i < len(pairs); i += 2 {
		names = append(names, pairs[i])
	}
	s.o.Logger.Info("settings have changed", "settings", strings.Join(names, " "))
	s.logWarnings()
	return nil
}

func (s *Store) logWarnings() {
	for _, w := range s.o.Config.Warnings() {
		s.o.Logger.Warn(w)
	}
}
