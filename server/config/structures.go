package config

func structureSettings() []Setting {
	return []Setting{
		{Name: "hash-max-listpack-entries", Alias: "hash-max-ziplist-entries", Kind: Int(0, maxInt64), Default: "512",
			Doc: "Maximum number of fields in a hash with the compact encoding."},
		{Name: "hash-max-listpack-value", Alias: "hash-max-ziplist-value", Kind: Memory(0, maxInt64), Default: "64",
			Doc: "Maximum field or value length in a hash with the compact encoding."},
		{Name: "list-max-listpack-size", Alias: "list-max-ziplist-size", Kind: Int(-maxInt-1, maxInt), Default: "-2",
			Doc: "Maximum number of elements in each internal block of a list. Negative values set a size limit instead: -1 to -5 mean 4, 8, 16, 32 and 64 KiB."},
		{Name: "list-compress-depth", Kind: Int(0, maxInt), Default: "0",
			Doc: "Number of internal blocks that stay uncompressed at each end of a list. 0 disables compression.", NoEffect: "lists are not compressed"},
		{Name: "set-max-intset-entries", Kind: Int(0, maxInt64), Default: "512",
			Doc: "Maximum number of members in a set with the intset encoding."},
		{Name: "set-max-listpack-entries", Kind: Int(0, maxInt64), Default: "128",
			Doc: "Maximum number of members in a set with the compact encoding."},
		{Name: "set-max-listpack-value", Kind: Int(0, maxInt64), Default: "64",
			Doc: "Maximum member length in a set with the compact encoding."},
		{Name: "zset-max-listpack-entries", Alias: "zset-max-ziplist-entries", Kind: Int(0, maxInt64), Default: "128",
			Doc: "Maximum number of members in a sorted set with the compact encoding."},
		{Name: "zset-max-listpack-value", Alias: "zset-max-ziplist-value", Kind: Memory(0, maxInt64), Default: "64",
			Doc: "Maximum member length in a sorted set with the compact encoding."},
		{Name: "hll-sparse-max-bytes", Kind: Memory(0, maxInt64), Default: "3000",
			Doc: "Maximum size of a HyperLogLog with the sparse encoding."},
		{Name: "stream-node-max-bytes", Kind: Memory(0, maxInt64), Default: "4096",
			Doc: "Maximum size of each internal block of a stream. 0 means no limit."},
		{Name: "stream-node-max-entries", Kind: Int(0, maxInt64), Default: "100",
			Doc: "Maximum number of entries in each internal block of a stream. 0 means no limit."},
		{Name: "locale-collate", Kind: Text("a locale, or empty"),
			Doc: "Locale of SORT ALPHA.", NoEffect: "SORT ALPHA always compares bytes, so that all replicas produce the same order"},
		{Name: "sanitize-dump-payload", Kind: Enum("no", "yes", "clients"), Default: "no",
			Doc: "Whether RESTORE fully validates its payload.", NoEffect: "every payload is fully validated"},
	}
}
