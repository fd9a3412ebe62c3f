package config

import (
	"io/fs"
	"syscall"
	"testing"
	"testing/fstest"
)

type exhaustedFS struct{}

func (exhaustedFS) Open(string) (fs.File, error) { return nil, syscall.EMFILE }

func TestPercentageFollowsTheContainerLimit(t *testing.T) {
	resized := fstest.MapFS{"proc/self/cgroup": {Data: []byte("0::/\n")}, "sys/fs/cgroup/memory.max": {Data: []byte("1073741824\n")}}
	for want, args := range map[int64][]string{512 << 20: nil, 256 << 20: {"--maxmemory", "25%"}, 100 << 20: {"--maxmemory", "100mb"}} {
		c := newConfig(4 << 30)
		if err := c.Load(args, nil, nil); err != nil {
			t.Fatal(err)
		}
		applied, origin := c.Int("maxmemory"), c.Ref("maxmemory").from
		c.OnChange("maxmemory", func(_, v *Value) error {
			applied = v.num
			return nil
		})
		for _, root := range []fs.FS{resized, exhaustedFS{}} {
			if _, err := c.followMachine(64<<30, root); err != nil || applied != want || c.Int("maxmemory") != want {
				t.Errorf("%v: maxmemory is %d, want %d: %v", args, applied, want, err)
			}
		}
		if pairs, _, _, err := c.Reload(); err != nil || len(pairs) > 0 || c.Ref("maxmemory").from != origin {
			t.Errorf("%v: the resize counts as a change of the configuration: %v, %v", args, pairs, err)
		}
	}
}
