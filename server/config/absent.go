package config

import "strings"

// absentFeatures lists the settings of Redis 8 and Valkey 9 for features that cached lacks, as name=default.
const absentFeatures = `
	aof-load-corrupt-tail-max-size=0 array-slice-size=4096 array-sparse-kmax=10 array-sparse-kmin=5
	cluster-compatibility-sample-ratio=0 cluster-slot-migration-handoff-max-lag-bytes=1048576
	cluster-slot-migration-write-pause-timeout=10000 key-memory-histograms=no lookahead=16
	replica-full-sync-buffer-limit=0 slowlog-entry-max-argc=32 slowlog-entry-max-string-len=128
	stream-idmp-duration=100 stream-idmp-maxsize=100 vset-force-single-threaded-execution=no

	active-defrag-cycle-us=500 cluster-announce-client-port=0 cluster-announce-client-tls-port=0
	cluster-config-save-behavior=sync cluster-databases=1 cluster-manual-failover-timeout=5000
	cluster-slot-migration-log-max-len=1000 hash-seed= import-mode=no mptcp=no rdb-version-check=strict
	rdma-bind= rdma-completion-vector=-1 rdma-port=0 rdma-rx-size=1048576 repl-mptcp=no
	slot-migration-max-failover-repl-bytes=0 tls-auto-reload-interval=0`

// absentFeatureSettings declares absentFeatures. They accept any value, and warn about one that is not the default.
func absentFeatureSettings() (settings []Setting) {
	for pair := range strings.FieldsSeq(absentFeatures) {
		name, value, _ := strings.Cut(pair, "=")
		settings = append(settings, Setting{Name: name, Kind: Text("any value"), Default: value, Hidden: true,
			NoEffect: "this option of Redis or Valkey is not implemented"})
	}
	return settings
}
