package tracking

import "github.com/cachedserver/cached/protocol"

// Texts for clients, in Redis's words.
const (
	errNotCaching   = protocol.Error("ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode enabled")
	errCachingYes   = protocol.Error("ERR CLIENT CACHING YES is only valid when tracking is enabled in OPTIN mode.")
	errCachingNo    = protocol.Error("ERR CLIENT CACHING NO is only valid when tracking is enabled in OPTOUT mode.")
	errTwoRedirects = protocol.Error("ERR A client can only redirect to a single other client")
	errNoRedirect   = protocol.Error("ERR The client ID you want redirect to does not exist")
	errPrefixAlone  = protocol.Error("ERR PREFIX option requires BCAST mode to be enabled")
	errSwitchBcast  = protocol.Error("ERR You can't switch BCAST mode on/off before disabling tracking for this client, and then re-enabling it with a different mode.")
	errOptBcast     = protocol.Error("ERR OPTIN and OPTOUT are not compatible with BCAST")
	errOptBoth      = protocol.Error("ERR You can't specify both OPTIN mode and OPTOUT mode")
	errSwitchOpt    = protocol.Error("ERR You can't switch OPTIN/OPTOUT mode before disabling tracking for this client, and then re-enabling it with a different mode.")
)

const errManyPrefixes = protocol.Error("ERR the prefixes of this connection would exceed their limit of 1 MiB (about 4,000 prefixes): use fewer, shorter prefixes")

func errPrefixOld(p, q string) error {
	return protocol.Errorf("ERR Prefix '%s' overlaps with an existing prefix '%s'. Prefixes for a single client must not overlap.", p, q)
}

func errPrefixNew(p, q string) error {
	return protocol.Errorf("ERR Prefix '%s' overlaps with another provided prefix '%s'. Prefixes for a single client must not overlap.", p, q)
}
