//go:build !windows

package run

import "syscall"

// errnoCodes has the names under which the report counts the system's socket errors.
var errnoCodes = map[syscall.Errno]string{
	syscall.ECONNREFUSED:  "connection_refused",
	syscall.EADDRNOTAVAIL: "no_free_port",
	syscall.EMFILE:        "no_free_descriptor",
	syscall.ECONNRESET:    "connection_lost",
	syscall.EPIPE:         "connection_lost",
}
