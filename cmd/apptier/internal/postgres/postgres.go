// Package postgres runs a PostgreSQL of one's own on this machine: a primary, and a
// replica that takes its place when it has died. It is for drills and for looking at;
// a real one has Patroni, or a cloud's failover, in the place of Server.Run.
//
// Both servers run the same code. A file that they share, Group.Leader, names the one
// that leads: who finds another there copies its data and follows. Each commit waits for
// the replica's word, and takes twice as long by it. So the replica can take the lead when
// the leader's process is gone, and nothing that was acknowledged is lost. While the
// replica's process is gone, the leader goes on alone, and nobody could take its place.
//
// The servers listen at Unix sockets in their directories, which only their user may
// enter. PostgreSQL refuses to run as root, so root starts them as the user postgres, or
// as nobody.
package postgres

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/url"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/cachedserver/cached/internal/atomicfile"
)

// ErrMissing: there is no PostgreSQL here that could be started.
var ErrMissing = errors.New("cannot start a local PostgreSQL server")

// Name is that of the database, and of its only user.
const Name = "darkroom"

// Programs returns the directory of PostgreSQL's programs, the newest that is installed.
func Programs() (string, error) {
	if !supported {
		return "", fmt.Errorf("%w: apptier supports this only on Linux", ErrMissing)
	}
	found, err := filepath.Glob("/usr/lib/postgresql/*/bin/postgres")
	if err == nil && len(found) > 0 {
		newest := slices.MaxFunc(found, func(a, b string) int { return version(a) - version(b) })
		return filepath.Dir(newest), nil
	}
	if p, err := exec.LookPath("postgres"); err == nil {
		return filepath.Dir(p), nil
	}
	return "", fmt.Errorf("%w: no postgres binary in /usr/lib/postgresql or PATH. Install PostgreSQL (Debian package postgresql)", ErrMissing)
}

func version(path string) int {
	n, _ := strconv.Atoi(filepath.Base(filepath.Dir(filepath.Dir(path))))
	return n
}

// Group are the servers of one database, below one directory.
type Group struct{ Dir string }

// Leader is the name of the server that leads; "": none yet.
func (g Group) Leader() string {
	b, _ := os.ReadFile(g.file())
	return string(b)
}

// file names the server that leads.
func (g Group) file() string { return filepath.Join(g.Dir, "leader") }

// URL is where an application finds the database, whichever server leads. It reads from
// a replica.
func (g Group) URL(servers ...string) string {
	hosts := make([]string, len(servers))
	for i, s := range servers {
		hosts[i] = g.socket(s)
	}
	q := url.Values{"host": {strings.Join(hosts, ",")}}
	return "postgres://" + Name + "@/" + Name + "?" + q.Encode()
}

// URLFrom is URL for an application beside one server: it reads from that one.
func (g Group) URLFrom(near string, others ...string) string {
	return g.URL(append([]string{near}, others...)...) + "&target_session_attrs=any"
}

// socket is the directory of a server's socket.
func (g Group) socket(server string) string { return filepath.Join(g.Dir, server) }

// dials reports that a server's process lives: the socket of a dead one refuses.
func (g Group) dials(server string) bool {
	c, err := net.Dial("unix", filepath.Join(g.socket(server), ".s.PGSQL.5432"))
	if err != nil {
		return !errors.Is(err, syscall.ECONNREFUSED) && !errors.Is(err, fs.ErrNotExist)
	}
	c.Close()
	return true
}

// others counts the servers beside one that live.
func (g Group) others(server string) (count int) {
	sockets, _ := fs.Glob(os.DirFS(g.Dir), "*/.s.PGSQL.5432")
	for _, path := range sockets {
		if name := filepath.Base(filepath.Dir(path)); name != server && g.dials(name) {
			count++
		}
	}
	return count
}

// leads returns who leads; the first to ask does, when nobody did.
func (g Group) leads(server string) (string, error) {
	mine := filepath.Join(g.Dir, server, "leader")
	if err := os.WriteFile(mine, []byte(server), 0o600); err != nil {
		return "", err
	}
	defer os.Remove(mine)
	if err := os.Link(mine, g.file()); err == nil || !errors.Is(err, fs.ErrExist) {
		return server, err
	}
	return g.Leader(), nil
}

// take makes a server the leader.
func (g Group) take(server string) error {
	return atomicfile.Write(g.file(), []byte(server), atomicfile.Options{TempPattern: ".new-*", NoSync: true})
}

// Ready reports whether all the named servers answer queries. If there are several, each commit
// must also wait for a replica.
func (g Group) Ready(ctx context.Context, servers ...string) bool {
	leader := g.Leader()
	if leader == "" {
		return false
	}
	for _, server := range servers {
		if _, err := g.askIn(ctx, server, Name, "SELECT 1"); err != nil {
			return false
		}
	}
	state, err := g.ask(ctx, leader, inStep)
	return err == nil && (len(servers) == 1 || state == "sync")
}

// ask runs statements on a server.
func (g Group) ask(ctx context.Context, server string, statements ...string) (string, error) {
	return g.askIn(ctx, server, "postgres", statements...)
}

func (g Group) askIn(ctx context.Context, server, database string, statements ...string) (string, error) {
	programs, err := Programs()
	if err != nil {
		return "", err
	}
	args := []string{"--no-psqlrc", "--quiet", "--tuples-only", "--no-align", "--host", g.socket(server), "--username", Name, "--dbname", database}
	for _, q := range statements {
		args = append(args, "--command", q)
	}
	return output(exec.CommandContext(ctx, filepath.Join(programs, "psql"), args...))
}

// owner is the user that servers run as: nil for who runs this program.
func owner() (*syscall.Credential, error) {
	if os.Geteuid() != 0 {
		return nil, nil
	}
	for _, name := range []string{"postgres", "nobody"} {
		u, err := user.Lookup(name)
		if err != nil {
			continue
		}
		uid, _ := strconv.ParseUint(u.Uid, 10, 32)
		gid, _ := strconv.ParseUint(u.Gid, 10, 32)
		return &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}, nil
	}
	return nil, errors.New("PostgreSQL cannot run as root; run this command as another user, or create a system user named postgres")
}

// run runs one of PostgreSQL's programs to its end, and returns what it printed.
func (s *Server) run(ctx context.Context, program string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, filepath.Join(s.programs, program), args...)
	cmd.Dir = s.dir()
	cmd.SysProcAttr = attributes(s.owner)
	return output(cmd)
}

func output(cmd *exec.Cmd) (string, error) {
	out, err := cmd.CombinedOutput()
	if err != nil && len(out) == 0 {
		return "", fmt.Errorf("cannot run %s: %w", filepath.Base(cmd.Path), err)
	}
	if err != nil {
		return "", fmt.Errorf("%s failed (%w): %s", filepath.Base(cmd.Path), err, strings.TrimSpace(string(out)))
	}
	return strings.TrimSpace(string(out)), nil
}
