package gate

import (
	"io"
	"strconv"

	"postraft/ops/api"
)

// This file keeps a part of a table from being mistaken for the whole, in either direction. An import of such a
// part would delete all other entries.

// rejectPartialBody returns an error if the body of a request is declared to be a range, as in a resumed upload. See
// RFC 9110, section 14.5.
func (r *Request) rejectPartialBody() error {
	if r.IsRead() || len(r.Header.Values("Content-Range")) == 0 {
		return nil
	}
	return api.Errorf(api.Usage, "the request has a Content-Range, but uploads cannot be resumed; nothing was changed").
		Advise("send the whole body again, without that header")
}

// SendDownload sends a body in a format that has no end marker, such as source text. It may call write twice, which
// must produce the same bytes each time.
//
// HTTP/1.0, which nginx uses for upstream requests by default, has no chunked encoding. A reply that is cut short
// looks complete there, unless it has a Content-Length.
func (r *Request) SendDownload(write func(w io.Writer) error) {
	if !r.ProtoAtLeast(1, 1) {
		var length byteCounter
		write(&length) // A byteCounter cannot fail.
		r.Writer.Header().Set("Content-Length", strconv.FormatInt(int64(length), 10))
	}
	write(r.Writer) // This fails only if the client has disconnected.
}

type byteCounter int64

// Write implements io.Writer.
func (c *byteCounter) Write(p []byte) (int, error) {
	*c += byteCounter(len(p))
	return len(p), nil
}
