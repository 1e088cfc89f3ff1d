package diskread

// One bad sector fails every large read that includes it, although the rest of the file is intact. This file reads around such
// sectors, as ddrescue(1) does.

import (
	"bytes"
	"io"
)

const (
	// pageSize is the smallest part of a file that the kernel reads, in bytes.
	pageSize = 4096

	// maxBadPages limits the failed reads of one file, because a disk may need several seconds for each.
	maxBadPages = 64
)

// Remains are the readable parts of a File, in memory. Zeros stand for the other parts, so the caller needs checksums.
type Remains struct {
	*File
	content *bytes.Reader
}

// Remains reads as much as possible of a file that has failed with ErrUnreadable.
func (f *File) Remains() (*Remains, error) {
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	return &Remains{File: f, content: bytes.NewReader(readGoodPages(f.file, info.Size()))}, nil
}

// Read implements io.Reader.
func (r *Remains) Read(p []byte) (int, error) { return r.content.Read(p) }

// ReadAt implements io.ReaderAt.
func (r *Remains) ReadAt(p []byte, offset int64) (int, error) { return r.content.ReadAt(p, offset) }

// readGoodPages returns the first size bytes of a file, with zeros in place of each page that it could not read.
func readGoodPages(file io.ReaderAt, size int64) []byte {
	content := make([]byte, size)
	badPages := 0
	for offset := int64(0); offset < size && badPages < maxBadPages; offset += pageSize {
		page := content[offset:min(offset+pageSize, size)]
		if n, err := file.ReadAt(page, offset); err != nil {
			clear(page[n:])
			badPages++
		}
	}
	return content
}
