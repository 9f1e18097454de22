// Package series has the basic types for data: label bytes, fingerprint, shard, reference, sample and selector. All other
// storage packages use them; this one imports none of ours.
//
// # Label bytes
//
// A series is identified by its label set. Labels is the canonical encoding of that set. The fingerprint is computed from
// it, and all formats on disk and wire contain it:
//
//	repeat, sorted by name (bytewise), names unique, no empty value:
//	  uvarint len(name)  | name bytes
//	  uvarint len(value) | value bytes
//
// # Fingerprint and shard
//
// A fingerprint is xxHash64 (seed 0) of the canonical label bytes. It must never change, since it determines the placement:
// a shard is the fingerprint's highest bits. So the order of fingerprints is an order by shard too, and every stage of a
// query (head, part, replica, region) returns its series in the order (fingerprint, label bytes). Two label sets may share a
// fingerprint, so joining series must compare the label bytes too.
//
// # Native histograms
//
// Sample.Normalize decides which new histograms are stored, and in which form. Sample.MakeQueryable guards queries and downsampling
// against stored ones that it would have refused.
//
// # Two samples for one timestamp
//
// Replays, replicas and senders may deliver two samples for one series and timestamp. Resolve chooses the same one
// everywhere, regardless of their order, so that replicas converge.
package series
