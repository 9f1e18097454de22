// Package backups implements the commands that work with backups: Restore, List and Check read a bucket, and Now asks a cluster to
// write to it.
//
// Package cluster/backup/restore reads the format. This package chooses the cluster and the backup that the flags of a Source mean,
// sends the samples and the catalog to the target, and describes all that is missing in the same words for every command.
//
// Restore and Check do not stop at an object that cannot be read, or at samples that the target rejects. They do all that they can,
// and fail at the end.
package backups
