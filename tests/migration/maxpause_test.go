//go:build unix

package migration

import (
	"bytes"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
)

// The target stalls at one step after the source was fenced, and continues only when the source
// accepts writes again. On a very slow machine the cutover is aborted before that step.
func TestAStalledTargetCannotProlongThePause(t *testing.T) {
	t.Parallel()
	for _, step := range []struct {
		name, command string
		shortTTL      bool
	}{
		{"health check", "INFO", false},
		{"release of TTLs", "PEXPIREAT", true},
		{"handover", "DEL", false},
	} {
		t.Run(step.name, func(t *testing.T) {
			t.Parallel()
			from, to := startRedis(t, systemRedis(t)), startStandalone(t)
			source, writer, target := dial(t, from), dial(t, from), dial(t, to)
			var fenced, stalled atomic.Bool
			resumed := make(chan struct{})
			resume := sync.OnceFunc(func() { close(resumed) })
			defer resume()
			m := migrate(t, intercept(t, from, func(request []byte) {
				if step.shortTTL && bytes.Contains(request, []byte("\nPAUSE\r")) {
					writer.expect("SET short v PX 4000", "OK")
				}
				if bytes.Contains(request, []byte("\n1000000\r")) {
					fenced.Store(true)
				}
			}), intercept(t, to, func(request []byte) {
				if fenced.Load() && bytes.Contains(request, []byte("\n"+step.command+"\r")) {
					stalled.Store(true)
					<-resumed
				}
			}), "--max-pause=1s")
			m.await("caught up")
			m.request("cutover")
			await(t, "the stall", func() bool { return stalled.Load() || strings.Contains(m.printed(), "was aborted") })
			await(t, "a writable source", func() bool {
				_, err := source.Do("SET", "during", "v")
				return err == nil
			})
			resume()
			m.await("was aborted")

			await(t, "replication", func() bool { return target.run("EXISTS during cached:migrate:incomplete") == "2" })
			source.expect("SET after v", "OK")
			// A released TTL that is about to end invalidates the copy. Otherwise the copy is kept.
			if output := m.printed(); !step.shortTTL && (!strings.Contains(output, "--max-pause") || strings.Contains(output, "Copying again")) {
				t.Error("the cutover did not name --max-pause, or it discarded the copy")
			}
		})
	}
}
