package clusteradmin

import (
	"github.com/cachedserver/cached/internal/errcode"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/internal/argv"
)

const (
	errNoCluster   = protocol.Error("ERR This instance has cluster support disabled")
	errSlotMetric  = protocol.Error("ERR Unrecognized sort metric for ORDERBY.")
	errSlotLimit   = protocol.Error("ERR Limit has to lie in between 1 and 16384 (maximum number of slots).")
	errSlotTwice   = protocol.Error("ERR Multiple filters of the same type are disallowed.")
	errSlotRange   = protocol.Error("ERR Invalid slot")
	errSlotOrCount = protocol.Error("ERR Invalid slot or number of keys")
	errNodeAlive   = protocol.Error("ERR that node is still responding. To remove a running node, omit the DEAD option")
	errSecretSet   = protocol.Error("ERR this cluster uses a configured secret. " +
		"To rotate it, first set cluster-secret to both secrets (\"NEW CURRENT\") on every node. Then set cluster-secret to only the new secret on every node")
)

var errRecoverRemotely = protocol.Errorf("ERR this node cannot check a remote client's permissions until it rejoins the cluster. Run `cached recover` on the node's own machine")

// Alternatives to the CLUSTER subcommands that are not supported.
const (
	insteadJoin   = "a node joins automatically when it is started with --join HOST:BUSPORT"
	insteadSlots  = "slots are spread over the nodes automatically"
	insteadMove   = "slots move automatically when a node joins or leaves. Keys stay readable and writable during the move"
	insteadDrain  = "leaders change automatically. To move all leaders off a node, run `cached drain NODE`"
	insteadRemove = "to remove a node permanently, run `cached remove NODE`"
	insteadCopies = "replicas are placed automatically. Use --replicas to set the number of replicas"
	insteadEpoch  = "the cluster assigns epochs automatically"
	insteadReset  = "to reset a node, run `cached remove NODE`, then restart the node with an empty data directory"
	insteadFile   = "cluster state is saved to the data directory automatically on every change"
)

func errInstead(subcommand, instead string) error {
	return protocol.Errorf("ERR CLUSTER %s is not supported: %s", subcommand, instead)
}

func errUnknownNode(id []byte) error {
	return protocol.Errorf("ERR Unknown node %s", argv.Cut(id, 128))
}

func errSlotOrder(first, last int64) error {
	return protocol.Errorf("ERR Start slot number %d is greater than end slot number %d", first, last)
}

const errSplitUnknown = protocol.Error("UNKNOWNOUTCOME The split was not confirmed; cached status shows whether it took effect")

// errCannotSplit starts with a text that makes `cached split` retry.
func errCannotSplit(why error) error {
	return protocol.Errorf("ERR cannot split: %s"+errcode.NotReady, why)
}

const (
	errMayNotSet  = protocol.Error("NOPERM changing a setting requires permission to run CONFIG SET")
	errMayNotSave = protocol.Error("NOPERM saving a setting requires permission to run CONFIG REWRITE")
)

const (
	errColocationUnknown = protocol.Error("UNKNOWNOUTCOME The new rules were not confirmed; cached status shows whether they took effect")
	errMayNotExplain     = protocol.Error("NOPERM explaining a key requires permission to run EXISTS on that key")
	errMayNotCount       = protocol.Error("NOPERM counting keys by prefix requires permission to run HOTKEYS")
	errCannotCount       = protocol.Error("TRYAGAIN The node is stopping, or too many scans are running")
	errMayNotDetect      = protocol.Error("NOPERM listing the prefixes of recent transactions requires permission to run HOTKEYS")
)

// errCannotColocate starts with a text that makes `cached colocate` retry, unlike errRulesRefused.
func errCannotColocate(why error) error {
	return protocol.Errorf("ERR cannot colocate: %s"+errcode.NotReady, why)
}

func errRulesRefused(why error) error { return protocol.Errorf("ERR %s", why) }

const (
	errSwitchUnknown = protocol.Error("UNKNOWNOUTCOME The change was not confirmed; cached status shows whether it took effect")
	errMayNotSwitch  = protocol.Error("NOPERM changing the kind of a database empties it, and requires permission to run FLUSHDB")
)

// errCannotSwitch starts with a text that makes `cached eviction` retry.
func errCannotSwitch(why error) error {
	return protocol.Errorf("ERR cannot change the kind of a database: %s"+errcode.NotReady, why)
}

func errNotEvictable(db int64) error {
	return protocol.Errorf("ERR database %d has no rule that makes all of its keys evictable; add one with PREFIX SETDB, or use cached eviction", db)
}
