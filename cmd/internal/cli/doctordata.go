package cli

import (
	"github.com/cachedserver/cached/server"
	"github.com/cachedserver/cached/server/config"
)

// data reports what happens to a running node's keys at a restart, and which of its files are unused.
func (d *diagnosis) data(cfg *config.Config, settings origins, info map[string]string) {
	const about = "configuration"
	var dir string
	for _, o := range settings {
		if o.Name == "dir" {
			dir = o.Value
		}
		if (o.Name == "save" || o.Name == "appendonly") && o.From == "CONFIG SET" {
			d.warn(about, "set the same value in the node's configuration file or flags, then run cached check-config",
				"%s was changed with CONFIG SET, but a restart resets it to the value in the configuration file or flags. If that value differs, the node may not load its current data", o.Name)
		}
	}
	// With port-mode standalone, INFO hides the cluster.
	clustered := info["cluster_enabled"] == "1" || cfg.Bool("cluster-enabled") || cfg.String("join") != ""
	d.ok(about, "data: %s", server.Durability(cfg, clustered))
	if !isHere(info) || dir == "" || cfg.Put("dir", dir) != nil {
		return
	}
	for _, text := range server.UnusedData(cfg, clustered) {
		d.warn(about, "", "%s", text)
	}
}
