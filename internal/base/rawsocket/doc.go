// Package rawsocket reads and writes non-blocking sockets on Linux without telling Go's scheduler. An ordinary
// system call after a pause wakes the runtime's monitor thread, which then polls every 20 µs until the process is
// idle again.
//
// It owns the two system calls. It never waits, buffers or retries, so it promises nothing about order or
// durability beyond the socket's own.
package rawsocket
