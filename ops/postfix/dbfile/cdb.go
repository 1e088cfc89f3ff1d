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
	"bytes"
	"encoding/binary"
	"errors"
)

const (
	cdbPairSize   = 8
	cdbHeaderSize = 256 * cdbPairSize
)

var errDamagedCDB = errors.New("the cdb database is damaged or incomplete")

// listCDB calls visit for each entry of a database, as Postfix would find it. After an error, the caller must discard those entries.
func listCDB(database []byte, visit func(key, value []byte)) error {
	records, err := cdbRecords(database)
	if err != nil {
		return err
	}
	isListed := map[string]bool{}
	for len(records) > 0 {
		if len(records) < cdbPairSize {
			return errDamagedCDB
		}
		keyLength, valueLength := cdbPair(records)
		records = records[cdbPairSize:]
		if keyLength+valueLength > uint64(len(records)) {
			return errDamagedCDB
		}
		key := withoutTerminator(records[:keyLength])
		value := withoutTerminator(records[keyLength : keyLength+valueLength])
		records = records[keyLength+valueLength:]

		// The format allows several records with one key, and a lookup finds the first.
		if !isListed[string(key)] {
			isListed[string(key)] = true
			visit(key, value)
		}
	}
	return nil
}

// cdbRecords returns the part of a database that contains the records. It fails unless all hash tables are present, which shows that the
// file was written to its end.
func cdbRecords(database []byte) ([]byte, error) {
	size := uint64(len(database))
	if size < cdbHeaderSize {
		return nil, errDamagedCDB
	}
	recordsEnd := size
	for position := 0; position < cdbHeaderSize; position += cdbPairSize {
		offset, slots := cdbPair(database[position:])
		if offset < cdbHeaderSize || offset+slots*cdbPairSize > size {
			return nil, errDamagedCDB
		}
		recordsEnd = min(recordsEnd, offset)
	}
	return database[cdbHeaderSize:recordsEnd], nil
}

// cdbPair decodes the pair of numbers at the start of data. The results have 64 bits, so that their sums cannot overflow.
func cdbPair(data []byte) (first, second uint64) {
	return uint64(binary.LittleEndian.Uint32(data)), uint64(binary.LittleEndian.Uint32(data[4:]))
}

// withoutTerminator removes the null byte that "postmap -N" appends to each key and value.
func withoutTerminator(field []byte) []byte {
	return bytes.TrimSuffix(field, []byte{0})
}
