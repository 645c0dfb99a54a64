// Package history keeps the causes of recent presence changes: one record for each commit of a user, and one for each
// policy of a tenant. It never blocks or fails a commit, starts no goroutine, and does not decode payloads.
//
// Records are appended to one file for each bucket of 16 shards. A read scans one file, so the file's size limit also
// bounds the time of a read. The files are separate from Badger, so a commit pays only for a copy in memory, and
// digests, backups and earlier releases never see a record.
//
// History is less durable than the store. A record is readable immediately and is written by the next Flush, which does
// not sync. A file is replaced only by a synced one. Records with a wrong checksum are skipped. Records never change,
// so the copies of several nodes merge as sets. A folder with a later format is neither read nor written.
package history
