package run

import (
	"syscall"

	"golang.org/x/sys/windows"
)

// errnoCodes has the names under which the report counts the system's socket errors. Windows never returns the Unix
// numbers of package syscall.
var errnoCodes = map[syscall.Errno]string{
	windows.WSAECONNREFUSED:       "connection_refused",
	windows.WSAEADDRNOTAVAIL:      "no_free_port",
	windows.WSAEADDRINUSE:         "no_free_port",
	windows.WSAENOBUFS:            "no_free_port",
	windows.WSAEMFILE:             "no_free_descriptor",
	windows.WSAETIMEDOUT:          "timeout",
	windows.WSAECONNRESET:         "connection_lost",
	windows.WSAECONNABORTED:       "connection_lost",
	windows.ERROR_NETNAME_DELETED: "connection_lost",
}
