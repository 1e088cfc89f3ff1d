// Package journal encodes the difference between two states of the tables as a record, and replays such records.
//
// A journal is a sequence of frames with one record each. All numbers in a frame are little endian:
//
//	length uint32 (of the record)  CRC-32C uint32 (of the length)  record  CRC-32C uint32 (of the record)
//
// The writer must sync each frame before it appends the next. A crash can then tear only the last frame, which a reader ignores.
// A torn frame is short, or has zeros in place of the bytes that did not reach the disk. Any other damage is an error, also in the last frame.
// The length has a checksum of its own, because a wrong length could make any frame look like the last.
package journal

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
)

const (
	numberSize = 4 // of a length or a checksum, in bytes
	headerSize = 2 * numberSize
	sectorSize = 512 // the smallest unit that a disk writes
)

// ErrInvalid says that a journal is damaged, or that a newer version of the program has written it.
var ErrInvalid = errors.New("invalid journal")

// errTorn says that the rest of a journal is the incomplete result of one write.
var errTorn = errors.New("torn frame")

// Frame returns the bytes that append a record to a journal.
func Frame(record *Record) []byte {
	encoded := record.encode()
	frame := make([]byte, 0, headerSize+len(encoded)+numberSize)
	frame = appendWithChecksum(frame, binary.LittleEndian.AppendUint32(nil, uint32(len(encoded))))
	return appendWithChecksum(frame, encoded)
}

// Parse returns the records of a journal, and whether it has ignored a torn last one. They share memory with the journal.
func Parse(journal []byte) (records []*Record, isTorn bool, err error) {
	for len(journal) > 0 {
		encoded, rest, err := cutFrame(journal)
		if errors.Is(err, errTorn) {
			return records, true, nil
		}
		if err != nil {
			return nil, false, fmt.Errorf("%w: record %d: %w", ErrInvalid, len(records)+1, err)
		}
		record, ok := decodeRecord(encoded)
		if !ok {
			return nil, false, fmt.Errorf("%w: record %d has an unknown format: written by a newer version?", ErrInvalid, len(records)+1)
		}
		records = append(records, record)
		journal = rest
	}
	return records, false, nil
}

// cutFrame returns the encoded record of the first frame, and what follows that frame.
func cutFrame(journal []byte) (encoded, rest []byte, err error) {
	if len(journal) < headerSize || !endsWithChecksum(journal[:headerSize]) {
		// After a power failure, a file can end with zeros in place of the bytes that did not reach the disk.
		written := bytes.TrimRight(journal, "\x00")
		if len(written) < headerSize {
			return nil, nil, errTorn
		}
		return nil, nil, errors.New("checksum mismatch in its length")
	}

	length := int64(binary.LittleEndian.Uint32(journal))
	end := headerSize + length + numberSize
	if end > int64(len(journal)) {
		return nil, nil, errTorn
	}
	body := journal[headerSize:end]
	rest = journal[end:]
	if endsWithChecksum(body) {
		return body[:length], rest, nil
	}
	hasUnwrittenPart := body[len(body)-1] == 0 || bytes.Contains(body, make([]byte, sectorSize))
	if len(rest) == 0 && hasUnwrittenPart {
		return nil, nil, errTorn
	}
	return nil, nil, errors.New("checksum mismatch")
}

func appendWithChecksum(dst, data []byte) []byte {
	dst = append(dst, data...)
	return binary.LittleEndian.AppendUint32(dst, checksum(data))
}

// endsWithChecksum reports whether data is a result of appendWithChecksum.
func endsWithChecksum(data []byte) bool {
	end := len(data) - numberSize
	return checksum(data[:end]) == binary.LittleEndian.Uint32(data[end:])
}

func checksum(data []byte) uint32 {
	return crc32.Checksum(data, crc32.MakeTable(crc32.Castagnoli))
}
