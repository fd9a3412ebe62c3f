package clusteradmin

import (
	"context"
	"errors"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/argv"
)

func (h Handler) nodeSplit(c *engine.Call) {
	kind, named := layout.Durable, false
	if len(c.Args) == 3 {
		kind, named = parseKind(c.Args[2])
	}
	detect := len(c.Args) == 2 || named
	if !detect && (len(c.Args) != 4 || !argv.Is(c.Args[2], "COLOCATE")) {
		c.Out.Error(protocol.ErrSyntax)
		return
	}
	rules, ok := parseRules(c, c.Args[min(3, len(c.Args)):])
	if !ok {
		return
	}
	node, ok := h.joined(c)
	if !ok {
		return
	}
	if len(c.Args) == 2 {
		kind = node.Meta().GrowingKind()
	}
	var err error
	if kind == layout.Cache {
		err = node.Split(context.Background(), kind)
	} else if detect {
		rules, err = detectRules(node)
	}
	if kind == layout.Durable && err == nil {
		err = node.ColocateAndSplit(context.Background(), rules...)
	}
	switch {
	case err == nil:
		c.Out.OK()
	case errors.Is(err, cluster.ErrUnknown):
		c.Out.Error(errSplitUnknown)
	case errors.Is(err, cluster.ErrMoveTooLarge), errors.Is(err, cluster.ErrChangeRefused):
		c.Out.Error(errRulesRefused(err))
	default:
		c.Out.Error(errCannotSplit(err))
	}
}

// detectRules returns the prefixes that a split should colocate. It scans no keys if the cluster cannot split.
func detectRules(node *cluster.Node) ([]string, error) {
	if err := node.Meta().CheckSplit(layout.Durable); err != nil {
		return nil, err
	}
	p, err := node.ProposeColocation(context.Background())
	return p.Added, err
}
