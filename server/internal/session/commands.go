package session

import (
	"fmt"
	"slices"

	"github.com/cachedserver/cached/server/acl"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admin"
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
	allNodes     bool // waits for the other nodes, except on the cluster port

	// tested: scripts may call it after DEBUG SET-DISABLE-DENY-SCRIPTS 1. It must neither wait for
	// stripes, which the script holds, nor change its session.
	tested bool

	// unlocked tells calls that look at no key, so that a script, which holds them, may make
	// them; nil: none.
	unlocked func(s *session, args [][]byte) bool

	// secret tells whether argument i must not be shown by MONITOR and SLOWLOG; nil: none.
	secret func(s *session, args [][]byte, i int) bool

	// names are what the audit log may show of the arguments; nil: nothing.
	names func(s *session, args [][]byte) []string
}

// locals are the rows of all such commands, by family.
func locals() []local {
	return recordChanges("", slices.Concat(
		aclCommands(),
		backupCommands(),
		connectionCommands(),
		clientCommands(),
		clusterCommands(),
		configCommands(),
		diagnosticCommands(),
		feedCommands(),
		persistenceCommands(),
		serverCommands(),
		rmCommands(),
		waitCommands(),
		migrateCommands(),
		replicaCommands(),
		shutdownCommands(),
		monitorCommands(),
		traceCommands(),
		infoCommands(),
		memoryCommands(),
		debugCommands(),
		multiCommands(),
		pubsubCommands(),
		hotKeysCommands(),
		readThroughCommands(),
		scriptingCommands(),
		scriptAdminCommands(),
		nodeCommands(),
		mirrorCommands(),
	))
}

// adminRows turns a component's commands into rows. handler builds their receiver for one call.
func adminRows[H any](commands []admin.Command[H], handler func(*session) H) []local {
	rows := make([]local, len(commands))
	for i, c := range commands {
		has := func(t admin.Traits) bool { return c.Traits&t != 0 }
		row := local{
			Command: c.Command, sub: adminRows(c.Subcommands, handler),
			early: has(admin.Early), lingers: has(admin.Lingers), makesReplica: has(admin.MakesReplica),
			allNodes: has(admin.AllNodes), tested: has(admin.ScriptableInTests),
			listening: has(admin.Subscribes), confirms: has(admin.Subscribes),
		}
		if c.Run != nil {
			row.run = func(s *session, call *engine.Call) { c.Run(handler(s), call) }
		}
		if c.Secret != nil {
			row.secret = func(s *session, args [][]byte, i int) bool { return c.Secret(handler(s), args, i) }
		}
		if c.Subjects != nil {
			row.names = func(s *session, args [][]byte) []string { return c.Subjects(handler(s), args) }
		}
		if c.Unlocked != nil {
			row.unlocked = func(s *session, args [][]byte) bool { return c.Unlocked(handler(s), args) }
		}
		rows[i] = row
	}
	return rows
}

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
	secret func(s *session, args [][]byte, i int) bool
	names  func(s *session, args [][]byte) []string

	unlocked func(s *session, args [][]byte) bool

	atOnce, exec, listening, lingers, confirms, early, makesReplica, allNodes, tested bool
}

func (c local) body() localHandler {
	return localHandler{c.run, c.secret, c.names, c.unlocked, c.atOnce, c.exec, c.listening, c.lingers, c.confirms, c.early || c.Group == "connection" || c.Group == "cluster", c.makesReplica, c.allNodes, c.tested}
}

// Commands is the command table with the handlers of the commands that need a session.
type Commands struct {
	table   *command.Table
	enabled *command.Table
	locals  []localHandler // by command ID
}

// Table returns the table of all commands. Replication and recovery use it, so it includes disabled commands.
func (c *Commands) Table() *command.Table { return c.table }

// Enabled returns the table of the commands that clients and scripts can call.
func (c *Commands) Enabled() *command.Table { return c.enabled }

// Disable applies the rename-command lines. It rejects an unknown name, because a misspelled command would stay enabled.
func (c *Commands) Disable(cfg *config.Config) error {
	var disabled []*command.Command
	for _, line := range cfg.Lines("rename-command") {
		cmd := c.table.Lookup([]byte(line[0]))
		if cmd == nil && !acl.IsUnsupportedCommand(line[0]) {
			return fmt.Errorf("rename-command %q: no such command", line[0])
		}
		disabled = append(disabled, cmd)
	}
	c.enabled = c.table.Without(disabled)
	return nil
}

// Names returns the commands' full names by ID.
func (c *Commands) Names() []string {
	names := make([]string, c.table.Len())
	for i, cmd := range c.table.All() {
		names[i] = cmd.FullName()
	}
	return names
}

// NewCommands joins the data commands with the server's own.
func NewCommands() (*Commands, error) {
	own := locals()
	rows := make([]command.Command, len(own))
	for i, c := range own {
		rows[i] = c.row()
	}
	table, err := command.NewTable(command.Data(), rows)
	if err != nil {
		return nil, err
	}
	bodies := make([]localHandler, table.Len())
	for _, c := range own {
		bodies[table.Find(c.Name).ID()] = c.body()
		for _, s := range c.sub {
			bodies[table.Find(c.Name+"|"+s.Name).ID()] = s.body()
		}
	}
	return &Commands{table, table, bodies}, nil
}

// redact returns the arguments as others may see them.
func (s *session) redact(cmd *command.Command, args [][]byte) [][]byte {
	secret := s.srv.locals[cmd.ID()].secret
	if secret == nil {
		return args
	}
	shown := slices.Clone(args)
	for i := range shown {
		if secret(s, args, i) {
			shown[i] = []byte("(redacted)")
		}
	}
	return shown
}
