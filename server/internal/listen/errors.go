package listen

import "github.com/cachedserver/cached/protocol"

func errNotAllowed(setting string) error {
	return protocol.Errorf("DENIED your address is not allowed to connect to this port: add the address to the allow list with CONFIG SET %s", setting)
}
