package postgres

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/cachedserver/cached/internal/errtext"
)

// Server is one of a group.
type Server struct {
	Group Group
	Name  string // of its directory below the group's
	Log   *slog.Logger
	Out   io.Writer // what PostgreSQL says

	programs string
	owner    *syscall.Credential
}

const (
	look    = 100 * time.Millisecond // how often a server looks whether the other lives
	missing = 3                      // as often it must be gone
)

func (s *Server) dir() string  { return s.Group.socket(s.Name) }
func (s *Server) data() string { return filepath.Join(s.dir(), "data") }

// Run runs the server until ctx ends, as leader or as replica.
func (s *Server) Run(ctx context.Context) (err error) {
	if s.programs, err = Programs(); err != nil {
		return err
	}
	if s.owner, err = owner(); err != nil {
		return err
	}
	if err := s.place(); err != nil {
		return fmt.Errorf("cannot set up the PostgreSQL directory: %w", err)
	}
	if _, err := s.run(ctx, "postgres", "--version"); errors.Is(err, fs.ErrPermission) {
		return errtext.Reword(err, "cannot run postgres in %s: permission denied. Choose a directory that PostgreSQL's OS user can access", s.dir())
	}
	leader, err := s.Group.leads(s.Name)
	if err != nil {
		return fmt.Errorf("cannot determine which PostgreSQL server is the primary: %w", err)
	}
	if leader == s.Name {
		err = s.begin(ctx)
	} else {
		err = s.copy(ctx, leader)
	}
	if err != nil {
		return err
	}
	ended, err := s.start()
	if err != nil {
		return err
	}
	var wg sync.WaitGroup
	defer wg.Wait()
	beside, stop := context.WithCancel(ctx)
	defer stop()
	wg.Go(func() {
		if err := s.attend(beside, leader); beside.Err() == nil {
			s.Log.Error("automatic failover has stopped working; PostgreSQL is still running", "err", err)
		}
	})
	return s.wait(ctx, ended)
}

// attend does what a server does not do by itself: as a replica it takes the place of a
// leader that is gone, and as a leader it goes on alone when its replica is.
func (s *Server) attend(ctx context.Context, leader string) error {
	do := s.create
	if leader != s.Name {
		do = func(ctx context.Context) error { return s.follow(ctx, leader) }
	}
	if err := do(ctx); err != nil {
		return err
	}
	for {
		if err := s.absent(ctx, func() bool { return s.Group.others(s.Name) == 0 }); err != nil {
			return err
		}
		if err := s.confirm(ctx, s.Name, ""); err != nil {
			return err
		}
		s.Log.Info("no PostgreSQL replica is connected; this primary now commits without replication")
		if err := until(ctx, func() (bool, error) { return s.Group.others(s.Name) > 0, nil }); err != nil {
			return err
		}
	}
}

// absent waits until something is gone, each time that it is looked at.
func (s *Server) absent(ctx context.Context, gone func() bool) error {
	times := 0
	return until(ctx, func() (bool, error) {
		times++
		if !gone() {
			times = 0
		}
		return times >= missing, nil
	})
}

// place makes the server's directory, which its user alone may enter. One that is there must
// be a server's.
func (s *Server) place() error {
	entries, _ := os.ReadDir(s.dir())
	for _, e := range entries {
		if e.Name() != "data" && e.Name() != "leader" && !strings.HasPrefix(e.Name(), ".s.PGSQL.") {
			return fmt.Errorf("%s already contains other files, such as %s; choose an empty directory", s.dir(), e.Name())
		}
	}
	if err := os.MkdirAll(s.dir(), 0o700); err != nil || s.owner == nil {
		return err
	}
	above, err := os.Stat(s.Group.Dir)
	if err == nil && above.Mode()&1 == 0 { // the user has to pass
		err = os.Chmod(s.Group.Dir, above.Mode()|1)
	}
	if err != nil {
		return err
	}
	return os.Chown(s.dir(), int(s.owner.Uid), int(s.owner.Gid))
}

// begin makes an empty database, if there is none yet.
func (s *Server) begin(ctx context.Context) error {
	if _, err := os.Stat(filepath.Join(s.data(), "PG_VERSION")); err == nil {
		return nil
	}
	_, err := s.run(ctx, "initdb", "--pgdata", s.data(), "--username", Name, "--auth", "trust", "--locale", "C.UTF-8",
		"--wal-segsize", "1", "--no-sync") // small segments of the log are copied faster
	return err
}

// create makes the database in a server that leads, if there is none yet.
func (s *Server) create(ctx context.Context) error {
	return until(ctx, func() (bool, error) {
		there, err := s.Group.ask(ctx, s.Name, "SELECT count(*) FROM pg_database WHERE datname = '"+Name+"'")
		if err != nil || there == "1" {
			return err == nil, nil // it may still be starting
		}
		_, err = s.Group.ask(ctx, s.Name, "CREATE DATABASE "+Name)
		return err == nil, err
	})
}

