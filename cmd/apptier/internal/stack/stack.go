// Package stack runs Darkroom as processes: web servers, cached nodes, workers and the
// front, all of them this program in other roles. Up starts it at a stage (stages.go
// has the list) and waits until pages are served; Grow adds the next one while visitors are
// served. What runs can be killed, stopped and restarted, which is what the operations
// page and the drills do; Close ends it all.
//
// By gives the processes of a role, and FreePort a port.
//
// A child holds the other end of a pipe, so that it does not outlive its parent
// however that ends.
package stack

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/cachedserver/cached/cmd/apptier/internal/autoscale"
	"github.com/cachedserver/cached/cmd/apptier/internal/database"
	"github.com/cachedserver/cached/cmd/apptier/internal/geodns"
	"github.com/cachedserver/cached/cmd/apptier/internal/logs"
	"github.com/cachedserver/cached/cmd/apptier/internal/session"
)

// Options says what is started.
type Options struct {
	Dir        string // logs and the database; "": a temporary one, removed by Close
	Stage      int    // as in Stages; 0: two web servers and three cache nodes
	Cache      string // URL of a cache to use instead of an embedded one
	CacheDB    int    // its database for cached values; 0: the one in the URL
	DB         string // URL of a PostgreSQL, or OwnPostgres; "": SQLite
	Space      string // what keys begin with
	Port       int    // of the front; the others follow. 0, or taken: free ones
	Photos     int    // default 240
	MaxMemory  string // of a node; default 64mb
	DBDelay    time.Duration
	SessionTTL time.Duration
	CacheWait  time.Duration // the cache may take so long to answer a web server; default 750ms
	Faults     bool          // web servers can be told to fail
	Open       bool          // the embedded cluster lets everybody in, and nothing is encrypted: to compare
	GeoDNS     bool          // gdnsd routes the simulated visitors

	Workers autoscale.Limits // of each region; default DefaultWorkers
}

// Password is that of all accounts.
const Password = "darkroom"

// Roles of this program's processes.
const (
	roleWeb    = "web"
	roleWorker = "worker"
	roleEdge   = "edge"
	roleNode   = "cached"
)

// Stack is what runs.
type Stack struct {
	Front *Process
	Ops   string // host:port that the front looks for the operations page at
	Dir   string
	DB    string // SQLite's file, or a URL

	options Options
	temp    bool
	ports   ports
	db      *database.DB

	databaseID string   // differs between any two databases
	lock       *os.File // see lockDir

	logFile *logs.Writer // of this process
	log     *slog.Logger

	life       context.Context // ends in Close
	end        context.CancelFunc
	background sync.WaitGroup // the supervisors, and the workers that they are removing

	resharding sync.Mutex
	resizing   sync.Mutex // held while workers are added or removed

	mu        sync.Mutex // guards what follows
	processes []*Process // in the order in which they were started, without the front
	stage     int
	preparing int  // region that visitors are kept from; 0: none
	cached    bool // a cache is used
	closed    bool
}

