package stack

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"

	"github.com/cachedserver/cached/cmd/apptier/internal/postgres"
)

// OwnPostgres as Options.DB has a stack start a PostgreSQL of its own: a primary, and a
// replica that takes its place.
const OwnPostgres = "postgres"

// OwnIfInstalled is OwnPostgres where there is a PostgreSQL to start, else "", which means
// SQLite.
func OwnIfInstalled() string {
	if _, err := postgres.Programs(); err != nil {
		return ""
	}
	return OwnPostgres
}

// RoleDatabase is that of the servers of a PostgreSQL of one's own.
const RoleDatabase = "postgres"

// ownServers are its servers; that of a region is the one with its number.
var ownServers = []string{"db-1", "db-2"}

// startDatabase starts the database, or takes the one that is there.
func (s *Stack) startDatabase(ctx context.Context) error {
	if s.options.DB != OwnPostgres {
		if s.options.DB != "" {
			s.DB = s.options.DB
		}
		return nil
	}
	if _, err := postgres.Programs(); err != nil {
		return err
	}
	for i, name := range ownServers {
		dir := filepath.Join(s.Dir, name)
		if _, err := s.launch(Spec{Role: RoleDatabase, Name: name, Region: i + 1, Addr: dir, Args: []string{"--dir", dir}}); err != nil {
			return err
		}
		if err := s.waitServers(ctx, func() bool { return s.Primary() != "" }); err != nil { // the first is the primary
			return err
		}
	}
	s.DB = postgres.Group{Dir: s.Dir}.URL(ownServers...)
	return s.WaitDatabase(ctx)
}

// WaitDatabase waits until a PostgreSQL of one's own has its primary and its replica, and
// commits wait for both.
func (s *Stack) WaitDatabase(ctx context.Context) error {
	return s.waitServers(ctx, func() bool { return postgres.Group{Dir: s.Dir}.Ready(ctx, ownServers...) })
}

// Primary is the name of the server that accepts changes.
func (s *Stack) Primary() string { return postgres.Group{Dir: s.Dir}.Leader() }

// waitServers waits for something that takes all servers that were started.
func (s *Stack) waitServers(ctx context.Context, so func() bool) error {
	var ended *Process
	err := until(ctx, "the database to become ready", func() bool {
		for _, p := range s.By(RoleDatabase) {
			if !p.Running() {
				ended = p
			}
		}
		return ended != nil || so()
	})
	if ended != nil {
		return fmt.Errorf("database server %s exited; its log ends with:\n%s", ended.Name, ended.LogTail())
	}
	return err
}

// mode is that of the directory. The user of PostgreSQL's servers passes through it, who is
// another one when this is root.
func (s *Stack) mode() os.FileMode {
	if s.options.DB == OwnPostgres {
		return 0o711
	}
	return 0o700
}

// databaseFlags tell a process where the database is, and which region it belongs to. Behind
// the first region each has a server beside it, and reads from that.
func (s *Stack) databaseFlags(region int) []string {
	url := s.DB
	if s.options.DB == OwnPostgres && region == 2 {
		url = postgres.Group{Dir: s.Dir}.URLFrom(ownServers[1], ownServers[0])
	}
	return []string{"--database", url, "--region", strconv.Itoa(region), "--database-delay", s.options.DBDelay.String()}
}

// Databases are the servers of a PostgreSQL of one's own.
func (s *Stack) Databases() []*Process { return s.By(RoleDatabase) }

// External tells whether the database is a PostgreSQL that was there.
func (s *Stack) External() bool { return s.options.DB != "" && s.options.DB != OwnPostgres }
