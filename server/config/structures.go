package config

func structureSettings() []Setting {
	return []Setting{
		{Name: "hash-max-listpack-entries", Alias: "hash-max-ziplist-entries", Kind: Int(0, maxInt64), Default: "512",
			Doc: "Maximum number of fields in a listpack-encoded hash."},
		{Name: "hash-max-listpack-value", Alias: "hash-max-ziplist-value", Kind: Memory(0, maxInt64), Default: "64",
			Doc: "Maximum length of a field or value in a listpack-encoded hash."},
		{Name: "list-max-listpack-size", Alias: "list-max-ziplist-size", Kind: Int(-maxInt-1, maxInt), Default: "-2",
			Doc: "Maximum number of elements in each internal block of a list. A negative value limits the size of the block instead: -1 is 4 KiB, -2 is 8 KiB, -3 is 16 KiB, -4 is 32 KiB and -5 is 64 KiB."},
		{Name: "list-compress-depth", Kind: Int(0, maxInt), Default: "0", NoEffect: "lists are not compressed"},
		{Name: "set-max-intset-entries", Kind: Int(0, maxInt64), Default: "512",
			Doc: "Maximum number of members in a set with the intset encoding."},
		{Name: "set-max-listpack-entries", Kind: Int(0, maxInt64), Default: "128",
			Doc: "Maximum number of members in a listpack-encoded set."},
		{Name: "set-max-listpack-value", Kind: Int(0, maxInt64), Default: "64",
			Doc: "Maximum length of a member of a listpack-encoded set."},
		{Name: "zset-max-listpack-entries", Alias: "zset-max-ziplist-entries", Kind: Int(0, maxInt64), Default: "128",
			Doc: "Maximum number of members in a listpack-encoded sorted set."},
		{Name: "zset-max-listpack-value", Alias: "zset-max-ziplist-value", Kind: Memory(0, maxInt64), Default: "64",
			Doc: "Maximum length of a member of a listpack-encoded sorted set."},
		{Name: "hll-sparse-max-bytes", Kind: Memory(0, maxInt64), Default: "3000",
			Doc: "Maximum size of a HyperLogLog with the sparse encoding."},
		{Name: "stream-node-max-bytes", Kind: Memory(0, maxInt64), Default: "4096",
			Doc: "Maximum size of each internal block of a stream. 0 means no limit."},
		{Name: "stream-node-max-entries", Kind: Int(0, maxInt64), Default: "100",
			Doc: "Maximum number of entries in each internal block of a stream. 0 means no limit."},
		{Name: "locale-collate", Kind: Text("a locale, or empty"), NoEffect: "SORT ALPHA always compares bytes, so that all replicas produce the same order"},
		{Name: "sanitize-dump-payload", Kind: Enum("no", "yes", "clients"), Default: "no", NoEffect: "RESTORE always validates the entire payload"},
	}
}
