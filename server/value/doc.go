// Package value holds the collections: sets, hashes, sorted sets, lists and
// streams as bytes in an entry (small) or as counted trees of chunks (large).
//
// A collection is opened on an Item, the entry of one key as the store lends it
// for the length of a call; it keeps nothing between calls. A small collection is
// the item's payload itself: elements one behind the other (packed), so that a
// million small hashes are no million objects. One that outgrows its Limits
// becomes trees (package tree) whose headers are the payload:
//
//	packed   u16 count | element ...        element: uvarint header, bytes
//	intset   sorted integers of one width   (sets of integers only)
//	chunked  u64 bytes charged | tree header of 16 bytes, one or more
//
// A Bloom filter has forms of its own, see Bloom.
//
// It leaves to others: keys, expiry of keys and memory (store), arguments and
// replies (command).
//
// # Path
//
// A handler asks the store for the key's Item, opens a Set, Hash, ZSet or List on it, works, and
// forgets it. Nothing is kept between calls; the store may move every byte between two of them.
//
// Large collections are trees: a set by hash32 member; a hash by hash32 field, with a second tree
// by expiry if fields expire; a sorted set by hash32 member and by score member; a list is a
// sequence of elements.
//
// # Decisions, with their price
//
//  1. One structure for everything large: a counted B+tree (tree). Leaves are chunks of at most 4
//     KiB; inner nodes count the elements below each child. It gives ranks, unbiased random picks,
//     ranges, a cursor that misses nothing, the same order on every replica, and freeing in steps;
//     70 to 95 % of its bytes are elements (a table of pointers: a third). Price: a look-up goes
//     through three or four levels at a million elements.
//  2. Elements stand in the order of 32 bits of xxhash, the cursor of SSCAN, HSCAN and ZSCAN.
//     Equal hashes do not degrade a tree, so no secret is needed, and all replicas agree.
//  3. A sorted set keeps a member of up to 64 bytes twice, by its bytes and by its score, so that searches
//     stay within the nodes. Its two trees share one copy of a longer member.
//  4. Slots hold the first four bytes of each key, so that a search reads one entry rather than
//     seven. Price: four bytes an element. ZADD at pipeline 16 takes 0.86x of the processor time.
//  5. Lists have dense leaves: no slots, a header of a byte or two, binary integers. Positions
//     inside a leaf are found by walking.
//  6. Nodes grow by 256 bytes, each time by a copy, and are split at the edge when appended to.
//  7. Elements over 512 bytes, and keys over 256, have chunks of their own, so that any node holds
//     at least five entries.
//  8. Charged bytes are a formula of the elements' lengths, so replicas charge the same whatever
//     the trees' shape.
//  9. A field's expiry makes the hash pay: the first one turns a packed hash into triples; a large
//     hash gets a second tree, ordered by expiry. Hashes without pay a byte a field.
//  10. Ranges leave as subtrees (tree.Cut), in O(log n), and are freed later. What lies scattered
//     in another order (a deleted consumer's entries in that of the group) stays, hidden, until a
//     later command removes it (streamghost.go).
//  11. A Bloom filter is a tree of blocks, and each item has all its bits in one. Price: some blocks get
//     fuller than others, which 1 to 6 % more bits make up for.
//  12. Stored results and loaded lists are built in bulk (bulk.go): up to 1 MiB of members are buffered,
//     sorted by package radix, and written leaf by leaf. Further members are inserted one by one.
//     Only the shape of the tree differs from that of single insertions.
//  13. Sorted sets of similar size are combined by merging them in hash order (HashCursor).
//  14. Large values move between partitions as edits of their trees (patch.go). The trade-off is that the
//     encoding of elements is part of the log format.
package value
