// Package gdnsd embeds the GeoDNS configuration in this directory, so that the example application runs the same files
// that users copy.
package gdnsd

import "embed"

// Files is the configuration directory.
//
//go:embed config zones
var Files embed.FS
