package main

import (
	"flag"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/cmd/apptier/internal/access"
)

// credentials are what a process shows the cache, and hides from it.
type credentials struct {
	role string
	dir  *string
	keys *string
}

func credentialFlags(f *flag.FlagSet, role string) credentials {
	return credentials{
		role: role,
		dir:  accessFlag(f),
		keys: f.String("value-keys", "", "`file` of encryption keys, used for cached values that contain users' names. Each key is 64 hexadecimal digits (default: no encryption)"),
	}
}

func accessFlag(f *flag.FlagSet) *string {
	return f.String("cache-access", "", "`directory` with the TLS certificate and password for connecting to the cache (default: use only the cache URL)")
}

func (c credentials) options() ([]client.Option, error) {
	if *c.dir == "" {
		return nil, nil
	}
	return access.Dir(*c.dir).Options(c.role)
}

// keyRing is nil where nothing is to be encrypted.
func (c credentials) keyRing() (*client.KeyRing, error) {
	if *c.keys == "" {
		return nil, nil
	}
	return access.KeyRing(*c.keys)
}
