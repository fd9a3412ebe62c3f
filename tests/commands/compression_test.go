package commands

import (
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/server/engine/enginetest"
	"github.com/cachedserver/cached/server/store"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/script"
)

func TestCommandsOnEngineWithCompression(t *testing.T) {
	t.Parallel()
	lab, err := enginetest.New(store.Options{MaxMemory: 1 << 30, Seed: 1})
	if err != nil {
		t.Fatal(err)
	}
	defer lab.Close()
	lab.Engine.Keyspace().SetCompression(store.CompressionForced, 0)
	runScriptsIn(t, script.EngineWorld(lab, redisVersion))
}

func TestCommandsOnServerWithCompression(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	p := startServer(t)
	c := harness.Dial(t, p)
	harness.Must(t, c, "CONFIG", "SET", "value-compression", "yes", "value-compression-forced", "yes")
	harness.Must(t, c, "SET", "k", "v")
	if n := harness.InfoField(t, c, "memory", "cached_compression_values"); n != "1" {
		t.Fatalf("%s values are compressed, want 1", n)
	}
	c.Close()
	runScripts(t, "server", p.Addr)
}
