package join_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/internal/nodetest"
	"github.com/cachedserver/cached/internal/test/suite"
)

func TestAJoinerLearnsHowManyPartitionsThereAre(t *testing.T) {
	suite.Extended(t)
	t.Parallel()
	dir := t.TempDir()
	first := nodetest.Start(t, nodetest.Fast(cluster.Options{Partitions: 32, Dir: dir}))
	nodetest.Eventually(t, 10*time.Second, "the birth", func() string {
		if !first.Meta().Born() {
			return "not born"
		}
		return ""
	})
	n, known := cluster.PartitionsOf(cluster.Options{Join: []string{"127.0.0.1:1", first.Addr()}, Logger: nodetest.Logger(t)})
	if n != 32 || !known {
		t.Errorf("asked: %d, %v", n, known)
	}
	list := filepath.Join(t.TempDir(), "nodes")
	if err := os.WriteFile(list, []byte(first.Addr()+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if n, known := cluster.PartitionsOf(cluster.Options{Join: []string{"file:" + list}, Logger: nodetest.Logger(t)}); n != 32 || !known {
		t.Errorf("asked by a list in a file: %d, %v", n, known)
	}
	if n, known := cluster.PartitionsOf(cluster.Options{Dir: dir}); n != 32 || !known {
		t.Errorf("from its dir: %d, %v", n, known)
	}
	if n, known := cluster.PartitionsOf(cluster.Options{Join: []string{"127.0.0.1:1"}, Logger: nodetest.Logger(t)}); known {
		t.Errorf("nobody answers, but %d", n)
	}
	if err := first.Joiner.Fits("x", 16); err == nil || !strings.Contains(err.Error(), "32") {
		t.Errorf("a node of another shape: %v", err)
	}
}
