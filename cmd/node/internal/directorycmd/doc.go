// Package directorycmd has the commands that turn on, fill and inspect a tenant's directory. They reach nodes only through
// the admin API.
package directorycmd
