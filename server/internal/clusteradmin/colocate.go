package clusteradmin

import (
	"bytes"
	"context"
	"errors"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/argv"
)

func (h Handler) nodeColocate(c *engine.Call) {
	change, ok := parseChange(c)
	if !ok {
		return
	}
	if node, ok := h.joined(c); ok {
		plan, err := node.ChangeColocation(context.Background(), change)
		replyColocation(c, plan, err)
	}
}

func (h Handler) nodeColocation(c *engine.Call) {
	change, ok := parseChange(c)
	if !ok {
		return
	}
	if len(change.Rules) == 0 && !h.Conn.MayRun("HOTKEYS") {
		c.Out.Error(errMayNotDetect)
	} else if node, ok := h.joined(c); ok {
		proposal, err := node.ProposeChange(context.Background(), change)
		replyColocation(c, proposal, err)
	}
}

// parseChange parses [prefix ...] [DROPEVICTABLE] [IFRULES rules], or replies with an error.
func parseChange(c *engine.Call) (change cluster.ColocationChange, ok bool) {
	args := c.Args[2:]
	if n := len(args); n > 2 && argv.Is(args[n-2], "IFRULES") {
		from := string(args[n-1])
		change.From, args = &from, args[:n-2]
	}
	if n := len(args); n > 1 && argv.Is(args[n-1], "DROPEVICTABLE") {
		change.Drop, args = true, args[:n-1]
	}
	parsed, err := layout.ParseChange(string(bytes.Join(args, []byte(" "))))
	if err != nil {
		c.Out.Error(errRulesRefused(err))
	}
	change.Rules = parsed.Words()
	return change, err == nil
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
	case errors.Is(err, cluster.ErrMoveTooLarge), errors.Is(err, cluster.ErrChangeRefused):
		c.Out.Error(errRulesRefused(err))
	default:
		c.Out.Error(errCannotColocate(err))
	}
}