// Up starts all. After an error nothing runs.
func Up(ctx context.Context, o Options) (*Stack, error) {
	s := &Stack{options: defaults(o), Dir: o.Dir}
	s.life, s.end = context.WithCancel(context.Background())
	if err := s.up(ctx); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

func defaults(o Options) Options {
	if o.Stage == 0 {
		o.Stage = stageOfDrills
	}
	if o.Space == "" && o.Cache == "" {
		o.Space = "darkroom:" // all that web servers and workers may use, but for sessions
	}
	if o.Cache == "" {
		o.CacheDB = embeddedCacheDB
	}
	if o.Workers == (autoscale.Limits{}) {
		o.Workers = DefaultWorkers()
	}
	if o.Photos == 0 {
		o.Photos = 240
	}
	if o.MaxMemory == "" {
		o.MaxMemory = "64mb"
	}
	if o.CacheWait == 0 {
		o.CacheWait = 750 * time.Millisecond
	}
	if o.SessionTTL == 0 {
		o.SessionTTL = 2 * time.Hour
	}
	return o
}

func (s *Stack) up(ctx context.Context) error {
	stage, err := stageNumbered(s.options.Stage)
	if err != nil {
		return err
	}
	if _, err := geodns.Program(); err != nil && s.options.GeoDNS {
		return err
	}
	if err := s.place(); err != nil {
		return err
	}
	if err := s.secure(); err != nil {
		return err
	}
	if err := s.startDatabase(ctx); err != nil {
		return err
	}
	if err := s.seed(ctx); err != nil {
		return err
	}
	if err := s.open(); err != nil {
		return err
	}
	if err := s.resetCaches(stage); err != nil {
		return fmt.Errorf("cannot delete the cache nodes' old data: %w", err)
	}
	return s.reach(ctx, s.options.Stage)
}

// place makes the directory.
func (s *Stack) place() (err error) {
	if s.Dir == "" {
		s.temp = true
		s.Dir, err = os.MkdirTemp("", "darkroom-")
	} else {
		s.Dir, err = filepath.Abs(s.Dir)
		err = firstError(err, os.MkdirAll(s.Dir, s.mode()))
	}
	s.DB = filepath.Join(s.Dir, "darkroom.db")
	for _, key := range []string{filepath.Join(s.Dir, sessionKey), s.PurgeTokenFile()} {
		if _, there := os.Stat(key); err == nil && there != nil {
			err = os.WriteFile(key, []byte(rand.Text()), 0o600)
		}
	}
	if err == nil {
		err = s.lockDir()
	}
	if err != nil {
		return fmt.Errorf("cannot set up the data directory: %w", err)
	}
	s.logFile = logs.NewWriter(s.Dir, "ops")
	s.log = slog.New(slog.NewJSONHandler(s.logFile, nil))
	return nil
}

// LogWriter returns the log of this process, which is searched with those of its children.
func (s *Stack) LogWriter() io.Writer { return s.logFile }

// sessionKey is the file with which web servers sign sessions before there is a cache.
const sessionKey = "session.key"

func firstError(errs ...error) error {
	for _, err := range errs {
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *Stack) seed(ctx context.Context) error {
	db, err := database.Open(ctx, database.Options{File: s.DB})
	if err != nil {
		return err
	}
	s.db = db
	if err := firstError(db.Seed(ctx, s.options.Photos, session.HashPassword(Password)), s.endOutages(ctx)); err != nil {
		return err
	}

	// The salt of the passwords is chosen at random when a database is created.
	first, err := db.Account(ctx, database.HandleOf(0))
	s.databaseID, _, _ = strings.Cut(first.Password, "$")
	return err
}

// DataFlags tell a process of this program where the database and the cache of its
// region are.
func (s *Stack) DataFlags(region int) []string {
	return slices.Concat(s.databaseFlags(region), s.accessFlags(), s.cacheFlags(region), []string{"--uploads", s.Pictures()})
}

func (s *Stack) cacheFlags(region int) []string {
	return []string{"--cache", s.Cache(region), "--cache-db", strconv.Itoa(s.CacheDB()),
		"--cache-timeout", s.options.CacheWait.String(), "--space", s.options.Space}
}

// Pictures returns the directory of the image files.
func (s *Stack) Pictures() string { return filepath.Join(s.Dir, "uploads") }

// Photos is how many a new database has.
func (s *Stack) Photos() int { return s.options.Photos }

// Space is what keys begin with.
func (s *Stack) Space() string { return s.options.Space }

// Cache is the URL of a region's cache; "" as long as there is none.
func (s *Stack) Cache(region int) string {
	s.mu.Lock()
	cached := s.cached
	s.mu.Unlock()
	if cached && s.options.Cache != "" {
		return s.options.Cache
	}
	var addrs []string
	for _, p := range s.In(region, roleNode) {
		addrs = append(addrs, p.Addr)
	}
	if len(addrs) == 0 {
		return ""
	}
	return s.Scheme() + strings.Join(addrs, ",")
}

// errClosed: the stack ends while something is to be started.
var errClosed = errors.New("cannot start a process: the site is shutting down")

// launch adds a process. After an error it is not there.
func (s *Stack) launch(spec Spec) (*Process, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return nil, errClosed
	}
	if spec.Region == 0 {
		spec.Region = 1
	}
	if spec.Name == "" {
		spec.Name = s.name(spec.Role)
	}
	p := &Process{Spec: spec, dir: s.Dir, args: spec.Args}
	if err := p.Start(); err != nil {
		return nil, err
	}
	s.processes = append(s.processes, p)
	return p, nil
}

// name is the next one of a role. s.mu is held.
func (s *Stack) name(role string) string {
	n := 1
	for _, p := range s.processes {
		if p.Role == role {
			n++
		}
	}
	return role + "-" + strconv.Itoa(n)
}

// forget drops a process that has ended for good.
func (s *Stack) forget(p *Process) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.processes = slices.DeleteFunc(s.processes, func(have *Process) bool { return have == p })
	s.ports.release(portOf(p.Addr))
}

