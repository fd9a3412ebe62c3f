package clusteradmin

import (
	"bytes"
	"context"
	"errors"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/server/engine"
)

func (h Handler) nodeColocate(c *engine.Call) {
	rules, ok := parseRules(c, c.Args[2:])
	if !ok {
		return
	}
	if node, ok := h.joined(c); ok {
		plan, err := node.Colocate(context.Background(), rules...)
		replyColocation(c, plan, err)
	}
}

func (h Handler) nodeColocation(c *engine.Call) {
	rules, ok := parseRules(c, c.Args[2:])
	if !ok {
		return
	}
	if len(rules) == 0 && !h.Conn.MayRun("HOTKEYS") {
		c.Out.Error(errMayNotDetect)
	} else if node, ok := h.joined(c); ok {
		proposal, err := node.ProposeColocation(context.Background(), rules...)
		replyColocation(c, proposal, err)
	}
}

// parseRules returns the colocation rules in args, or replies with an error.
func parseRules(c *engine.Call, args [][]byte) (words []string, ok bool) {
	rules, err := layout.ParseRules(string(bytes.Join(args, []byte(" "))))
	if err != nil {
		c.Out.Error(errRulesRefused(err))
	}
	return rules.Words(), err == nil
}

func replyColocation(c *engine.Call, result any, err error) {
	switch {
	case err == nil:
		replyJSON(c, result)
	case errors.Is(err, cluster.ErrUnknown):
		c.Out.Error(errColocationUnknown)
	case errors.Is(err, cluster.ErrMoveTooLarge):
		c.Out.Error(errRulesRefused(err))
	default:
		c.Out.Error(errCannotColocate(err))
	}
}
