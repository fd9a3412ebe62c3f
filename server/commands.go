package server

import (
	"slices"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
)

// local is a command that concerns a connection or the process, not data: the
// same row as any other, with a body that knows its session.
type local struct {
	command.Command
	run func(*session, *engine.Call)
	sub []local

	atOnce       bool // not queued by MULTI
	exec         bool // runs what was queued
	listening    bool // allowed to a RESP2 client that has subscriptions
	lingers      bool // may wait for long on its worker
	confirms     bool // what it answers are pushes, which CLIENT REPLY OFF does not mute
	early        bool // answered before the node is a member of its cluster
	makesReplica bool // makes the node follow another, which none of a cluster does
	allNodes     bool // waits for the other nodes with port-mode standalone

	// tested: scripts may call it after DEBUG SET-DISABLE-DENY-SCRIPTS 1. It must neither wait for
	// stripes, which the script holds, nor change its session.
	tested bool

	// unlocked tells calls that look at no key, so that a script, which holds them, may make
	// them; nil: none.
	unlocked func(srv *Server, args [][]byte) bool

	// secret tells whether argument i must not be shown by MONITOR and SLOWLOG; nil: none.
	secret func(srv *Server, args [][]byte, i int) bool

	// names are what the audit log may show of the arguments; nil: nothing.
	names func(srv *Server, args [][]byte) []string
}

// locals are the rows of all such commands, by family.
func locals() []local {
	return slices.Concat(
		aclCommands(),
		backupCommands(),
		connectionCommands(),
		clientCommands(),
		clusterCommands(),
		configCommands(),
		commandCommands(),
		serverCommands(),
		migrateCommands(),
		moduleCommands(),
		replicaCommands(),
		shutdownCommands(),
		memoryCommands(),
		latencyCommands(),
		logCommands(),
		debugCommands(),
		multiCommands(),
		pubsubCommands(),
		readThroughCommands(),
		scriptingCommands(),
		nodeCommands(),
		mirrorCommands(),
	)
}

// Flags that many of these commands share.
const (
	alwaysFlags = command.Loading | command.Stale // answered whatever the state of the keyspace
	clientFlags = alwaysFlags | command.NoScript
	adminFlags  = clientFlags | command.Admin
)

// Tips that tell clients of a cluster and its proxies whom to ask and how to
// join the answers.
const (
	varies       = "nondeterministic_output"
	variesOrder  = "nondeterministic_output_order"
	allNodes     = "request_policy:all_nodes"
	allShards    = "request_policy:all_shards"
	allSucceeded = "response_policy:all_succeeded"
	special      = "response_policy:special"
	leastOf      = "response_policy:agg_min"
	sumOf        = "response_policy:agg_sum"
)

// row is the declaration alone, subcommands included.
func (c local) row() command.Command {
	row := c.Command
	for _, s := range c.sub {
		row.Sub = append(row.Sub, s.row())
	}
	return row
}

// localHandler is what the server knows of its own commands besides their rows.
type localHandler struct {
	run    func(*session, *engine.Call) // nil: a data command
	secret func(srv *Server, args [][]byte, i int) bool
	names  func(srv *Server, args [][]byte) []string

	unlocked func(srv *Server, args [][]byte) bool

	atOnce, exec, listening, lingers, confirms, early, makesReplica, allNodes, tested bool
}

func (c local) body() localHandler {
	return localHandler{c.run, c.secret, c.names, c.unlocked, c.atOnce, c.exec, c.listening, c.lingers, c.confirms, c.early || c.Group == "connection" || c.Group == "cluster", c.makesReplica, c.allNodes, c.tested}
}

// newTable joins the data commands with the server's own, and returns for each
// command's ID what the server knows of it.
func newTable() (*command.Table, []localHandler, error) {
	own := locals()
	rows := make([]command.Command, len(own))
	for i, c := range own {
		rows[i] = c.row()
	}
	table, err := command.NewTable(command.Data(), rows)
	if err != nil {
		return nil, nil, err
	}
	bodies := make([]localHandler, table.Len())
	for _, c := range own {
		bodies[table.Find(c.Name).ID()] = c.body()
		for _, s := range c.sub {
			bodies[table.Find(c.Name+"|"+s.Name).ID()] = s.body()
		}
	}
	return table, bodies, nil
}

// redact returns the arguments as others may see them.
func (srv *Server) redact(cmd *command.Command, args [][]byte) [][]byte {
	secret := srv.locals[cmd.ID()].secret
	if secret == nil {
		return args
	}
	shown := slices.Clone(args)
	for i := range shown {
		if secret(srv, args, i) {
			shown[i] = []byte("(redacted)")
		}
	}
	return shown
}
