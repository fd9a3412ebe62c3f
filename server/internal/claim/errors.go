package claim

import "github.com/cachedserver/cached/protocol"

// ErrTooLarge refuses a request that exceeds the clients' share of maxmemory.
func ErrTooLarge(size, limit, maxMemory int64) error {
	return protocol.Errorf("OOM request of %d bytes exceeds the limit of %d bytes. The limit depends on 'maxmemory', which is %d bytes. Send a smaller request, or raise maxmemory", size, limit, maxMemory)
}

// errCannotFit refuses a write for which evictions cannot make room.
func errCannotFit(size, room int64) error {
	return protocol.Errorf("%s The write needs %d bytes, but at most %d bytes would be free after evicting keys.", protocol.ErrOOM, size, max(room, 0))
}
