// Package history keeps the causes of recent changes of presence: one record for each commit of
// a user, and for each policy of a tenant.
//
// It owns one folder with a file for each bucket of 16 shards. Records are appended, and a read
// scans one file, so the bound of a file is that of a read's time too. The files lie beside
// Badger and not in it: a commit pays for a copy in memory and no further key, and earlier
// releases, digests and backups never meet a record.
//
// It promises less than the store. A record is read back at once and is in its file after the
// next Flush, which does not force it to the disk. A file is replaced only by one that is on the
// disk. A record with a wrong checksum is skipped. Records never change, so copies merge as sets,
// in any order. A folder of a later format is neither read nor written.
//
// It never blocks or fails a commit, starts no goroutine, and does not read users' payloads.
package history
