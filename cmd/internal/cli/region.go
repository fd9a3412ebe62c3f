package cli

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/cachedserver/cached/cmd/internal/provision"
)

// region is a connection to one of the clusters of cached connect.
type region struct {
	*asked
	name      string
	dir       string // of the profile
	id        string
	addrs     []string // of all members, sorted
	authority string   // CA certificates in PEM format; "" without TLS
}

// regionName matches the names that are valid for a mirror, a user and a file.
var regionName = regexp.MustCompile(`^[\w.-]{1,64}$`)

// openRegion connects to the cluster of a profile. If name is "", the region is named after the profile's directory.
func openRegion(path, name string) (*region, error) {
	p, dir, err := readProfile(path)
	if err != nil {
		return nil, err
	}
	absolute, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	r := &region{name: cmp.Or(name, filepath.Base(absolute)), dir: dir}
	if !regionName.MatchString(r.name) {
		return nil, usageError(fmt.Sprintf("%q cannot name a mirror: choose up to 64 letters, digits, dots, dashes or underscores with --names", r.name))
	}

	// One cluster's password must not be sent to the other, so neither comes from the environment.
	t := &target{profile: path, tls: p.TLS, ignoreEnvironment: true}
	if err := t.useProfile(p.In(dir)); err != nil {
		return nil, err
	}
	if t.tls && t.authority == "" {
		return nil, errors.New(`the profile must name the cluster's CA certificate in "cacert"`)
	}
	if t.tls {
		r.authority, err = provision.ReadCertsPEM(t.authority)
	}
	if err != nil {
		return nil, err
	}

	r.asked, err = t.dial()
	if err != nil {
		return nil, err
	}
	if err := r.readMembers(); err != nil {
		r.close()
		return nil, err
	}
	return r, nil
}

// readMembers uses the addresses that the nodes advertise, because those in a profile may work only on this machine.
func (r *region) readMembers() error {
	s, err := r.status()
	if err != nil {
		return err
	}
	r.id = s.Cluster
	for i := range s.Nodes {
		if n := &s.Nodes[i]; n.State != "removed" {
			r.addrs = append(r.addrs, r.target.addressOf(n))
		}
	}
	slices.Sort(r.addrs)

	if len(r.addrs) == 0 {
		return fmt.Errorf("%s has not joined a cluster yet; run cached status for the reason", r.addr)
	}
	return nil
}
