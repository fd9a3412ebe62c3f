package auth

import (
	"crypto/rand"
	"encoding/hex"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/acl"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admin"
	"github.com/cachedserver/cached/server/internal/argv"
	"github.com/cachedserver/cached/server/internal/request"
)

// Handler runs one ACL command.
type Handler struct {
	Authority *Authority
	Committer Committer
	Caller    Session
	Peers     Peers // nil if ACL LOG covers only this node
}

// Commands returns the ACL command.
func Commands() []admin.Command[Handler] {
	return []admin.Command[Handler]{
		{Command: command.Command{
			Name: "ACL", Group: "server", Since: "6.0.0", Complexity: "Depends on subcommand.",
			Summary: "Manages users and their permissions.",
		}, Subcommands: []admin.Command[Handler]{
			{Command: command.Command{
				Name: "CAT", Group: "server", Since: "6.0.0", Complexity: "O(1)",
				Syntax:  "[category]",
				Summary: "Lists all ACL categories, or the commands in one category.",
				Flags:   admin.ClientFlags,
			}, Run: Handler.cat},
			{Command: command.Command{
				Name: "DELUSER", Group: "server", Since: "6.0.0", Complexity: "O(1) amortized",
				Syntax:  "username [username ...]",
				Summary: "Removes users and closes their connections.",
				Flags:   admin.Flags | command.Unbounded, Tips: []string{admin.TipAllNodes, admin.TipAllSucceeded},
			}, Run: Handler.delUser, Subjects: Handler.namedUsers},
			{Command: command.Command{
				Name: "DRYRUN", Group: "server", Since: "7.0.0", Complexity: "O(1)",
				Syntax:  "username command [arg [arg ...]]",
				Summary: "Checks whether a user may run a command, without running it.",
				Flags:   admin.Flags,
			}, Run: Handler.dryRun},
			{Command: command.Command{
				Name: "GENPASS", Group: "server", Since: "6.0.0", Complexity: "O(1)",
				Syntax:  "[bits]",
				Summary: "Generates a random password.",
				Flags:   admin.ClientFlags,
			}, Run: Handler.genPass},
			{Command: command.Command{
				Name: "GETUSER", Group: "server", Since: "6.0.0",
				Complexity: "O(N) where N is the number of rules",
				Syntax:     "username",
				Summary:    "Shows the rules of a user.",
				Flags:      admin.Flags,
			}, Run: Handler.getUser},
			{Command: command.Command{
				Name: "LIST", Group: "server", Since: "6.0.0", Complexity: "O(N) where N is the number of users",
				Summary: "Shows all users as lines of an ACL file.",
				Flags:   admin.Flags,
			}, Run: Handler.list},
			{Command: command.Command{
				Name: "LOAD", Group: "server", Since: "6.0.0", Complexity: "O(N) where N is the number of users",
				Summary: "Reloads all users from the ACL file; nothing changes if the file has an error.",
				Flags:   admin.Flags | command.Unbounded,
			}, Run: Handler.load},
			{Command: command.Command{
				Name: "LOG", Group: "server", Since: "6.0.0", Complexity: "O(N) where N is the number of entries returned",
				Syntax:  "[count | RESET]",
				Summary: "Lists recently denied commands and failed logins.",
				Flags:   admin.Flags | command.Unbounded,
			}, Traits: admin.AllNodes, Run: Handler.showLog},
			{Command: command.Command{
				Name: "SAVE", Group: "server", Since: "6.0.0", Complexity: "O(N) where N is the number of users",
				Summary: "Writes the users to the ACL file.",
				Flags:   admin.Flags | command.Unbounded, Tips: []string{admin.TipAllNodes, admin.TipAllSucceeded},
			}, Run: Handler.save},
			{Command: command.Command{
				Name: "SETUSER", Group: "server", Since: "6.0.0", Complexity: "O(N) where N is the number of rules",
				Syntax:  "username [rule [rule ...]]",
				Summary: "Creates a user or changes its rules.",
				Flags:   admin.Flags | command.Unbounded, Tips: []string{admin.TipAllNodes, admin.TipAllSucceeded},
			}, Run: Handler.setUser, Secret: Handler.isRule, Subjects: Handler.namedUsers},
			{Command: command.Command{
				Name: "USERS", Group: "server", Since: "6.0.0", Complexity: "O(N) where N is the number of users",
				Summary: "Lists the names of all users.",
				Flags:   admin.Flags,
			}, Run: Handler.users},
			{Command: command.Command{
				Name: "WHOAMI", Group: "server", Since: "6.0.0", Complexity: "O(1)",
				Summary: "Returns the name of this connection's user.",
				Flags:   admin.ClientFlags,
			}, Run: Handler.whoAmI},
		}},
	}
}

// isRule hides everything after the subcommand, because rules contain passwords.
func (Handler) isRule(_ [][]byte, i int) bool { return i > 1 }

// namedUsers returns the users that ACL SETUSER or ACL DELUSER changes.
func (Handler) namedUsers(args [][]byte) []string {
	if argv.Is(args[1], "SETUSER") {
		return argv.Strings(args[2:3]) // the rules that follow contain passwords
	}
	return argv.Strings(args[2:])
}

