package server

import (
	"bytes"
	"errors"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admin"
	"github.com/cachedserver/cached/server/internal/argv"
)

// configCommands is CONFIG: settings read and changed while the node runs. What
// a change does is in config_live.go.
func configCommands() []local {
	return []local{
		{Command: command.Command{
			Name: "CONFIG", Group: "server", Since: "2.0.0", Complexity: "Depends on subcommand.",
			Summary: "Shows and changes settings.",
		}, sub: []local{
			{Command: command.Command{
				Name: "GET", Group: "server", Since: "2.0.0", Complexity: "O(N) where N is the number of settings",
				Syntax:  "parameter [parameter ...]",
				Summary: "Returns the settings whose names match the patterns.",
				Flags:   admin.Flags,
			}, run: (*session).configGet},
			{Command: command.Command{
				Name: "RESETSTAT", Group: "server", Since: "2.0.0", Complexity: "O(1)",
				Summary: "Resets the counters reported by INFO.",
				Flags:   admin.Flags, Tips: []string{admin.TipAllNodes, admin.TipAllSucceeded},
			}, run: (*session).configResetStat},
			{Command: command.Command{
				Name: "REWRITE", Group: "server", Since: "2.8.0", Complexity: "O(1)",
				Summary: "Writes the current settings to the configuration file.",
				Flags:   admin.Flags, Tips: []string{admin.TipAllNodes, admin.TipAllSucceeded},
			}, run: (*session).configRewrite},
			{Command: command.Command{
				Name: "SET", Group: "server", Since: "2.0.0", Complexity: "O(N) where N is the number of settings given",
				Syntax:  "parameter value [parameter value ...]",
				Summary: "Changes one or more settings atomically.",
				Flags:   admin.Flags | command.Unbounded, Tips: []string{admin.TipAllNodes, admin.TipAllSucceeded},
				Recent: func(args [][]byte) uint32 { return max(recentValue(args), setsNewEvents(args)) },
			}, run: (*session).configSet, secret: secretSetting, names: namedSettings},
		}},
	}
}

// recentValue tells of a value for all nodes that those of an earlier release would not take.
func recentValue(args [][]byte) uint32 {
	for i := 2; i+1 < len(args); i += 2 {
		if argv.Is(args[i], "MAXMEMORY-POLICY") && (argv.Is(args[i+1], "ALLKEYS-LRM") || argv.Is(args[i+1], "VOLATILE-LRM")) {
			return command.Release3
		}
	}
	return 0
}

// secretSetting hides the values of passwords.
func secretSetting(caller *session, args [][]byte, i int) bool {
	return i > 2 && i%2 == 1 && caller.srv.config.Sensitive(string(args[i-1]))
}

func (s *session) configGet(c *engine.Call) {
	pairs := s.srv.config.Get(argv.Strings(c.Args[2:])...)
	c.Out.Map(len(pairs))
	for _, p := range pairs {
		c.Out.BulkString(p.Name)
		c.Out.BulkString(p.Value)
	}
}

func (s *session) configSet(c *engine.Call) {
	if err := s.srv.shared.set(argv.Strings(c.Args[2:]), s.onThisMachine()); err != nil {
		c.Out.Error(errConfigSet(err))
		return
	}
	for _, w := range s.srv.config.Warnings() {
		s.srv.logger.Warn(w)
	}
	c.Out.OK()
}

func (s *session) configResetStat(c *engine.Call) {
	s.srv.stats.Reset()
	s.srv.ks.ResetStats()
	s.srv.net.ResetLongest()
	c.Out.OK()
}

func (s *session) configRewrite(c *engine.Call) {
	err := s.srv.disk.CheckDir()
	if err == nil {
		err = s.srv.config.Rewrite(config.Kept{Name: "user", Lines: s.srv.userLines()})
	}
	switch {
	case errors.Is(err, config.ErrNoFile):
		c.Out.Error(errConfigSet(err))
	case err != nil:
		s.srv.logger.Warn("CONFIG REWRITE failed", "err", err)
		c.Out.Error(errRewrite(err))
	default:
		c.Out.OK()
	}
}

// setsNewEvents is for the cluster's older nodes, which refuse letters that they do not know.
func setsNewEvents(args [][]byte) uint32 {
	for i := 2; i+1 < len(args); i += 2 {
		if argv.Is(args[i], "notify-keyspace-events") && bytes.ContainsAny(args[i+1], "STIVoc") {
			return command.Release3
		}
	}
	return 0
}
