package drill

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/cmd/apptier/internal/access"
	"github.com/cachedserver/cached/cmd/apptier/internal/database"
	"github.com/cachedserver/cached/cmd/apptier/internal/stack"
)

// security knocks at the doors of the cache, and looks for people's names in what it holds.
func security(r *run) error {
	node := r.stack.Nodes()[0]
	if err := r.knock(node); err != nil {
		return err
	}
	for i := range database.People() {
		if _, err := r.get("/u/" + database.HandleOf(i)); err != nil {
			return err
		}
	}
	for _, path := range []string{"/", "/photo/1", "/search?q=sea"} {
		if _, err := r.get(path); err != nil {
			return err
		}
	}
	if _, err := r.signIn(database.HandleOf(0), ""); err != nil {
		return err
	}
	names, err := r.names()
	if err != nil {
		return err
	}
	c, err := r.stack.DialNode(r.ctx, node.Addr, access.Admin)
	if err != nil {
		return err
	}
	defer c.Close()
	cache, err := r.stack.DialNode(r.ctx, node.Addr, access.Admin, stack.InDatabase(r.stack.CacheDB())...)
	if err != nil {
		return err
	}
	defer cache.Close()
	if err := r.readValues(names, c, cache); err != nil {
		return err
	}
	return r.readFiles(c, node, names)
}

// knock tries what the cache must refuse, at both of a node's ports for clients.
func (r *run) knock(node *stack.Process) error {
	host, port, err := net.SplitHostPort(node.Addr)
	if err != nil {
		return err
	}
	var base int
	if _, err := fmt.Sscan(port, &base); err != nil {
		return err
	}
	for name, port := range map[string]int{"port": base, "cluster port": base + 1000} {
		said, err := r.say(net.JoinHostPort(host, fmt.Sprint(port)), "", "GET x")
		if err != nil {
			return err
		}
		r.hold("GET without a password, "+name, word(said), "NOAUTH", word(said) == "-NOAUTH")
	}
	for _, try := range [][2]string{{access.Web, "FLUSHALL"}, {access.Worker, "GET session:x"}, {access.Ops, "GET " + r.stack.Space() + "profile:x"}, {access.Mirror, "FLUSHALL"}} {
		said, err := r.say(node.Addr, try[0], try[1])
		if err != nil {
			return err
		}
		r.hold(strings.Fields(try[1])[0]+" as user "+try[0], word(said), "NOPERM", word(said) == "-NOPERM")
	}
	return nil
}

func word(reply string) string { first, _, _ := strings.Cut(reply, " "); return first }

// say sends a command as a user, or as nobody, and returns the first line of the reply. It does without the client,
// which would log in.
func (r *run) say(addr, user, command string) (string, error) {
	ctx, cancel := context.WithTimeout(r.ctx, 5*time.Second)
	defer cancel()
	var conn net.Conn
	var err error
	if r.stack.Secured() {
		var c *tls.Config
		if c, err = r.stack.Access().TLS(); err != nil {
			return "", err
		}
		conn, err = (&tls.Dialer{Config: c}).DialContext(ctx, "tcp", addr)
	} else {
		conn, err = (&net.Dialer{}).DialContext(ctx, "tcp", addr)
	}
	if err != nil {
		return "", err
	}
	defer conn.Close()
	deadline, _ := ctx.Deadline()
	if err := conn.SetDeadline(deadline); err != nil {
		return "", err
	}
	in := bufio.NewReader(conn)
	if user != "" && r.stack.Secured() {
		password, err := os.ReadFile(r.stack.Access().Password(user))
		if err != nil {
			return "", err
		}
		if _, err := fmt.Fprintf(conn, "AUTH %s %s\r\n", user, password); err != nil {
			return "", err
		}
		if said, err := in.ReadString('\n'); err != nil {
			return "", fmt.Errorf("the cache did not reply to AUTH for user %q: %w", user, err)
		} else if said != "+OK\r\n" {
			return "", fmt.Errorf("cannot authenticate to the cache as user %q: %s", user, strings.TrimPrefix(strings.TrimSpace(said), "-"))
		}
	}
	if _, err := fmt.Fprintf(conn, "%s\r\n", command); err != nil {
		return "", err
	}
	said, err := in.ReadString('\n')
	return strings.TrimSpace(said), err
}

