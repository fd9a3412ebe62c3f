package main

import (
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
)

func (b *bench) ours(policy string, settings ...string) peer.Spec {
	s := peer.Cached(b.cached, settings...)
	if strings.HasPrefix(filepath.Base(s.Bin), "redis-server") {
		policy = "allkeys-lru"
	}
	s.Args = append(s.Args, "--maxmemory-policy", policy)
	return s
}

// Policies for chapters in which the policy is not the subject.
const (
	ourPolicy   = "allkeys-adaptive"
	redisPolicy = "allkeys-lru"
)

// settledRSS is the memory of a server that has nothing to do, start-up and its
// aftermath over.
func settledRSS(p *peer.Process) (int64, error) {
	time.Sleep(2 * time.Second)
	return p.RSS()
}

// say prints progress.
func say(format string, args ...any) { fmt.Printf("   "+format+"\n", args...) }
