package node

import (
	"log/slog"
	"strings"
	"testing"
)

func TestRepeatedLogKeysAreRenamed(t *testing.T) {
	var out strings.Builder
	log := slog.New(withUniqueKeys(slog.NewJSONHandler(&out, nil))).With("node", 1)
	log.With("node", 2).Info("a", "node", 3, "time", 4)
	log.Info("b", "node", 2)
	log.WithGroup("node").Info("c", "node", 2)
	for _, want := range []string{
		`"a","node":1,"node_2":2,"node_3":3,"time_2":4}`,
		`"b","node":1,"node_2":2}`,
		`"c","node":1,"node_2":{"node":2}}`,
	} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("want %s in:\n%s", want, &out)
		}
	}
}
