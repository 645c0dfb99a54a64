package run

import (
	"testing"
	"unsafe"
)

// There may be millions of virtual devices, so each may take at most 360 bytes, apart from its endpoint, its link and
// 10 bytes per watch.
func TestAVirtualDeviceIsSmall(t *testing.T) {
	t.Parallel()
	const session = 32 // bytes of the session ID
	size := unsafe.Sizeof(client{}) + unsafe.Sizeof(virtualTransport{}) + session
	t.Logf("%d bytes: the device %d, its line %d, its session %d",
		size, unsafe.Sizeof(client{}), unsafe.Sizeof(virtualTransport{}), session)
	if size > 360 {
		t.Errorf("%d bytes a virtual device", size)
	}
}
