package dbfile

// postmap(1) cannot list a cdb database in some versions of Postfix, such as 3.7, so this file reads that format itself. It is described
// in cdb(5). All numbers have 32 bits, and are little-endian:
//
//	header        256 pairs of numbers: the offset of a hash table, and the number of its slots
//	records       for each entry: the length of the key, the length of the value, the key, and the value
//	hash tables   a pair of numbers in each slot
//
// A listing needs only the records, which end where the first hash table begins.

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"slices"
)

const (
	cdbPairSize   = 8
	cdbHeaderSize = 256 * cdbPairSize
)

var errDamagedCDB = errors.New("the cdb database is damaged or incomplete")

// listCDB calls visit for each entry of a database, as Postfix would find it. After an error, the caller must discard those entries.
func listCDB(database []byte, visit func(key, value []byte)) error {
	isListed := map[string]bool{}
	return scanCDB(bytes.NewReader(database), int64(len(database)), func(key, value []byte) error {
		// The format allows several records with one key, and a lookup finds the first.
		if !isListed[string(key)] {
			isListed[string(key)] = true
			visit(key, value)
		}
		return nil
	})
}

// scanCDB visits each record of a database that has the given size in bytes.
func scanCDB(database io.Reader, size int64, visit Visitor) error {
	reader := bufio.NewReader(database)
	remaining, err := readCDBHeader(reader, uint64(size))
	if err != nil {
		return err
	}
	lengths := make([]byte, cdbPairSize)
	var record []byte
	for remaining > 0 {
		if _, err := io.ReadFull(reader, lengths); err != nil {
			return errDamagedCDB
		}
		keyLength, valueLength := cdbPair(lengths)
		recordLength := keyLength + valueLength
		if cdbPairSize+recordLength > remaining {
			return errDamagedCDB
		}
		remaining -= cdbPairSize + recordLength
		record = slices.Grow(record[:0], int(recordLength))[:recordLength]
		if _, err := io.ReadFull(reader, record); err != nil {
			return errDamagedCDB
		}
		if err := visit(withoutTerminator(record[:keyLength]), withoutTerminator(record[keyLength:])); err != nil {
			return err
		}
	}
	return nil
}

// readCDBHeader returns the number of bytes that the records take. It fails unless all hash tables are present, which shows that the file
// was written to its end.
func readCDBHeader(database io.Reader, size uint64) (uint64, error) {
	header := make([]byte, cdbHeaderSize)
	if _, err := io.ReadFull(database, header); err != nil {
		return 0, errDamagedCDB
	}
	recordsEnd := size
	for position := 0; position < cdbHeaderSize; position += cdbPairSize {
		offset, slots := cdbPair(header[position:])
		if offset < cdbHeaderSize || offset+slots*cdbPairSize > size {
			return 0, errDamagedCDB
		}
		recordsEnd = min(recordsEnd, offset)
	}
	return recordsEnd - cdbHeaderSize, nil
}

// cdbPair decodes the pair of numbers at the start of data. The results have 64 bits, so that their sums cannot overflow.
func cdbPair(data []byte) (first, second uint64) {
	return uint64(binary.LittleEndian.Uint32(data)), uint64(binary.LittleEndian.Uint32(data[4:]))
}

// withoutTerminator removes the null byte that "postmap -N" appends to each key and value.
func withoutTerminator(field []byte) []byte {
	return bytes.TrimSuffix(field, []byte{0})
}
