// Package migrate moves a running dataset from one Redis-protocol deployment to another.
//
// A migration attaches to the source as a replica, with one link per primary or partition. It
// copies each link's snapshot to the target and then replays the link's commands. On request it
// compares both sides (compare.go) and cuts over (cutover.go).
//
// No replayed command is ever sent twice. If the outcome of a command is unknown, or the source
// cannot resume a link, the attempt ends, and the next attempt clears the target and copies
// everything again. Without Options.FlushTarget, it deletes only keys that this process has written
// (written.go). The target must not expire keys by itself until the cutover (expiry.go).
//
// The package leaves the replication protocol to server/replicate, the storing of values to
// cmd/internal/load, and credentials and TLS to its caller.
package migrate

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/cachedserver/cached/cmd/internal/load"
	"github.com/cachedserver/cached/internal/retention"
)

// Endpoint is one side of a migration.
type Endpoint struct {
	Addr string
	Dial load.Dial // also used for the other nodes of the deployment

	// The options for TLS and authentication in suggested commands. Each starts with a space.
	CachedOptions, RedisCLIOptions string
}

// at returns the endpoint of another node of the same deployment.
func (e Endpoint) at(addr string) Endpoint {
	e.Addr = addr
	return e
}

// Request is an instruction from the operator.
type Request string

// The requests.
const (
	Compare Request = "compare"
	Cutover Request = "cutover"
	Ignore  Request = "ignore" // followed by an address; see Options.IgnoredServers
)

// Ignored returns the address in an Ignore request.
func (r Request) Ignored() (addr string, ok bool) {
	words := strings.Fields(string(r))
	if len(words) != 2 || words[0] != string(Ignore) {
		return "", false
	}
	return words[1], true
}

func (r Request) noun() string {
	if r == Compare {
		return "comparison"
	}
	return "cutover"
}

// Options configure a migration.
type Options struct {
	From, To Endpoint

	// Databases chooses the databases. If it is not nil, the others are left alone on both sides.
	Databases load.Databases

	FlushTarget     bool // delete the target's data instead of requiring an empty target
	SkipSizeCheck   bool
	SkipUnsupported bool // leave out the keys that the target rejects
	Scan            bool // copy once with SCAN and DUMP, without following
	AutoCutover     bool // cut over as soon as the target has caught up
	WritersStopped  bool // the cutover verifies that no client writes, instead of blocking writes

	// IgnoredServers are addresses of replicas or former replicas that a cutover neither checks nor fences.
	IgnoredServers []string

	// Changing is held while a cutover changes the source. If the process exits during that time,
	// only some of the source's servers may refuse writes.
	Changing sync.Locker

	// Confirm, if not nil, is called before the first write, with a function that queries the target.
	// An error ends the migration.
	Confirm func(retention.Ask) error

	MaxPause time.Duration // for which a cutover may pause the source's writers
	Requests <-chan Request

	Print    func(line string) // receives events; it is called from several goroutines
	Progress func(line string) // receives a status line every second
}

// migration is the state that outlives an attempt.
type migration struct {
	Options
	token       string   // the value of the marker key
	sourceAddrs []string // all known nodes of the source
	targetAddrs []string // all known nodes of the target
	claimed     bool     // this process has written to the target
	mayFlush    bool     // the target may be flushed even without a marker
	interrupted Request  // in progress when the last attempt ended, or ""

	written *writtenKeys // by all attempts

	home             int // the database of the marker, and of commands without keys
	retention        *retention.Copy
	spaces           load.Namespaces
	foreignLibraries map[string]string // code by name; the libraries that a shared target had at the start
	ownLibraries     map[string]bool   // those that the migration has loaded there

	replicas   map[string]replicaSet // all that were ever seen, by the address of their primary
	foundFence bool                  // an earlier run left the source fenced
}

// permanentError is a failure that another attempt would not fix.
type permanentError struct{ error }

func permanent(format string, args ...any) error {
	return permanentError{fmt.Errorf(format, args...)}
}

func isPermanent(err error) bool { return errors.As(err, new(permanentError)) }

// maxFailures limits consecutive attempts that fail before they catch up. With AutoCutover it limits
// all attempts, because a cutover that always fails would otherwise copy the source forever.
const maxFailures = 6

// Run migrates until the cutover is complete, a permanent error occurs or ctx is canceled.
func Run(ctx context.Context, o Options) error {
	m := &migration{Options: o, token: rand.Text(), sourceAddrs: []string{o.From.Addr}, targetAddrs: []string{o.To.Addr}, mayFlush: o.FlushTarget}
	m.replicas = map[string]replicaSet{}
	m.retention = &retention.Copy{Warn: func(text string) { m.Print("Warning: the target " + text) }}
	m.chooseHome()
	err := m.run(ctx)
	if err != nil && m.claimed {
		m.reportUnfinished(err)
	}
	return err
}

func (m *migration) run(ctx context.Context) error {
	for failures := 0; ; failures++ {
		caughtUp, err := m.attempt(ctx)
		if caughtUp && !m.AutoCutover {
			failures = 0
		}
		switch {
		case err == nil:
			return nil
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case isPermanent(err) || isAccessError(err) || !m.claimed:
			return err
		case failures+1 == maxFailures:
			return fmt.Errorf("gave up after %d tries: %w", maxFailures, err)
		}
		m.printf("Error: %v\nCopying again from the start.", err)
		if m.interrupted != "" {
			m.printf("The %s was aborted. Type %q to retry when the new copy is ready.", m.interrupted.noun(), m.interrupted)
			m.interrupted = ""
		}
		if err := sleep(ctx, time.Second/2<<failures); err != nil {
			return err
		}
	}
}

func (m *migration) printf(format string, args ...any) { m.Print(fmt.Sprintf(format, args...)) }

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(d):
		return nil
	}
}
