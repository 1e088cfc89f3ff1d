package store

// Every write to a table waits until its log entry is on the disks of a quorum, so the time of one sync limits the rate of writes.
//
// A sync is fastest if the entry overwrites blocks that the file already has. Otherwise the file system must first allocate a block, and
// record that on the disk too. So a segment is kept filled with zeros a little beyond its last entry:
//
//	| entries | zeros in allocated blocks | a hole, up to the size of the file |
//	          end                         allocatedEnd
//
// A hole reads as zeros too, so readers see no difference.

// allocationSize is how many zeros follow the entries after an allocation, in bytes. That is room for hundreds of single updates.
const allocationSize = 64 << 10

// appendDurably writes encoded entries after the last one, and returns when they are on the disk. After an error it may be repeated.
// The zeros stop at fullSize, so that the file of a full segment ends with its last entry.
func (s *segment) appendDurably(encoded []byte, fullSize int64) error {
	if _, err := s.WriteAt(encoded, s.end()); err != nil {
		return err
	}

	// The large entries of an import would use the zeros up at once, so writing zeros after them would gain nothing.
	newEnd := s.end() + int64(len(encoded))
	isSmall := len(encoded) < allocationSize/2
	if isSmall && newEnd > s.allocatedEnd && newEnd < fullSize {
		s.allocate(newEnd, min(allocationSize, fullSize-newEnd))
	}
	return syncData(s.File)
}

// allocate writes size zeros at an offset. It ignores a failure, because a disk that is nearly full may still have room for entries.
func (s *segment) allocate(offset, size int64) {
	written, _ := s.WriteAt(make([]byte, size), offset)
	s.allocatedEnd = offset + int64(written)
}
