package differential

import "testing"

// forceCompression makes a node compress every string, however short.
var forceCompression = []string{"--value-compression", "yes", "--value-compression-forced", "yes"}

func startCompressed(t *testing.T, redis *conn) *target {
	return standaloneTarget(redis, dial(t, startNode(t, forceCompression...)))
}

func startCompressedCluster(t *testing.T, redis *conn, flags ...string) *target {
	return startCluster(t, redis, append(flags, forceCompression...)...)
}
