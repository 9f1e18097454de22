// Package bucket stores the objects of backups in a directory, or in an S3-compatible object store.
//
//	file:///mnt/backup   /mnt/backup/KEY, on any vfs.FS
//	s3://bucket/prefix   prefix/KEY, with minio-go
//
// Both give the same guarantees, which buckettest.Run checks. An object is either absent or complete, and durable once
// Put returns. A listing that yields no error is complete. Nothing depends on conditional writes, which some servers
// silently ignore, or on multipart uploads, whose remains cost money. The package does not verify what it reads: callers
// keep checksums.
//
// Every call returns when its context ends. A system call on a file system that hangs cannot be interrupted, so it is
// abandoned, and may still take effect later.
//
// A Bucket is safe for concurrent use, and several processes may share a location.
package bucket
