package server

import (
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admin"
	"github.com/cachedserver/cached/server/internal/argv"
)

// mirrorCommands is MIRROR without what clusters send each other, which stands with the data commands.
func mirrorCommands() []local {
	const flags = command.Admin | command.NoScript | command.NoMulti | command.Unbounded
	return []local{{Command: command.Command{
		Name: "MIRROR", Group: "mirror", Since: "7.2.0", Complexity: "Depends on subcommand.",
		Summary: "Manages the mirroring of keys to another cluster.",
	}, sub: []local{
		{Command: command.Command{
			Name: "ADD", Group: "mirror", Since: "7.2.0", Complexity: "O(1)",
			Syntax:  "name addresses <PREFIX prefix [PREFIX prefix ...]> [MODE <VALUES | INVALIDATE>] [AUTH user password]",
			Summary: "Starts mirroring the given key prefixes to another cluster, including keys that already exist.",
			Flags:   flags,
			Notes: []string{"An existing mirror with the same name is replaced.", "To mirror in both directions, run the command on both clusters.",
				"With the option MODE INVALIDATE, the mirror sends invalidations instead of values. When a key is changed or flushed in the source cluster, the target cluster deletes its copy. Use MODE INVALIDATE when both clusters are caches for the same backend database."},
		}, run: (*session).mirrorAdd, secret: mirrorSecret},
		{Command: command.Command{
			Name: "DEL", Group: "mirror", Since: "7.2.0", Complexity: "O(1)",
			Syntax:  "name",
			Summary: "Removes a mirror; keys that were already copied remain in the target cluster.",
			Flags:   flags,
		}, run: (*session).mirrorDel},
		{Command: command.Command{
			Name: "HELLO", Group: "mirror", Since: "7.2.0", Complexity: "O(N) where N is the number of partitions",
			Summary: "Returns this cluster's ID and current time.",
			Notes:   []string{"This command is internal to mirroring. The source cluster sends MIRROR HELLO to the target cluster."},
			Flags:   command.AnyUser | command.NoScript | command.NoMulti,
		}, run: (*session).mirrorHello},
		{Command: command.Command{
			Name: "LIST", Group: "mirror", Since: "7.2.0", Complexity: "O(N) where N is the number of mirrors",
			Summary: "Lists all mirrors and their lag.",
			Flags:   flags,
		}, run: (*session).mirrorList},
		{Command: command.Command{
			Name: "RESYNC", Group: "mirror", Since: "7.2.0", Complexity: "O(1)",
			Syntax:  "name",
			Summary: "Resends all mirrored keys to the target cluster.",
			Flags:   flags,
		}, run: (*session).mirrorResync},
	}}}
}

// mirrorSecret hides the password behind AUTH.
func mirrorSecret(_ *session, args [][]byte, i int) bool {
	return i > 5 && argv.Is(args[i-2], "AUTH")
}

const (
	mostMirrors        = 16
	mostMirrorPrefixes = 64
)

// readMirror reads what MIRROR ADD says.
func readMirror(args [][]byte) (t mirrorTarget, err error) {
	t.Mode = mirrorValues
	for addr := range strings.SplitSeq(string(args[3]), ",") {
		host, port, err := net.SplitHostPort(strings.TrimSpace(addr))
		if n, bad := strconv.Atoi(port); err != nil || host == "" || bad != nil || n < 1 || n > 65535 {
			return t, errMirrorAddress
		}
		t.Addresses = append(t.Addresses, net.JoinHostPort(host, port))
	}
	for i := 4; i < len(args); i++ {
		left := len(args) - 1 - i
		switch {
		case argv.Is(args[i], "PREFIX") && left >= 1:
			t.Prefixes = append(t.Prefixes, string(args[i+1]))
			i++
		case argv.Is(args[i], "MODE") && left >= 1 && (argv.Is(args[i+1], mirrorValues) || argv.Is(args[i+1], mirrorNames)):
			t.Mode = strings.ToLower(string(args[i+1]))
			i++
		case argv.Is(args[i], "AUTH") && left >= 2:
			t.User, t.Password = string(args[i+1]), string(args[i+2])
			i += 2
		default:
			return t, protocol.ErrSyntax
		}
	}
	if len(t.Prefixes) == 0 || len(t.Prefixes) > mostMirrorPrefixes {
		return t, errMirrorPrefixes
	}
	return t, nil
}

