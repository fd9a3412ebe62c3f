package cluster_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/bus/sim"
	"github.com/cachedserver/cached/cluster/internal/nodetest"
	"github.com/cachedserver/cached/cluster/wal"
	"github.com/cachedserver/cached/cluster/wal/simdisk"
	"github.com/cachedserver/cached/internal/test/suite"
)

func TestFullDisksDoNotStopTheCache(t *testing.T) {
	for _, full := range []int{1, 3} {
		t.Run(fmt.Sprint(full, " of 3"), func(t *testing.T) {
			withCacheCluster(t, "abc", func(o *cluster.Options) { o.LogFS = simdisk.New() }, func(c *cacheCluster) {
				victims := c.nodes
				if full == 1 {
					victims = c.holders(cachePartition)[:1]
				}
				synctest.Wait() // no probe is running
				for _, n := range victims {
					n.Opts.LogFS.(*simdisk.Disk).Fill()
					path := filepath.Join(n.Opts.Dir, "reserve") // a directory in its place fails every probe
					if err := errors.Join(os.Remove(path), os.Mkdir(path, 0o700)); err != nil {
						c.Fatal(err)
					}
				}

				for range 15 {
					time.Sleep(time.Second)
					c.expectKept(time.Now())
				}
				if n := victims[0]; n.Watch.DiskFault() == "" || len(c.holders(cachePartition)) != 2 || full == 1 && !n.Replicas.Hosts(cachePartition) {
					c.Errorf("the disk has the fault %q:\n%s", n.Watch.DiskFault(), nodetest.DescribeStatus(n.Status(c.Context())))
				}
			})
		})
	}
}

// hangingDisk blocks all writes while hung is set, until released is closed.
type hangingDisk struct {
	wal.FS
	hung     *atomic.Bool
	released chan struct{}
}

type hangingFile struct {
	wal.File
	disk hangingDisk
}

func (d hangingDisk) wait() {
	if d.hung.Load() {
		<-d.released
	}
}

func (d hangingDisk) OpenFile(name string, flag int) (wal.File, error) {
	f, err := d.FS.OpenFile(name, flag)
	return hangingFile{f, d}, err
}

func (f hangingFile) Write(b []byte) (int, error) {
	f.disk.wait()
	return f.File.Write(b)
}

func (f hangingFile) WriteAt(b []byte, offset int64) (int, error) {
	f.disk.wait()
	return f.File.WriteAt(b, offset)
}

// This test needs real time, because the hung write holds a mutex.
func TestHungDisksDoNotStopTheCache(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	net := sim.New(sim.Options{Seed: 1})
	t.Cleanup(net.Close)
	hung, released := new(atomic.Bool), make(chan struct{})
	defer close(released)
	c := startCacheCluster(t, net, "abc", func(o *cluster.Options) { o.LogFS = hangingDisk{simdisk.New(), hung, released} })

	hung.Store(true)
	nodetest.Eventually(t, time.Minute, "a disk counts as hung", func() string {
		for _, n := range c.nodes {
			go n.Propose(0, []byte("job"), func(error) {})
			if n.Watch.DiskFault() != "" {
				return ""
			}
		}
		return "no node has a fault"
	})
	time.Sleep(c.nodes[0].Proc.CacheLeasePeriod())
	nodetest.Add(t, c.nodes, cachePartition, "page")
	if got := nodetest.Read(t, c.nodes, cachePartition, "page"); got != 2 {
		t.Errorf("%d pages, want 2", got)
	}
}
