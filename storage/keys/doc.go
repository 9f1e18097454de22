// Package keys defines the Pebble keyspace: it encodes and decodes all keys.
//
// A key begins with its class. The classes 'c' and 'i' are for parts: a part has everything flushed at once for one tier and
// time range. Its rows are a contiguous range in each of the two classes, so that dropping a part is two range operations.
//
//	part   = class u8 | tier u8 | start u32 | seq u32                  10 bytes
//	chunk  = part 'c' | shard u16 | ordinal u32                        16 bytes: a chunk row
//	index  = part 'i' | section u8 ...
//	           section 0: header                                       11 bytes
//	           section 1: symbols      | block u32                     15 bytes
//	           section 2: label rows   | block u32                     15 bytes
//	           section 3: postings     | name, escaped | 0x00 0x01 | value
//	           section 4: times        | block u32                     15 bytes
//	           section 5: summary                                      11 bytes
//	           section 6: days         | day u32                       15 bytes
//	           section 7: names        | name
//	           section 8: shards       | shard u32                     15 bytes
//	node   = 'm' | "format"                                            version and identity of the store
//	         'm' | "tombstone/" | seq u64                              19 bytes: one tombstone
//
// All integers are big endian, so that keys sort like their fields with Pebble's default, bytewise comparer. start is in
// minutes since the epoch with the top bit flipped, so that times before 1970 sort first; therefore parts begin at whole
// minutes. seq distinguishes the parts with the same start and grows with each flush of a node. ordinal is the number of a
// series in its part, in the order (band, metric, shard, labels), so that a band of shards and, inside it, a metric are ranges
// of keys. The shard in a key is the first of its band.
//
// A label name in a postings key may have any bytes: 0x00 is escaped as 0x00 0xff, and 0x00 0x01 ends the name. This keeps
// the order of names, and no encoded name is a prefix of another. The value is the rest of the key, unescaped.
//
// For the default comparer every key is a complete prefix, so any key may be the bound of an excise.
package keys
