package peers

import (
	"bufio"
	"encoding/binary"
	"errors"
	"io"
)

// linkProtocol is the first version of the protocol between nodes that accepts links.
const linkProtocol = 7

// linkPreface is the first byte of a link, inside TLS. HTTP/2 begins with 'P'.
//
// Frames follow, each after its length in four bytes, big-endian. The first is the hello: the sender's protocol
// version, a space, and the name of the process that the link is for. The only frame in the other direction
// answers it: empty, or the reason for a refusal. Every later frame is an envelope.
const linkPreface = 'L'

const (
	lengthBytes = 4
	maxHello    = 1 << 10 // and its answer
)

var errFrameSize = errors.New("peers: the frame is too large")

func appendFrame(to, frame []byte) []byte {
	return append(binary.BigEndian.AppendUint32(to, uint32(len(frame))), frame...)
}

// readFrame returns the next frame, which is valid until the next read of r.
func readFrame(r *bufio.Reader, limit int) ([]byte, error) {
	length, err := readBytes(r, lengthBytes)
	if err != nil {
		return nil, err
	}
	size := binary.BigEndian.Uint32(length)
	if size > uint32(limit) {
		return nil, errFrameSize
	}
	return readBytes(r, int(size))
}

// readBytes allocates only for more bytes than r can buffer.
func readBytes(r *bufio.Reader, n int) ([]byte, error) {
	if n > r.Size() {
		b := make([]byte, n)
		_, err := io.ReadFull(r, b)
		return b, err
	}
	b, err := r.Peek(n)
	_, _ = r.Discard(len(b)) // they are buffered
	return b, err
}
