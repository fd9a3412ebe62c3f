package sharedconfig

import (
	"math"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/value"
)

// CommandSettings returns the settings that data commands read.
func CommandSettings(cfg *config.Config) *command.Settings {
	return &command.Settings{
		MaxString: cfg.Int("proto-max-bulk-len"),
		LazyDel:   cfg.Bool("lazyfree-lazy-user-del"),
		LazyFlush: cfg.Bool("lazyfree-lazy-user-flush"),
		SparseHLL: int(cfg.Int("hll-sparse-max-bytes")),
		Stream:    streamLimits(cfg),
		Hash:      packed(cfg, "hash-max-listpack-entries", "hash-max-listpack-value"),
		ZSet:      packed(cfg, "zset-max-listpack-entries", "zset-max-listpack-value"),
		Set:       packedSet(cfg),
		List:      packedList(cfg.Int("list-max-listpack-size")),
	}
}

// packed are the sizes up to which a collection is kept as packed bytes.
func packed(cfg *config.Config, entries, bytes string) *value.Limits {
	return &value.Limits{Entries: size(cfg.Int(entries)), Bytes: size(cfg.Int(bytes))}
}

// packedSet has a further bound for sets of integers alone.
func packedSet(cfg *config.Config) *value.Limits {
	l := packed(cfg, "set-max-listpack-entries", "set-max-listpack-value")
	l.Ints = size(cfg.Int("set-max-intset-entries"))
	return l
}

// packedList reads list-max-listpack-size: a number of elements, or below zero
// one of five sizes in bytes, 4 KiB to 64 KiB.
func packedList(n int64) *value.Limits {
	l := &value.Limits{Entries: math.MaxInt32, Bytes: math.MaxInt32, Node: math.MaxInt32}
	if n >= 0 {
		l.Entries = size(n)
	} else {
		l.Node = 4 << 10 << (min(-n, 5) - 1)
	}
	return l
}

// size is a setting's number as a bound that fits any int.
func size(n int64) int { return int(min(n, math.MaxInt32)) }

// streamLimits are those of the blocks of a stream.
func streamLimits(cfg *config.Config) *value.StreamLimits {
	return &value.StreamLimits{
		Entries: size(cfg.Int("stream-node-max-entries")),
		Bytes:   size(cfg.Int("stream-node-max-bytes")),
	}
}
