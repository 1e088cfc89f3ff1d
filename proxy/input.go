package proxy

import (
	"sync"

	"postraft/proxy/internal/wire"
)

// MaxList is the maximum size of a request or a reply in bytes, which is 1 MiB. The longest ones of Postfix are a little longer than its
// header_size_limit, which is 102400 by default.
const MaxList = wire.MaxList

const (
	// smallBufferSize holds any request but the lookup of a long message header.
	smallBufferSize = 4096

	// headerBufferSize is the next size, and holds a header of Postfix's default header_size_limit. These buffers are reused, because
	// allocating one takes longer than matching most headers.
	headerBufferSize = 128 << 10
)

// An input is the receive buffer of a connection. It grows for a long request, and shrinks again as soon as it is empty. Only the method
// space moves the data, so the slices of a parsed request remain valid until the next read.
type input struct {
	buffer []byte // its length is the end of the received data
	start  int    // the data before this offset has been answered

	small         [smallBufferSize]byte
	headerBuffers *sync.Pool // of *[headerBufferSize]byte
}

func (in *input) init(headerBuffers *sync.Pool) {
	in.headerBuffers = headerBuffers
	in.buffer = in.small[:0]
}

// pending returns the data that has not been answered yet.
func (in *input) pending() []byte {
	return in.buffer[in.start:]
}

// space returns the room for the next read, which is never empty. The caller must then call extend.
func (in *input) space() []byte {
	if in.start > 0 {
		size := copy(in.buffer, in.pending())
		in.buffer = in.buffer[:size]
		in.start = 0
	}
	if len(in.buffer) == cap(in.buffer) {
		in.buffer = append(in.largerBuffer(), in.buffer...)
	}
	return in.buffer[len(in.buffer):cap(in.buffer)]
}

// extend adds the first n bytes of the space to the pending data.
func (in *input) extend(n int) {
	in.buffer = in.buffer[:len(in.buffer)+n]
}

// discard removes the first n bytes of the pending data. The caller must no longer refer to them.
func (in *input) discard(n int) {
	in.start += n
	if in.start < len(in.buffer) {
		return
	}
	if cap(in.buffer) == headerBufferSize {
		in.headerBuffers.Put((*[headerBufferSize]byte)(in.buffer[:headerBufferSize]))
	}
	in.buffer = in.small[:0]
	in.start = 0
}

func (in *input) capacity() int {
	return cap(in.buffer)
}

func (in *input) largerBuffer() []byte {
	if cap(in.buffer) >= headerBufferSize {
		return make([]byte, 0, 2*cap(in.buffer))
	}
	if reused, ok := in.headerBuffers.Get().(*[headerBufferSize]byte); ok {
		return reused[:0]
	}
	return make([]byte, 0, headerBufferSize)
}
