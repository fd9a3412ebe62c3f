package config

import (
	"path/filepath"
	"slices"
	"strings"
)

// A file is Redis's if its name begins with redis or valkey, or if it has the title of their stock files.

// authorship is what the files that were read tell of who wrote them.
type authorship struct {
	redis string // a file that is Redis's or Valkey's; "": none is
}

func (a *authorship) look(name, text string) {
	if a.redis == "" && (redisName(name) || slices.ContainsFunc(strings.Split(text, "\n"), redisTitle)) {
		a.redis = name
	}
}

func redisName(path string) bool {
	base := strings.ToLower(filepath.Base(path))
	return strings.HasPrefix(base, "redis") || strings.HasPrefix(base, "valkey")
}

func redisTitle(line string) bool {
	title, comment := strings.CutPrefix(strings.TrimSpace(line), "#")
	title = strings.TrimSpace(title)
	return comment && (strings.HasPrefix(title, "Redis configuration file") || strings.HasPrefix(title, "Valkey configuration file"))
}
