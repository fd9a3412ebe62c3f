// Package profile defines the file that stores the connection options of a cluster.
package profile

import (
	"bytes"
	"encoding/json"
	"fmt"
	"path/filepath"

	"github.com/cachedserver/cached/internal/textfile"
)

const (
	// FileName is the name of the profile in a directory.
	FileName = "profile.json"
	// UserPlaceholder stands for the user's name in PasswordFile.
	UserPlaceholder = "{user}"
)

// Profile holds defaults for the connection flags. Its paths are relative to its own directory.
type Profile struct {
	Addrs        []string `json:"addrs"` // in order of preference
	TLS          bool     `json:"tls"`
	CACert       string   `json:"cacert,omitempty"`
	Cert         string   `json:"cert,omitempty"`
	Key          string   `json:"key,omitempty"`
	User         string   `json:"user,omitempty"`
	PasswordFile string   `json:"password_file,omitempty"`
}

// Read parses a profile. It rejects unknown fields, because a misspelled one could turn off TLS.
func Read(file string) (p Profile, err error) {
	text, err := textfile.ReadFile(file)
	if err != nil {
		return p, fmt.Errorf("cannot read the profile: %w", err)
	}
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	if err := d.Decode(&p); err != nil {
		return p, fmt.Errorf("%s is not a valid profile: %w", file, err)
	}
	if len(p.Addrs) == 0 {
		return p, fmt.Errorf(`%s is not a valid profile: "addrs" must list at least one host:port`, file)
	}
	return p, nil
}

// In returns p with its relative paths resolved against dir.
func (p Profile) In(dir string) Profile {
	for _, path := range []*string{&p.CACert, &p.Cert, &p.Key, &p.PasswordFile} {
		if *path != "" && !filepath.IsAbs(*path) {
			*path = filepath.Join(dir, *path)
		}
	}
	return p
}
