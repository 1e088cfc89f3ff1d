package inspect

// This file decodes the pages of a bbolt database (format version 2), with a bounds check for every offset. The structures are those
// of go.etcd.io/bbolt/internal/common, and are stored in the byte order of the host.

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"slices"
)

// Each page begins with a pageHeader.
type pageHeader struct {
	ID       uint64 // the position of the page in the file, or 0 if the page is embedded in a bucket's value
	Kind     uint16
	Count    uint16 // of the elements that follow
	Overflow uint32 // the number of continuation pages; this database needs none
}

// These are the values of pageHeader.Kind.
const (
	leafPage     = 0x02
	metaPage     = 0x04
	freelistPage = 0x10
)

// A boltMeta is the content of a meta page.
type boltMeta struct {
	Magic     uint32
	Version   uint32
	PageSize  uint32
	Flags     uint32
	Root      bucketHeader
	Freelist  uint64 // page ID
	PageCount uint64
	TxID      uint64
	Checksum  uint64 // FNV-1a of the preceding fields
}

// The value of a bucket begins with a bucketHeader.
type bucketHeader struct {
	Page     uint64 // ID of the bucket's page, or 0 if that page follows the header
	Sequence uint64
}

// A leaf page contains an array of leafElements, followed by the keys and values.
type leafElement struct {
	Kind      uint32
	KeyOffset uint32 // from the start of this element; the value follows the key
	KeySize   uint32
	ValueSize uint32
}

// These are the values of leafElement.Kind.
const (
	valueElement  = 0
	bucketElement = 1
)

// firstDataPage is the ID of the page after the two meta pages.
const firstDataPage = 2

var errBoltTruncated = errors.New("it is truncated")

// A boltLeaf maps the keys of a leaf page to their values.
type boltLeaf map[string][]byte

// readBuckets returns the content of a database, by bucket name.
func readBuckets(file []byte) (map[string]boltLeaf, error) {
	m, err := readNewestMeta(file)
	if err != nil {
		return nil, err
	}
	pageSize := uint64(m.PageSize)
	if uint64(len(file)) < m.PageCount*pageSize {
		return nil, errBoltTruncated
	}
	if err := checkFreelist(sliceWithin(file, m.Freelist*pageSize, pageSize), m); err != nil {
		return nil, err
	}
	root, err := readLeaf(sliceWithin(file, m.Root.Page*pageSize, pageSize), m.Root.Page, bucketElement)
	if err != nil {
		return nil, err
	}

	buckets := map[string]boltLeaf{}
	for name, value := range root {
		var header bucketHeader
		n, err := binary.Decode(value, binary.NativeEndian, &header)
		if err != nil || header.Page != 0 {
			return nil, errors.New("a bucket has an invalid header")
		}
		buckets[name], err = readLeaf(value[n:], 0, valueElement)
		if err != nil {
			return nil, err
		}
	}
	return buckets, nil
}

// readNewestMeta requires both meta pages to be valid. bbolt would fall back to the older one, and so forget a vote. A crash cannot
// leave a meta page invalid, because its content fits into one disk sector.
func readNewestMeta(file []byte) (boltMeta, error) {
	first, err := readMeta(file, 0)
	if err != nil {
		return boltMeta{}, err
	}
	pageSize := uint64(first.PageSize)
	second, err := readMeta(sliceWithin(file, pageSize, pageSize), 1)
	if err != nil {
		return boltMeta{}, err
	}
	if second.TxID > first.TxID {
		return second, nil
	}
	return first, nil
}

func readMeta(page []byte, id uint64) (boltMeta, error) {
	_, body, err := readPageHeader(page, id, metaPage)
	if err != nil {
		return boltMeta{}, err
	}
	var m boltMeta
	n, err := binary.Decode(body, binary.NativeEndian, &m)
	if err != nil {
		return boltMeta{}, errBoltTruncated
	}
	sum := fnv.New64a()
	sum.Write(body[:n-binary.Size(m.Checksum)])
	if sum.Sum64() != m.Checksum {
		return boltMeta{}, fmt.Errorf("page %d has a wrong checksum", id)
	}
	return m, nil
}

// checkFreelist verifies that no free page is in use, or outside the file. bbolt would write the next vote to such a page.
func checkFreelist(page []byte, m boltMeta) error {
	header, body, err := readPageHeader(page, m.Freelist, freelistPage)
	if err != nil {
		return err
	}
	free := make([]uint64, header.Count)
	if _, err := binary.Decode(body, binary.NativeEndian, free); err != nil {
		return errors.New("the list of free pages is too long")
	}
	seen := []uint64{m.Root.Page, m.Freelist}
	for _, id := range free {
		if id < firstDataPage || id >= m.PageCount || slices.Contains(seen, id) {
			return fmt.Errorf("page %d is wrongly listed as free", id)
		}
		seen = append(seen, id)
	}
	return nil
}

// readLeaf decodes a leaf page whose elements must all be of one kind.
func readLeaf(page []byte, id uint64, elementKind uint32) (boltLeaf, error) {
	header, body, err := readPageHeader(page, id, leafPage)
	if err != nil {
		return nil, err
	}
	values := boltLeaf{}
	previousKey := ""
	for range header.Count {
		var element leafElement
		n, err := binary.Decode(body, binary.NativeEndian, &element)
		if err != nil || element.Kind != elementKind {
			return nil, errors.New("a leaf page has an invalid element")
		}
		pair := sliceWithin(body, uint64(element.KeyOffset), uint64(element.KeySize)+uint64(element.ValueSize))
		if pair == nil {
			return nil, errors.New("a value lies outside its page")
		}
		key := string(pair[:element.KeySize])
		if key <= previousKey {
			return nil, errors.New("its keys are out of order")
		}
		values[key] = pair[element.KeySize:]
		previousKey = key
		body = body[n:]
	}
	return values, nil
}

// readPageHeader checks that a page has the expected ID and kind. It returns the header and the rest of the page.
func readPageHeader(page []byte, id uint64, kind uint16) (pageHeader, []byte, error) {
	var header pageHeader
	n, err := binary.Decode(page, binary.NativeEndian, &header)
	if err != nil {
		return pageHeader{}, nil, errBoltTruncated
	}
	if header.ID != id || header.Kind != kind || header.Overflow != 0 {
		return pageHeader{}, nil, errors.New("a page has an invalid header")
	}
	return header, page[n:], nil
}

// sliceWithin returns size bytes of b from offset on, or nil if b is too short.
func sliceWithin(b []byte, offset, size uint64) []byte {
	if offset > uint64(len(b)) || size > uint64(len(b))-offset {
		return nil
	}
	return b[offset : offset+size]
}
