// Package wal defines the file format of the Raft log, and reads such files. It never writes to disk; package store does that.
//
// The log is a directory of files, called segments. Each segment is named after the index of its first entry, and contains consecutive
// entries, followed by zeros up to the end of the file. An entry is a header and the data of a command.
package wal

import (
	"encoding/binary"
	"hash/crc32"
	"time"

	"github.com/hashicorp/raft"
)

// A header precedes the data of each entry. It is stored in little-endian order, without padding.
type header struct {
	Sum         uint32 // CRC-32C of the rest of the header and the data
	Size        uint32 // of the data, in bytes
	Index       uint64
	Term        uint64
	Seconds     int64  // of raft.Log.AppendedAt
	Nanoseconds uint32 // of raft.Log.AppendedAt
	Type        raft.LogType
}

// HeaderSize is the size of an entry without its data, in bytes.
const HeaderSize = 37

// These are the positions of two fields in an encoded header.
const (
	sizeOffset  = 4
	indexOffset = 8
)

// Append appends an encoded entry to b.
func Append(b []byte, log *raft.Log) []byte {
	start := len(b)
	// Encoding cannot fail, because a header has a fixed size.
	b, _ = binary.Append(b, binary.LittleEndian, header{
		Size:        uint32(len(log.Data)),
		Index:       log.Index,
		Term:        log.Term,
		Seconds:     log.AppendedAt.Unix(),
		Nanoseconds: uint32(log.AppendedAt.Nanosecond()),
		Type:        log.Type,
	})
	b = append(b, log.Data...)
	binary.LittleEndian.PutUint32(b[start:], checksum(b[start:]))
	return b
}

// Decode decodes the entry that fills b. It returns false unless the entry has a correct checksum and the expected index. The data of
// the result shares memory with b.
func Decode(b []byte, index uint64) (raft.Log, bool) {
	var h header
	if _, err := binary.Decode(b, binary.LittleEndian, &h); err != nil {
		return raft.Log{}, false
	}
	if h.Index != index || h.Sum != checksum(b) {
		return raft.Log{}, false
	}
	return raft.Log{
		Index:      h.Index,
		Term:       h.Term,
		Type:       h.Type,
		Data:       b[HeaderSize:],
		AppendedAt: time.Unix(h.Seconds, int64(h.Nanoseconds)),
	}, true
}

// checksum computes header.Sum for an encoded entry.
func checksum(entry []byte) uint32 {
	return crc32.Checksum(entry[sizeOffset:], crc32.MakeTable(crc32.Castagnoli))
}

// peekSize returns the size, including the header, of the entry at the start of b. The value has not been verified.
func peekSize(b []byte) int64 {
	return HeaderSize + int64(binary.LittleEndian.Uint32(b[sizeOffset:]))
}

// peekIndex returns the index of the entry at the start of b. The value has not been verified.
func peekIndex(b []byte) uint64 {
	return binary.LittleEndian.Uint64(b[indexOffset:])
}