// mirrorName reads the name of a mirror: a word that logs and metrics show as it is.
func mirrorName(arg []byte) (string, error) {
	plain := func(r rune) bool {
		return r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || strings.ContainsRune("_-.", r)
	}
	if len(arg) == 0 || len(arg) > 64 || strings.IndexFunc(string(arg), func(r rune) bool { return !plain(r) }) >= 0 {
		return "", errMirrorName
	}
	return string(arg), nil
}

func (s *session) mirrorAdd(c *engine.Call) {
	t, err := readMirror(c.Args)
	s.changeMirror(c, err, func(*mirrorTarget) (*mirrorTarget, error) {
		next := t // a plan may be tried again
		return &next, nil
	})
}

func (s *session) mirrorDel(c *engine.Call) {
	s.changeMirror(c, nil, func(was *mirrorTarget) (*mirrorTarget, error) {
		if was == nil {
			return nil, errNoMirror
		}
		return nil, nil
	})
}

func (s *session) mirrorResync(c *engine.Call) {
	s.changeMirror(c, nil, func(was *mirrorTarget) (*mirrorTarget, error) {
		if was == nil {
			return nil, errNoMirror
		}
		return was, nil
	})
}

// changeMirror has the cluster change the mirror that a call names.
func (s *session) changeMirror(c *engine.Call, err error, change func(was *mirrorTarget) (*mirrorTarget, error)) {
	name, badName := mirrorName(c.Args[2])
	if err == nil {
		err = badName
	}
	if s.srv.Node() == nil {
		err = admin.ErrStandalone
	}
	if err == nil {
		err = s.srv.shared.replicated.setMirror(name, change)
	}
	if err != nil {
		c.Out.Error(err)
		return
	}
	c.Out.OK()
}

// mirrorHello answers which cluster this is. Before all is known of the partitions there is no answer that
// holds: another one would have all keys sent again.
func (s *session) mirrorHello(c *engine.Call) {
	switch {
	case s.srv.Node() == nil:
		c.Out.Error(admin.ErrStandalone)
		return
	case !s.srv.shards.Up() || len(s.srv.Node().Topology().Partitions) == 0:
		c.Out.Error(protocol.ErrLoading)
		return
	}
	c.Out.Array(3)
	c.Out.BulkString(strconv.FormatUint(s.srv.shards.ClusterNumber(), 10))
	c.Out.BulkString(strconv.FormatUint(s.srv.shards.Life(), 10))
	c.Out.Int(s.srv.now().UnixMilli())
}

func (s *session) mirrorList(c *engine.Call) {
	if s.srv.Node() == nil {
		c.Out.Error(admin.ErrStandalone)
		return
	}
	all := s.srv.Node().Meta().Mirrors
	figures := s.srv.mirrorFigures()
	out := c.Out
	text := func(name, value string) { out.BulkString(name); out.BulkString(value) }
	number := func(name string, n int64) { out.BulkString(name); out.Int(n) }
	out.Array(len(all))
	for _, name := range slices.Sorted(maps.Keys(all)) {
		t, _ := readMirrorTarget(all[name]) // one of a later release has its name and figures
		f := figures[name]
		out.Map(14)
		text("name", name)
		text("addresses", strings.Join(t.Addresses, ","))
		out.BulkString("prefixes")
		out.Array(len(t.Prefixes))
		for _, prefix := range t.Prefixes {
			out.BulkString(prefix)
		}
		text("mode", t.Mode)
		text("user", t.User)
		number("lag-ms", f.Lag.Milliseconds())
		number("to-send", f.ToSend)
		number("sent", f.Sent)
		number("lost", f.Lost)
		number("dropped", f.Dropped)
		number("clock-off-ms", f.ClockOff.Round(time.Millisecond).Milliseconds())
		text("fault", f.Fault)
		number("refused", f.Refused)
		text("refusal", f.Refusal)
	}
}
