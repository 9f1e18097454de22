// Package buckettest checks implementations of bucket.Bucket, and runs real S3 servers for tests.
//
// The servers listen only on loopback addresses, and keep their data in a temporary directory. Garage is required with
// CI=true. SeaweedFS is optional: its tests are skipped unless weed is on the PATH.
package buckettest