func (h Handler) cat(c *engine.Call) {
	switch len(c.Args) {
	case 2:
		writeStrings(c.Out, command.CategoryNames())
	case 3:
		cat, ok := command.ParseCategory(string(c.Args[2]))
		if !ok {
			c.Out.Error(errNoCategory(c.Args[2]))
			return
		}
		var names []string
		for _, cmd := range h.Authority.table.All() {
			if cmd.AllCategories()&cat != 0 {
				names = append(names, cmd.FullName())
			}
		}
		writeStrings(c.Out, names)
	default:
		c.Out.Error(admin.ErrSubcommand(c))
	}
}

func writeStrings(out *protocol.Writer, list []string) {
	out.Array(len(list))
	for _, text := range list {
		out.BulkString(text)
	}
}

func (h Handler) delUser(c *engine.Call) {
	n, err := h.Authority.deleteUsers(h.Committer, h.Caller, argv.Strings(c.Args[2:]))
	if err != nil {
		c.Out.Error(err)
		return
	}
	c.Out.Int(int64(n))
}

func (h Handler) dryRun(c *engine.Call) {
	user := h.Authority.users.Lookup(string(c.Args[2]))
	if user == nil {
		c.Out.Error(errUserNotFound(c.Args[2]))
		return
	}
	call := c.Args[3:]
	cmd, err := h.Authority.table.Resolve(call)
	switch {
	case cmd == nil || err != nil && cmd.Accepts(len(call)):
		c.Out.Error(errCommandNotFound(call[0]))
		return
	case err != nil:
		c.Out.Error(err)
		return
	}

	rules := user.Rules()
	if cmd.Is(command.NamesDatabase) {
		call = request.Qualify(rules.Scope(), cmd, call)
	}
	if d := rules.Check(rules.Databases().Stored(c.DB.Index()), cmd, call); d.Denied() {
		c.Out.BulkString(d.Explain(user.Name(), cmd, call, true))
		return
	}
	c.Out.OK()
}

func (h Handler) genPass(c *engine.Call) {
	const maxBits = 4096
	bits := int64(256)
	if len(c.Args) > 3 {
		c.Out.Error(admin.ErrSubcommand(c))
		return
	}
	if len(c.Args) == 3 {
		var ok bool
		if bits, ok = protocol.ParseInt(c.Args[2]); !ok {
			c.Out.Error(protocol.ErrNotInteger)
			return
		}
	}
	if bits <= 0 || bits > maxBits {
		c.Out.Error(errGenPass)
		return
	}
	digits := (bits + 3) / 4
	b := make([]byte, (digits+1)/2)
	rand.Read(b) // documented never to fail
	c.Out.BulkString(hex.EncodeToString(b)[:digits])
}

func (h Handler) getUser(c *engine.Call) {
	user := h.Authority.users.Lookup(string(c.Args[2]))
	if user == nil {
		c.Out.Null()
		return
	}
	rules := user.Rules()
	selectors := rules.Selectors()
	own := fieldsOf(selectors[0])
	if rules.Namespace() != "" {
		own = append(own, [2]string{"namespace", rules.Namespace()})
	}
	c.Out.Map(3 + len(own))
	c.Out.BulkString("flags")
	flags := rules.Flags()
	c.Out.Set(len(flags))
	for _, f := range flags {
		c.Out.BulkString(f)
	}
	c.Out.BulkString("passwords")
	writeStrings(c.Out, rules.Passwords())
	writeFields(c.Out, own)
	c.Out.BulkString("selectors")
	c.Out.Array(len(selectors) - 1)
	for _, rights := range selectors[1:] {
		fields := fieldsOf(rights)
		c.Out.Map(len(fields))
		writeFields(c.Out, fields)
	}
}

// fieldsOf returns a selector's fields in ACL GETUSER. Without a database rule, they are those of Redis.
func fieldsOf(r acl.Rights) [][2]string {
	fields := [][2]string{{"commands", r.Commands}, {"keys", r.Keys}, {"channels", r.Channels}}
	switch r.Databases {
	case "":
		return fields
	case "resetdbs": // as in Valkey
		r.Databases = ""
	}
	return append(fields, [2]string{"databases", r.Databases})
}

func writeFields(out *protocol.Writer, fields [][2]string) {
	for _, field := range fields {
		out.BulkString(field[0])
		out.BulkString(field[1])
	}
}

func (h Handler) list(c *engine.Call) { writeStrings(c.Out, h.Authority.users.Lines()) }

func (h Handler) users(c *engine.Call) {
	users := h.Authority.users.List()
	c.Out.Array(len(users))
	for _, u := range users {
		c.Out.BulkString(u.Name())
	}
}

func (h Handler) whoAmI(c *engine.Call) { c.Out.BulkString(h.Caller.User().Name()) }

func (h Handler) load(c *engine.Call) {
	path := File(h.Authority.config)
	if path == "" {
		c.Out.Error(errNoACLFile)
		return
	}
	if err := h.Authority.loadFile(h.Committer, h.Caller, path); err != nil {
		c.Out.Error(err)
		return
	}
	c.Out.OK()
}

func (h Handler) save(c *engine.Call) {
	path := File(h.Authority.config)
	if path == "" {
		c.Out.Error(errNoACLFile)
		return
	}
	if err := h.Authority.users.Save(path, h.Authority.keys.RingFor(path)); err != nil {
		h.Authority.logger.Warn("ACL SAVE failed", "err", err)
		c.Out.Error(errACLSave)
		return
	}
	c.Out.OK()
}

func (h Handler) setUser(c *engine.Call) {
	if err := h.Authority.setUser(h.Committer, string(c.Args[2]), argv.Strings(c.Args[3:])); err != nil {
		c.Out.Error(err)
		return
	}
	c.Out.OK()
}
