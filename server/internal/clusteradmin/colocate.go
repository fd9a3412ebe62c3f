package clusteradmin

import (
	"context"
	"errors"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/engine"
)

const errColocationUnknown = protocol.Error("UNKNOWNOUTCOME The new rules were not confirmed; cached status shows whether they took effect")

func (h Handler) nodeColocate(c *engine.Call) {
	node, ok := h.joined(c)
	if !ok {
		return
	}
	var rules []string
	for _, arg := range c.Args[2:] {
		rules = append(rules, string(arg))
	}
	switch plan, err := node.Colocate(context.Background(), rules...); {
	case err == nil:
		replyJSON(c, plan)
	case errors.Is(err, cluster.ErrUnknown):
		c.Out.Error(errColocationUnknown)
	default:
		c.Out.Error(protocol.Errorf("ERR cannot colocate: %s", err))
	}
}
