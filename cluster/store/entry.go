package store

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// A Stamp tells an entry of the log from other entries with the same index.
type Stamp struct {
	Term     uint64
	Checksum [4]byte
}

// An entry on disk is a header and the data.
type header struct {
	Sum         uint32 // CRC-32C of all that follows
	Size        uint32 // of the data, in bytes
	Index, Term uint64
	Seconds     int64 // of AppendedAt, as is the next field
	Nanoseconds uint32
	Type        raft.LogType
}

const headerSize = 37 // bytes

func checksum(b []byte) uint32 { return crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli)) }

func appendEntry(b []byte, log *raft.Log) []byte {
	start := len(b)
	b, _ = binary.Append(b, binary.LittleEndian, header{ // it fails only for types without a fixed size
		Size: uint32(len(log.Data)), Index: log.Index, Term: log.Term, Type: log.Type,
		Seconds: log.AppendedAt.Unix(), Nanoseconds: uint32(log.AppendedAt.Nanosecond()),
	})
	b = append(b, log.Data...)
	binary.LittleEndian.PutUint32(b[start:], checksum(b[start+4:]))
	return b
}

// decode reads the entry in b, which must have this index.
func decode(b []byte, index uint64, log *raft.Log) error {
	var h header
	if _, err := binary.Decode(b, binary.LittleEndian, &h); err != nil || h.Sum != checksum(b[4:]) || h.Index != index {
		return fmt.Errorf("%w: checksum mismatch", ErrDamaged)
	}
	*log = raft.Log{Index: h.Index, Term: h.Term, Type: h.Type, Data: b[headerSize:],
		AppendedAt: time.Unix(h.Seconds, int64(h.Nanoseconds))}
	return nil
}

// findEntries reads a file of the log up to its first incomplete entry, and notes the offsets and stamps.
func (s *segment) findEntries() error {
	info, err := s.Stat()
	if err != nil {
		return err
	}
	var b []byte
	for r := bufio.NewReaderSize(s.File, 64<<10); s.end()+headerSize <= info.Size(); {
		head, err := r.Peek(headerSize)
		if err != nil {
			return err
		}
		size := headerSize + int64(binary.LittleEndian.Uint32(head[4:])) // header.Size
		if s.end()+size > info.Size() {
			break
		}
		b = slices.Grow(b[:0], int(size))[:size]
		if _, err := io.ReadFull(r, b); err != nil {
			return err
		}
		var log raft.Log
		if decode(b, s.last()+1, &log) != nil {
			break
		}
		s.offsets, s.stamps = append(s.offsets, s.end()+size), append(s.stamps, Stamp{log.Term, [4]byte(b)})
	}
	return nil
}
