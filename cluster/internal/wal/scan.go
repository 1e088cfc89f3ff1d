package wal

// This file looks past the first invalid entry of a segment, to find out why that entry is invalid. There are two causes:
//
//   - A torn write: the machine lost power while it was appending entries, and only some of their sectors reached the disk. None of
//     these entries was acknowledged, so it is safe to delete them.
//   - Corruption: the disk has changed an entry that was once complete. That entry and the later ones may have been acknowledged.
//
// Segments are filled with zeros in advance, so a sector that was never written reads as zeros. If intact entries follow an invalid
// one that contains no such sector, the cause must be corruption. In all other cases the segment alone does not reveal the cause.

import (
	"bytes"
	"errors"
	"io"
	"math"
)

// sectorSize is the number of bytes that every disk writes atomically.
const sectorSize = 512

// Contents is everything that can be read from a segment.
type Contents struct {
	// Prefix is the result of ScanPrefix. In an intact segment, only zeros follow it, and the other fields are zero.
	Prefix []Record

	// HasInvalid says that an invalid entry follows the prefix.
	HasInvalid bool

	// AfterInvalid lists the intact entries after that invalid entry, in ascending order. There may be gaps between them.
	AfterInvalid []Record

	// IsCorrupt says that a torn write cannot explain the invalid entry.
	IsCorrupt bool
}

// Scan reads a whole segment. first is the index in the segment's name. Invalid content is not an error.
func Scan(file File, first uint64) (Contents, error) {
	prefix, err := ScanPrefix(file, first)
	if err != nil {
		return Contents{}, err
	}
	contents := Contents{Prefix: prefix}
	prefixEnd := int64(0)
	if len(prefix) > 0 {
		prefixEnd = prefix[len(prefix)-1].End
	}

	contents.HasInvalid, err = hasDataFrom(file, prefixEnd)
	if err != nil {
		return Contents{}, err
	}
	if !contents.HasInvalid {
		return contents, nil
	}

	data, err := io.ReadAll(io.NewSectionReader(file, 0, math.MaxInt64))
	if err != nil {
		return Contents{}, err
	}
	contents.AfterInvalid = searchEntries(file, data, prefixEnd, first+uint64(len(prefix)))
	if len(contents.AfterInvalid) > 0 {
		contents.IsCorrupt = !hasUnwrittenSector(data, prefixEnd, contents.AfterInvalid[0].Start)
	}
	return contents, nil
}

// hasDataFrom reports whether a file contains anything but zeros from offset to its end.
func hasDataFrom(file File, offset int64) (bool, error) {
	buffer := make([]byte, readSize)
	for ; ; offset += readSize {
		n, err := file.ReadAt(buffer, offset)
		if !isZero(buffer[:n]) {
			return true, nil
		}
		if errors.Is(err, io.EOF) {
			return false, nil
		}
		if err != nil {
			return false, err
		}
	}
}

// searchEntries returns the intact entries from offset on whose index is at least minIndex. data is the content of file. The size in
// an invalid header cannot be trusted, so the search tries every offset.
func searchEntries(file File, data []byte, offset int64, minIndex uint64) []Record {
	// The bounds on the index spare almost all offsets the cost of a checksum.
	maxIndex := minIndex + uint64(len(data)/HeaderSize)

	var records []Record
	for offset+HeaderSize <= int64(len(data)) {
		rest := data[offset:]
		index := peekIndex(rest)
		if index < minIndex || index > maxIndex || peekSize(rest) > int64(len(rest)) {
			offset++
			continue
		}
		record, ok := verify(file, offset, rest[:peekSize(rest)], index)
		if !ok {
			offset++
			continue
		}
		records = append(records, record)
		offset = record.End
		minIndex = index + 1
	}
	return records
}

// hasUnwrittenSector reports whether data[start:end] is zero from one sector boundary to the next. start counts as a boundary, because
// the bytes before it may belong to an earlier write. The sector in which end lies was written, because an intact entry begins there.
func hasUnwrittenSector(data []byte, start, end int64) bool {
	for boundary := (start/sectorSize + 1) * sectorSize; boundary <= end; boundary += sectorSize {
		if isZero(data[start:boundary]) {
			return true
		}
		start = boundary
	}
	return false
}

func isZero(b []byte) bool {
	return bytes.Count(b, []byte{0}) == len(b)
}
