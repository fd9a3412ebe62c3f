package session

import (
	"time"

	"github.com/cachedserver/cached/server/command"
)

// stripeRetry is how long checkStripes defers a command.
const stripeRetry = 10 * time.Millisecond

// checkStripes defers a command if the stripe of one of its keys is locked. It runs only while a call is stalled,
// so that the other clients of that call's stripes do not stall a loop one after the other.
func (s *session) checkStripes(l *execContext, cmd *command.Command, args [][]byte) error {
	var keys [][]byte
	if !s.batch.InMulti() {
		keys = storedKeys(keys, cmd, args)
	} else if s.srv.locals[cmd.ID()].exec {
		for _, q := range s.batch.Transaction().Calls() {
			keys = storedKeys(keys, q.Cmd, q.Args)
		}
	}
	if len(keys) == 0 {
		return nil
	}
	if l.call.DB.TryLockKeys(keys) {
		l.call.DB.Unlock()
		return nil
	}
	s.parkFor(forLock, stripeRetry)
	return errWait
}

// storedKeys appends the keys of a command, without shard channels.
func storedKeys(keys [][]byte, cmd *command.Command, args [][]byte) [][]byte {
	if !cmd.HasKeys() || cmd.Is(command.PubSub) {
		return keys
	}
	return append(keys, cmd.KeysOf(args, nil)...)
}

// ignoresData reports whether a command is part of a handshake or health check. Its reply cannot reveal a write,
// so it does not wait for the append-only file.
func ignoresData(cmd *command.Command) bool {
	switch cmd.Name {
	case "PING", "ECHO", "AUTH", "HELLO", "SELECT", "QUIT", "SETINFO", "SETNAME":
		return true
	}
	return false
}
