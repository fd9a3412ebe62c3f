package clusteradmin

import (
	"slices"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/argv"
)

func (h Handler) nodeConfig(c *engine.Call) {
	switch n := len(c.Args); {
	case n == 2:
		h.listSettings(c)
	case n == 3 && argv.Is(c.Args[2], "RESTART"):
		h.listDrift(c)
	case n > 3 && argv.Is(c.Args[2], "CHECK"):
		h.checkSettings(c)
	case n > 3 && argv.Is(c.Args[2], "SAVE"):
		h.saveSettings(c)
	case n > 3 && argv.Is(c.Args[2], "STAGE"):
		h.stageSettings(c)
	default:
		c.Out.Error(protocol.ErrSyntax)
	}
}

// listSettings lists each setting with the source of its value. The source of a value that CONFIG SET
// has stored in the cluster's metadata is "cluster".
func (h Handler) listSettings(c *engine.Call) {
	origins, shared := h.config.Origins(), h.shared.Settings()
	for i := range origins {
		if _, ok := shared[origins[i].Name]; ok {
			origins[i].From = "cluster"
		}
	}
	replyJSON(c, origins)
}

// listDrift omits the settings that the cluster stores, because they override the node's own after a restart.
func (h Handler) listDrift(c *engine.Call) {
	restart, shared := h.shared.Restart(), h.shared.Settings()
	restart.Changes = slices.DeleteFunc(restart.Changes, func(d config.Drift) bool {
		_, stored := shared[d.Name]
		return stored || h.member.Node() != nil && (d.Name == "replicas" || d.Name == "partitions")
	})
	replyJSON(c, restart)
}

func (h Handler) checkSettings(c *engine.Call) {
	if !h.Conn.MayRun("CONFIG SET name value") {
		c.Out.Error(errMayNotSet)
		return
	}
	preview, err := h.shared.Preview(argv.Strings(c.Args[3:]), h.Conn.Local())
	if err != nil {
		c.Out.Error(err)
		return
	}
	replyJSON(c, preview)
}

func (h Handler) saveSettings(c *engine.Call) {
	if !h.Conn.MayRun("CONFIG REWRITE") {
		c.Out.Error(errMayNotSave)
		return
	}
	if err := h.shared.Save(argv.Strings(c.Args[3:])); err != nil {
		c.Out.Error(err)
		return
	}
	c.Out.OK()
}

func (h Handler) stageSettings(c *engine.Call) {
	var err error
	switch {
	case !h.Conn.MayRun("CONFIG SET name value"):
		err = errMayNotSet
	case !h.Conn.MayRun("CONFIG REWRITE"):
		err = errMayNotSave
	default:
		err = h.shared.Stage(argv.Strings(c.Args[3:]))
	}
	if err != nil {
		c.Out.Error(err)
		return
	}
	c.Out.OK()
}

// isSecretSetting reports whether argument i of NODE CONFIG follows the name of a secret.
func (h Handler) isSecretSetting(args [][]byte, i int) bool {
	return i > 2 && h.config.Sensitive(string(args[i-1]))
}

// savedSettings returns the settings that NODE CONFIG SAVE or STAGE writes, for the audit log.
func (h Handler) savedSettings(args [][]byte) []string {
	if len(args) < 4 || !argv.Is(args[2], "SAVE") && !argv.Is(args[2], "STAGE") {
		return nil
	}
	return slices.DeleteFunc(argv.Strings(args[3:]), func(name string) bool { return !h.config.Known(name) })
}
