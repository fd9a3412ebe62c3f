package clusteradmin

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/internal/retention"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/activity"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/argv"
)

func parseKind(word []byte) (kind layout.Kind, ok bool) {
	if argv.Is(word, "CACHE") {
		return layout.Cache, true
	}
	return layout.Durable, argv.Is(word, "DURABLE")
}

func (h Handler) nodeSetKind(c *engine.Call) {
	kind, ok := parseKind(c.Args[2])
	switch {
	case !ok:
		c.Out.Error(protocol.ErrSyntax)
		return
	case !h.Conn.MayRun("FLUSHDB"):
		c.Out.Error(errMayNotSwitch)
		return
	}
	node, ok := h.joined(c)
	if !ok {
		return
	}
	databases, err := h.parseDatabases(c.Args[3:], kind, node.Meta().Prefixes)
	if err != nil {
		c.Out.Error(err)
		return
	}

	version := node.Meta().Cache.Version
	switch err := node.SetKind(context.Background(), kind, databases...); {
	case err == nil:
		if node.Meta().Cache.Version != version {
			h.Conn.NoteChange(activity.KindEviction, fmt.Sprintf("databases %v were emptied and moved to the %s partitions", databases, kind), "")
		}
		c.Out.OK()
	case errors.Is(err, cluster.ErrUnknown):
		c.Out.Error(errSwitchUnknown)
	case errors.Is(err, cluster.ErrChangeRefused):
		c.Out.Error(errRulesRefused(err))
	default:
		c.Out.Error(errCannotSwitch(err))
	}
}

// parseDatabases also checks that each database of the cache has a rule by which its keys can be evicted.
func (h Handler) parseDatabases(args [][]byte, kind layout.Kind, rules map[string]string) (databases []int, err error) {
	for _, arg := range args {
		db, isInt := protocol.ParseInt(arg)
		if !isInt || db < 0 || db >= h.config.Int("databases") {
			return nil, command.ErrDBIndex
		}
		_, policy, _ := strings.Cut(rules[url.QueryEscape(retention.DatabaseRule(int(db)))], " POLICY ") // the last option
		if kind == layout.Cache && db != 0 && retention.Scope(strings.ToLower(policy)) != "allkeys" {
			return nil, errNotEvictable(db)
		}
		databases = append(databases, int(db))
	}
	return databases, nil
}
