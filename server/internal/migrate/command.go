package migrate

import (
	"net"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admin"
	"github.com/cachedserver/cached/server/internal/argv"
)

// Handler runs the MIGRATE command.
type Handler struct {
	// Migrator is nil on a cluster node, which rejects MIGRATE because the cluster places keys itself.
	Migrator *Migrator
}

// Commands returns the row of MIGRATE. The command runs on a worker, because it waits for another server.
func Commands() []admin.Command[Handler] {
	const use = command.RW | command.Access | command.Delete
	return []admin.Command[Handler]{{
		Command: command.Command{
			Name: "MIGRATE", Group: "generic", Since: "2.6.0", Complexity: "O(N) where N is the size of the values",
			Syntax: "host port <key | \"\"> destination-db timeout [COPY] [REPLACE] " +
				"[<AUTH password | AUTH2 username password>] [KEYS key [key ...]]",
			Summary: "Moves keys to another server.",
			Flags:   command.Write | command.Unbounded,
			Keys: []command.KeySpec{
				{Flags: use, Index: 3, Step: 1, None: func(key []byte) bool { return len(key) == 0 }},
				{Flags: use | command.Incomplete, Keyword: "KEYS", From: -2, Instead: 3, Last: -1, Step: 1},
			},
			Categories: command.CatDangerous,
			Tips:       []string{admin.TipVaries},
			Notes: []string{
				"Scripts cannot call MIGRATE. Cluster nodes reject MIGRATE, because a cluster rebalances its keys automatically.",
				"Other clients are served during the transfer. A key that changes during the transfer is sent again.",
			},
		},
		Traits: admin.Lingers,
		Run:    Handler.migrate,
		Secret: Handler.isCredential,
	}}
}

func (h Handler) migrate(c *engine.Call) {
	req, err := parseRequest(c)
	if err == nil && h.Migrator == nil {
		err = errInCluster
	}
	found := 0
	if err == nil {
		found, err = h.Migrator.migrate(c, req)
	}
	switch {
	case err != nil:
		c.Out.Error(err)
	case found == 0:
		c.Out.Simple("NOKEY")
	default:
		c.Out.OK()
	}
}

// isCredential reports whether argument i belongs to the AUTH or AUTH2 option.
func (Handler) isCredential(args [][]byte, i int) bool {
	follows := func(option string, n int) bool { return i-n > 5 && i-n < len(args) && argv.Is(args[i-n], option) }
	return follows("AUTH", 1) || follows("AUTH2", 1) || follows("AUTH2", 2)
}

// request holds the arguments of one MIGRATE call.
type request struct {
	addr          string
	keys          [][]byte
	db            int64
	timeout       time.Duration // for each step, not for the whole call
	copy, replace bool
	auth          [][]byte // the AUTH command for the target, or nil
}

func parseRequest(c *engine.Call) (request, error) {
	args := c.Args
	req := request{addr: net.JoinHostPort(string(args[1]), string(args[2]))}
	if err := req.parseOptions(args); err != nil {
		return req, err
	}
	if req.keys == nil && len(args[3]) > 0 {
		req.keys = args[3:4]
	}
	if checked := c.Cmd.KeysOf(args, nil); len(checked) != len(req.keys) {
		return req, protocol.ErrSyntax // the ACL check covered different keys
	}
	ms, timeoutOK := protocol.ParseInt(args[5])
	db, dbOK := protocol.ParseInt(args[4])
	if !timeoutOK || !dbOK {
		return req, protocol.ErrNotInteger
	}
	if ms <= 0 {
		ms = 1000
	}
	req.db, req.timeout = db, time.Duration(min(ms, int64(time.Hour/time.Millisecond)))*time.Millisecond
	return req, nil
}

func (req *request) parseOptions(args [][]byte) error {
	for i := 6; i < len(args); i++ {
		left := len(args) - 1 - i
		switch word := args[i]; {
		case argv.Is(word, "COPY"):
			req.copy = true
		case argv.Is(word, "REPLACE"):
			req.replace = true
		case argv.Is(word, "AUTH") && left >= 1:
			req.auth = [][]byte{[]byte("AUTH"), args[i+1]}
			i++
		case argv.Is(word, "AUTH2") && left >= 2:
			req.auth = [][]byte{[]byte("AUTH"), args[i+1], args[i+2]}
			i += 2
		case argv.Is(word, "KEYS") && len(args[3]) > 0:
			return errKeyWithKeys
		case argv.Is(word, "KEYS"):
			req.keys = args[i+1:]
			return nil
		default:
			return protocol.ErrSyntax
		}
	}
	return nil
}