// names are what must not be read: of each person the whole name, and the first name as it is written and as a
// handle. One of four letters may stand in random bytes.
func (r *run) names() (list [][]byte, err error) {
	db, err := database.Open(r.ctx, database.Options{File: r.stack.DB})
	if err != nil {
		return nil, err
	}
	defer db.Close()
	people, err := db.Artists(r.ctx, database.People())
	for _, p := range people {
		list = append(list, []byte(p.Name))
		if first, _, _ := strings.Cut(p.Name, " "); len(p.Handle) > 5 {
			list = append(list, []byte(first), []byte(p.Handle))
		}
	}
	return list, err
}

func named(b []byte, names [][]byte) bool {
	for _, name := range names {
		if bytes.Contains(b, name) {
			return true
		}
	}
	return false
}

// readValues reads all that the cache has, as one who may.
func (r *run) readValues(names [][]byte, databases ...*client.Client) error {
	profiles, read, got, dumped := 0, 0, 0, 0
	for _, c := range databases {
		for key, err := range c.Scan(r.ctx, "*") {
			if err != nil {
				return err
			}
			if strings.HasPrefix(key, r.stack.Space()+"profile:") {
				profiles++
			}
			read++
			dump, err := c.Do(r.ctx, "DUMP", key)
			if err != nil {
				return err
			}
			if text, _ := dump.Text(); named([]byte(text), names) {
				dumped++
			}
			if value, err := c.Get(r.ctx, key); err == nil && named(value, names) { // else it is no string
				got++
			}
		}
	}
	r.hold("profiles in the cache", profiles, "all", profiles == database.People())
	r.hold("GET replies that expose a user's name", fmt.Sprintf("%d of %d", got, read), "0", got == 0)
	r.hold("DUMP replies that expose a user's name", fmt.Sprintf("%d of %d", dumped, read), "0", dumped == 0)
	return nil
}

// readFiles has the node write a snapshot, and reads all files that it wrote. Keys are in there as well.
func (r *run) readFiles(c *client.Client, node *stack.Process, names [][]byte) error {
	if _, err := c.Do(r.ctx, "SAVE"); err != nil {
		return err
	}
	files, found, snapshot := 0, []string(nil), false
	look := func(path string) error {
		b, err := os.ReadFile(path)
		files++
		snapshot = snapshot || filepath.Ext(path) == ".rdb" && len(b) > 0
		if named(b, names) {
			found = append(found, filepath.Base(path))
		}
		return err
	}
	err := filepath.WalkDir(r.stack.NodeDir(node.Name), func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		return look(path)
	})
	if err == nil {
		err = look(filepath.Join(r.stack.Dir, node.Name+".log"))
	}
	r.hold("the node has written a snapshot", snapshot, "true", snapshot)
	r.hold("data files that expose a user's name", fmt.Sprintf("%d of %d", len(found), files), "0", len(found) == 0)
	return err
}

// holdRights holds that each role's user has the rights it needs: no node has refused it a command.
func (r *run) holdRights() error {
	refused := 0
	for _, p := range r.stack.Nodes() {
		c, err := r.stack.DialNode(r.ctx, p.Addr, access.Admin)
		if err != nil {
			return err
		}
		log, err := c.Do(r.ctx, "ACL", "LOG")
		c.Close()
		if err != nil {
			return err
		}
		entries, err := log.Array()
		if err != nil {
			return err
		}
		refused += len(entries)
	}
	r.hold("entries in the nodes' ACL LOG", refused, "0", refused == 0)
	return nil
}
