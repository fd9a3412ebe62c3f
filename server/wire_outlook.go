package server

import (
	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/internal/outlook"
)

// CheckData adds notes and warnings to cfg about what a start does with the data on disk.
// It returns an error if that start would fail.
func CheckData(cfg *config.Config) error { return outlook.Check(cfg, redisVersion) }

// UnusedData describes the data in dir that a node with these settings does not load.
// It returns nothing if the encryption keys cannot be read.
func UnusedData(cfg *config.Config, clustered bool) []string { return outlook.Unused(cfg, clustered) }

// Durability describes which restarts the keys survive with these settings.
func Durability(cfg *config.Config, clustered bool) string { return outlook.Durability(cfg, clustered) }