// By are the processes of a role, in the order in which they were added.
func (s *Stack) By(role string) (list []*Process) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range s.processes {
		if p.Role == role {
			list = append(list, p)
		}
	}
	return list
}

// In are the processes of a role in a region.
func (s *Stack) In(region int, role string) []*Process {
	return slices.DeleteFunc(s.By(role), func(p *Process) bool { return p.Region != region })
}

// Nodes are those of the embedded cache; none with a cache from outside.
func (s *Stack) Nodes() []*Process { return s.By(roleNode) }

// Workers are the processes that make pictures.
func (s *Stack) Workers() []*Process { return s.By(roleWorker) }

// Webs are the web servers.
func (s *Stack) Webs() []*Process { return s.By(roleWeb) }

// All are the processes in the order in which they were started, without the front.
func (s *Stack) All() []*Process {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.processes)
}

// URL is where the site is.
func (s *Stack) URL() string { return "http://" + s.Front.Addr }

// FreePort returns a port that nobody listens at, and that is given to no other process.
// With --port it is that one and offset, if that is free.
func (s *Stack) FreePort(offset int) (int, error) { return s.port(offset, 0) }

func (s *Stack) port(offset int, distances ...int) (int, error) {
	want := 0
	if s.options.Port > 0 {
		want = s.options.Port + offset
	}
	return s.ports.take(want, distances...)
}

// Dump ends all processes, with what they were doing in their logs: first those that
// ask others.
func (s *Stack) Dump() {
	for _, p := range slices.Backward(append(s.All(), s.Front)) {
		p.Dump()
		<-p.Done()
	}
}

// Close ends all processes: the front, those that ask others, and then those that are
// asked. Nodes are killed: their write-ahead logs are complete, and there is nobody left to
// hand their partitions to.
func (s *Stack) Close() error {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.end()
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	var err error
	if s.Front != nil {
		err = s.Front.Stop(ctx)
	}
	if s.db != nil {
		err = firstError(err, s.db.Close())
	}
	var askers, asked []*Process
	for _, p := range s.All() {
		if p.Role == roleNode || p.Role == RoleDatabase {
			asked = append(asked, p)
		} else {
			askers = append(askers, p)
		}
	}
	for _, list := range [][]*Process{askers, asked} {
		var wg sync.WaitGroup
		for _, p := range list {
			if p.Role == roleNode {
				p.Kill()
			}
			wg.Go(func() { p.Stop(ctx) }) //nolint:errcheck // killed then
		}
		wg.Wait()
	}
	s.background.Wait()
	if s.log != nil {
		err = firstError(err, s.logFile.Close())
	}
	if s.lock != nil {
		s.lock.Close()
	}
	if s.temp {
		err = firstError(err, os.RemoveAll(s.Dir))
	}
	return err
}