// copy takes the leader's data in the place of its own, and will follow it. What a
// former leader had alone was never acknowledged.
func (s *Server) copy(ctx context.Context, leader string) error {
	return until(ctx, func() (bool, error) {
		if _, err := s.Group.ask(ctx, leader, "SELECT 1"); err != nil {
			return false, nil // it starts
		}
		if err := os.RemoveAll(s.data()); err != nil {
			return false, fmt.Errorf("cannot delete the PostgreSQL replica's old data: %w", err)
		}
		_, err := s.run(ctx, "pg_basebackup", "--pgdata", s.data(), "--host", s.Group.socket(leader), "--username", Name,
			"--write-recovery-conf", "--checkpoint", "fast", "--no-sync")
		if err != nil {
			s.Log.Info("cannot copy data from the PostgreSQL primary; retrying", "leader", leader, "err", err)
		}
		return err == nil, nil
	})
}

// start starts the server; ended tells how it ends.
func (s *Server) start() (ended chan error, err error) {
	cmd := exec.Command(filepath.Join(s.programs, "postgres"), "-D", s.data(), "-k", s.dir(),
		"-c", "max_connections=600", // every process has pools for every shard
		"-c", "listen_addresses=", "-c", "unix_socket_permissions=0700",
		"-c", "wal_retrieve_retry_interval=100ms") // a replica looks for its leader so often, and is promoted no faster
	cmd.Dir, cmd.Stdout, cmd.Stderr = s.dir(), s.Out, s.Out
	cmd.SysProcAttr = attributes(s.owner)
	if pid := s.zombie(); pid != "" {
		cmd.Env = append(os.Environ(), "PG_GRANDPARENT_PID="+pid) // as pg_ctl says which process is no server
	}
	ended, started := make(chan error, 1), make(chan error)
	go func() {
		runtime.LockOSThread() // the server dies with this thread
		defer runtime.UnlockOSThread()
		err := cmd.Start()
		started <- err
		if err == nil {
			ended <- cmd.Wait()
		}
	}()
	return ended, <-started
}

// zombie returns the process ID in the socket's lock file if that process is dead and not reaped yet: PostgreSQL
// would take it for a server that runs. A killed server is left to process 1, which may be slow or never do it.
func (s *Server) zombie() string {
	lock, _ := os.ReadFile(filepath.Join(s.dir(), ".s.PGSQL.5432.lock"))
	pid, _, _ := strings.Cut(string(lock), "\n")
	if _, err := strconv.Atoi(pid); err != nil {
		return ""
	}
	if status, _ := os.ReadFile("/proc/" + pid + "/status"); !strings.Contains(string(status), "\nState:\tZ") {
		return ""
	}
	return pid
}

// wait returns when the server has ended, which it is asked for when ctx ends.
func (s *Server) wait(ctx context.Context, ended chan error) error {
	select {
	case err := <-ended:
		if err == nil {
			return errors.New("PostgreSQL exited unexpectedly with status 0")
		}
		return fmt.Errorf("PostgreSQL exited unexpectedly: %w", err)
	case <-ctx.Done():
	}
	bounded, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	if _, err := s.run(bounded, "pg_ctl", "stop", "--pgdata", s.data(), "--mode", "fast", "--wait"); err != nil {
		return err
	}
	return <-ended
}

// follow waits until the leader's process is gone, and takes its place. It may do so
// once the leader commits nothing that this replica has not confirmed.
func (s *Server) follow(ctx context.Context, leader string) error {
	if err := s.synchronise(ctx, leader); err != nil {
		return err
	}
	if err := s.absent(ctx, func() bool { return !s.Group.dials(leader) }); err != nil {
		return err
	}
	s.Log.Warn("the PostgreSQL primary is down; promoting this replica", "leader", leader)
	if err := s.Group.take(s.Name); err != nil {
		return err
	}
	if err := s.confirm(ctx, s.Name, ""); err != nil { // or its first commit waits
		return err
	}
	_, err := s.run(ctx, "pg_ctl", "promote", "--pgdata", s.data(), "--wait")
	return err
}

// synchronise waits until the replica has caught up, and has the leader wait for its
// word at each commit.
func (s *Server) synchronise(ctx context.Context, leader string) error {
	told := false
	return until(ctx, func() (bool, error) {
		state, err := s.Group.ask(ctx, leader, inStep)
		if err != nil || state == "" || state == "sync" {
			return state == "sync", nil
		}
		if !told {
			told = true
			err = s.confirm(ctx, leader, "*")
		}
		return false, err
	})
}

// inStep asks a leader how it stands with its replica: "sync" when it waits for it.
// pg_basebackup also streams the WAL, but is not a replica.
const inStep = "SELECT coalesce(max(sync_state), '') FROM pg_stat_replication WHERE state = 'streaming' AND application_name <> 'pg_basebackup'"

// confirm says whose word a server waits for at each commit.
func (s *Server) confirm(ctx context.Context, server, by string) error {
	_, err := s.Group.ask(ctx, server, "ALTER SYSTEM SET synchronous_standby_names = '"+by+"'", "SELECT pg_reload_conf()")
	return err
}

// until looks again and again whether something is so.
func until(ctx context.Context, so func() (bool, error)) error {
	for {
		if yes, err := so(); yes || err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(look):
		}
	}
}
