package session_test

import (
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/bufpool"
)

func TestLargeArgumentsSurviveTheReuseOfTheirBuffersInACluster(t *testing.T) {
	bufpool.Poison()
	const set = `EVAL "return redis.call('SET', KEYS[1], ARGV[1])" 1 `
	a, b := strings.Repeat("a", 5000), strings.Repeat("b", 5000)
	inBothLayouts(t, func(g *faultyCluster) {
		for _, c := range g.dialAll("PING") {
			c.expect(set+"$a "+a, "OK")
			c.expect(set+"$b "+a+"; "+set+"$b "+b, "OK; OK")
			c.expect("GET $a; GET $b", a+"; "+b)
			c.send("MULTI; " + set + "$a " + b + "; SET $b " + a + "; EXEC")
			c.replies()
			c.expect("GET $a; GET $b", b+"; "+a)
		}
	})
}

func TestALibraryVariableKeepsAPooledArgument(t *testing.T) {
	bufpool.Poison()
	const library = `"#!lua name=l\nlocal kept redis.register_function('keep', function(_, a) kept = a[1] or kept return kept:byte(1) end)"`
	inBothLayouts(t, func(g *faultyCluster) {
		clients := g.dialAll("PING")
		clients[0].expect("FUNCTION LOAD "+library, "l")
		for _, c := range clients {
			c.expect("FCALL keep 1 $a "+strings.Repeat("a", 1<<20), "97")
			c.expect("FCALL keep 1 $a", "97")
		}
	})
}
