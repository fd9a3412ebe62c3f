package server

import (
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/bufpool"
)

func TestLargeArgumentsSurviveTheReuseOfTheirBuffers(t *testing.T) {
	bufpool.Poison()
	c := dial(t, startIsolated(t))
	for _, size := range []int{5000, 100_000, 800_000} {
		a, b := strings.Repeat("a", size), strings.Repeat("b", size)
		c.Expect("MULTI", "OK", "SET a "+a, "QUEUED", callArguments+"SET b "+b, "QUEUED", "SET c "+a, "QUEUED")
		c.Do("EXEC")
		c.Do(callArguments + "SET d " + b)
		for key, value := range map[string]string{"a": a, "b": b, "c": a, "d": b} {
			if got := c.Text(callArguments + "GET " + key); got != value {
				t.Errorf("%s of %d bytes = %.40q", key, size, got)
			}
		}
	}
}
