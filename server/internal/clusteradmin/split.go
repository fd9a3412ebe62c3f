package clusteradmin

import (
	"context"
	"errors"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/server/engine"
)

func (h Handler) nodeSplit(c *engine.Call) {
	node, ok := h.joined(c)
	if !ok {
		return
	}
	switch err := node.Split(context.Background()); {
	case err == nil:
		c.Out.OK()
	case errors.Is(err, cluster.ErrUnknown):
		c.Out.Error(errSplitUnknown)
	default:
		c.Out.Error(errCannotSplit(err))
	}
}
