package cli

import (
	"github.com/cachedserver/cached/server"
	"github.com/cachedserver/cached/server/config"
)

// data records what happens to a running node's keys at a restart, and reports which of its files are unused.
func (d *diagnosis) data(cfg *config.Config, settings origins, info map[string]string) {
	const about = "configuration"
	var dir string
	for _, o := range settings {
		if o.Name == "dir" {
			dir = o.Value
		}
	}
	// With port-mode standalone, INFO hides the cluster.
	clustered := info["cluster_enabled"] == "1" || cfg.Bool("cluster-enabled") || cfg.String("join") != ""
	d.durability = server.Durability(cfg, clustered)
	if !isHere(info) || dir == "" || cfg.Put("dir", dir) != nil {
		return
	}
	for _, text := range server.UnusedData(cfg, clustered) {
		d.warn(about, "", "%s", text)
	}
}
