// Package backupcmd has the commands backup, restore and check.
//
// It decides whether a set of parts is a complete backup, and deletes an old backup only after it has verified a complete
// one. Package backupfile reads and writes the files, and package reapply finds what going back to a backup would undo.
package backupcmd
