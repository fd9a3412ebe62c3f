package shard

// PrepareImport makes the keyspace hash keys as the cluster does, so that the caller can load
// keys into it directly. No replica may be open.
func (l *Log) PrepareImport() error { return l.adoptSeed() }
