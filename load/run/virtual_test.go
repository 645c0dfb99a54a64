package run

import (
	"testing"
	"unsafe"
)

// A virtual device takes at most 360 bytes of ours, beside its endpoint, its link
// and 10 bytes for each user that it watches: there may be millions.
func TestAVirtualDeviceIsSmall(t *testing.T) {
	t.Parallel()
	const session = 32 // the text
	size := unsafe.Sizeof(client{}) + unsafe.Sizeof(virtualTransport{}) + session
	t.Logf("%d bytes: the device %d, its line %d, its session %d",
		size, unsafe.Sizeof(client{}), unsafe.Sizeof(virtualTransport{}), session)
	if size > 360 {
		t.Errorf("%d bytes a virtual device", size)
	}
}
