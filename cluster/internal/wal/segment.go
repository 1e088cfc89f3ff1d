package wal

import (
	"bufio"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strconv"
	"strings"

	"github.com/hashicorp/raft"
)

const (
	segmentSuffix = ".wal"
	readSize      = 64 << 10 // bytes
)

// SegmentName returns the file name of the segment that begins with the entry first. Names sort in the order of the log.
func SegmentName(first uint64) string {
	return fmt.Sprintf("%020d%s", first, segmentSuffix)
}

// ParseSegmentName is the inverse of SegmentName. It returns false for the name of any other file.
func ParseSegmentName(name string) (first uint64, ok bool) {
	first, err := strconv.ParseUint(strings.TrimSuffix(name, segmentSuffix), 10, 64)
	return first, err == nil
}

// A File is a segment that is open for reading, such as an *os.File.
type File interface {
	io.ReaderAt
	Name() string
	Stat() (fs.FileInfo, error)
}

// A Record describes an entry whose checksum is correct, and says where the entry is stored.
type Record struct {
	Index    uint64
	Term     uint64
	Type     raft.LogType
	Checksum [4]byte

	File  File  // the segment
	Start int64 // offset of the first byte
	End   int64 // offset after the last byte
}

// Read reads the entry from its file, which must still be open.
func (r Record) Read() (*raft.Log, error) {
	b := make([]byte, r.End-r.Start)
	if _, err := r.File.ReadAt(b, r.Start); err != nil {
		return nil, fmt.Errorf("read entry %d: %w", r.Index, err)
	}
	log, ok := Decode(b, r.Index)
	if !ok {
		return nil, fmt.Errorf("read entry %d: %s has changed since it was verified", r.Index, r.File.Name())
	}
	return &log, nil
}

// verify returns the record for the bytes b at the offset start of file. It returns false unless b is the intact entry with this index.
func verify(file File, start int64, b []byte, index uint64) (Record, bool) {
	log, ok := Decode(b, index)
	if !ok {
		return Record{}, false
	}
	return Record{
		Index:    log.Index,
		Term:     log.Term,
		Type:     log.Type,
		Checksum: [4]byte(b),
		File:     file,
		Start:    start,
		End:      start + int64(len(b)),
	}, true
}

// ScanPrefix returns the entries at the start of a segment, up to the first one that is missing or invalid. first is the index in the
// segment's name.
func ScanPrefix(file File, first uint64) ([]Record, error) {
	info, err := file.Stat()
	if err != nil {
		return nil, err
	}
	in := bufio.NewReaderSize(io.NewSectionReader(file, 0, info.Size()), readSize)

	var records []Record
	var entry []byte
	offset := int64(0)
	for index := first; offset+HeaderSize <= info.Size(); index++ {
		head, err := in.Peek(HeaderSize)
		if err != nil {
			return nil, err
		}
		size := peekSize(head)
		if offset+size > info.Size() {
			break
		}
		entry = slices.Grow(entry[:0], int(size))[:size]
		if _, err := io.ReadFull(in, entry); err != nil {
			return nil, err
		}
		record, ok := verify(file, offset, entry, index)
		if !ok {
			break
		}
		records = append(records, record)
		offset = record.End
	}
	return records, nil
}
