package config

// SavesReplicas reports whether a cluster node with this configuration saves its replicas at a
// clean shutdown. The schedule that a Redis configuration file implies does not count.
func (c *Config) SavesReplicas() bool {
	return !c.Bool("appendonly") && len(c.SaveRules()) > 0 && c.AdoptedSavePoints() == ""
}
