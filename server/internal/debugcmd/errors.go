package debugcmd

import (
	"github.com/cachedserver/cached/protocol"
)

const (
	errNoHashTable     = protocol.Error("ERR not supported: cached does not use Redis hash tables")
	errNoListpack      = protocol.Error("ERR not supported: cached does not use Redis's internal data structures, such as listpacks, quicklists and SDS strings")
	errNoReplyBuffer   = protocol.Error("ERR not supported: cached has no per-client reply buffer to resize")
	errNoCrash         = protocol.Error("ERR not supported: clients cannot crash or restart the server. Send a signal to the server process instead")
	errNoPools         = protocol.Error("ERR not supported: cached has no client eviction pools; CLIENT LIST shows the memory used by each client")
	errNoClusterLink   = protocol.Error("ERR not supported: this DEBUG subcommand requires Redis's cluster bus protocol, which cached does not use")
	errNoForcedRewrite = protocol.Error("ERR not supported: cached cannot write every setting to the configuration file. Use CONFIG REWRITE to save the settings that differ from their defaults")
	errNoMalloc        = protocol.Error("ERR not supported: cached does not use jemalloc. To see memory usage, run MEMORY STATS")
	errPushProto       = protocol.Error("ERR RESP2 is not supported by this command")
	errSampleType      = protocol.Error("ERR Wrong protocol type name. Please use one of the following: string|integer|double|bignum|null|array|set|map|attrib|push|verbatim|true|false")
	errReloadInCluster = protocol.Error("ERR DEBUG RELOAD is not allowed in a cluster because it would bypass replication")
)

const errLeakSize = protocol.Error("ERR the size must be a number of megabytes from 0 to maxmemory")
