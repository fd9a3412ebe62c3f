package config

import (
	"slices"
	"strings"
)

// obsoleteDirectives are the former settings that Redis 8 and Valkey 9 skip at startup. Their values
// are not checked, and CONFIG does not know them. The remaining ones (io-threads-do-reads,
// dynamic-hz and events-per-io-thread) are declared as settings, because earlier versions have them.
var obsoleteDirectives = []string{"list-max-ziplist-entries", "list-max-ziplist-value", "lua-replicate-commands"}

func isObsolete(name string) bool { return slices.Contains(obsoleteDirectives, strings.ToLower(name)) }
