package mirroring

import (
	"bytes"
	"errors"
	"testing"

	"github.com/cachedserver/cached/cluster/meta"
)

func TestResumeKeepsTheVersionOnlyForTheSameData(t *testing.T) {
	s := meta.New()
	s.Version = 7
	s.Mirrors = map[string]string{"m": `{"addresses":["a:1"],"prefixes":["p"],"mode":"values","version":3}`}
	for args, want := range map[string]uint64{
		"b:2 PREFIX p AUTH u pw RESUME":       3,
		"a:1 PREFIX p":                        8,
		"a:1 PREFIX p PREFIX q RESUME":        8,
		"a:1 PREFIX p MODE INVALIDATE RESUME": 8,
	} {
		cmd, err := editCommand(s, "m", func(*definition) (*definition, error) {
			d, err := parseDefinition(bytes.Fields([]byte("MIRROR ADD m " + args)))
			return &d, err
		})
		if d, _ := decodeDefinition(cmd.Names["m"]); err != nil || d.Version != want {
			t.Errorf("%s: version %d, %v; want %d", args, d.Version, err, want)
		}
	}
}

func TestCACertNeedsCertificates(t *testing.T) {
	if _, err := parseDefinition(bytes.Fields([]byte("MIRROR ADD m a:1 PREFIX p CACERT ca.crt"))); !errors.Is(err, errAuthority) {
		t.Errorf("with a file name: %v", err)
	}
}
