package server

import (
	"maps"
	"slices"
	"strconv"
)

// enact puts a change in force on this node. It was tried before, so that a fault is
// this node's own, and is logged.
func (c *sharedConfig) enact(ch *change) {
	if ch.replicas != 0 && int64(ch.replicas) != c.srv.config.Int("replicas") {
		c.srv.logger.Info("changing this node's replicas setting to match the cluster", "replicas", ch.replicas)
		if err := c.srv.config.Put("replicas", strconv.Itoa(ch.replicas)); err != nil {
			c.srv.logger.Error("cannot update the replicas setting on this node; CONFIG GET will not show the cluster's actual replica count", "err", err)
		}
	}
	c.enactSettings(ch.settings)
	c.enactUsers(ch.users, ch.by)
	if len(ch.libraries) > 0 || ch.onlyLibraries {
		c.enactLibraries(ch)
	}
	if ch.noScripts {
		c.srv.scripts.Flush()
	}
	for sha, body := range ch.scripts { // order: they do not meet
		if _, err := c.srv.scripts.Load(body); err != nil {
			c.srv.logger.Error("this node cannot load a Lua script that is stored in the cluster", "script", sha, "err", err)
		}
	}
}

func (c *sharedConfig) enactSettings(settings map[string]string) {
	if len(settings) == 0 {
		return
	}
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		if err := c.srv.config.Set([]string{name, settings[name]}, true); err != nil {
			c.srv.logger.Error("cannot apply a cluster-wide setting on this node", "setting", name, "err", err)
		}
	}
	for _, w := range c.srv.config.Warnings() {
		c.srv.logger.Warn(w)
	}
}

func (c *sharedConfig) enactUsers(users map[string]string, by *session) {
	if len(users) == 0 {
		return
	}
	srv := c.srv
	done, err := srv.users.Update(users)
	if err != nil {
		srv.logger.Error("cannot apply the cluster's ACL users on this node", "err", err)
	}
	srv.closeUsers(by, done.Gone)
	for _, change := range done.Changed {
		srv.enforceRights(change, srv.now().UnixMilli())
	}
}

func (c *sharedConfig) enactLibraries(ch *change) {
	var remove, codes []string
	for _, name := range slices.Sorted(maps.Keys(ch.libraries)) {
		if code := ch.libraries[name]; code != "" {
			codes = append(codes, code)
		} else {
			remove = append(remove, name)
		}
	}
	if err := c.srv.scripts.Update(remove, codes, ch.onlyLibraries); err != nil {
		c.srv.logger.Error("cannot load the cluster's function libraries on this node", "err", err)
	}
	c.srv.keepLibraries()
}
