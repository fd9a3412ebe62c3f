package sharedconfig

import (
	"github.com/cachedserver/cached/protocol"
)

const (
	errNoLibrary      = protocol.Error("ERR Library not found")
	errNoLeader       = protocol.Error("CLUSTERDOWN The metadata group has no reachable leader to accept cluster-wide changes; nothing was changed")
	errUnknownOutcome = protocol.Error("UNKNOWNOUTCOME The change may or may not take effect: the node that coordinates cluster-wide changes was lost before it replied")
	errOlderNodes     = protocol.Error("ERR QUOTA and POLICY are unavailable while some nodes run an older release: upgrade all nodes first")
)

// errConfigSet adds the error code to a message of package config.
func errConfigSet(err error) error { return protocol.Errorf("ERR %s", err) }

func errRewrite(err error) error {
	return protocol.Errorf("ERR Rewriting config file: %s", err)
}
