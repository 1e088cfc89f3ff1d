package failover

// With these sizes, a bloomFilter takes 128 KiB. It gives 3 false positives in 100,000 with 20,000 elements, and 1 in 100 with 100,000.
const (
	bloomBits           = 1 << 20
	bloomBitsPerElement = 4
)

// A bloomFilter is a set of hashes with a fixed size. It never loses an element, but may claim to have one that was not added. The zero
// value is empty, and takes no memory.
type bloomFilter struct {
	bits []byte
}

func (f *bloomFilter) add(hash uint64) {
	if f.bits == nil {
		f.bits = make([]byte, bloomBits/8)
	}
	for _, position := range bloomPositions(hash) {
		f.bits[position/8] |= 1 << (position % 8)
	}
}

func (f *bloomFilter) mayContain(hash uint64) bool {
	if f.bits == nil {
		return false
	}
	for _, position := range bloomPositions(hash) {
		if f.bits[position/8]&(1<<(position%8)) == 0 {
			return false
		}
	}
	return true
}

// bloomPositions derives the bits of an element from the two halves of its hash, which is known as double hashing.
func bloomPositions(hash uint64) [bloomBitsPerElement]uint32 {
	start := uint32(hash)
	step := uint32(hash>>32) | 1
	var positions [bloomBitsPerElement]uint32
	for i := range positions {
		positions[i] = (start + uint32(i)*step) % bloomBits
	}
	return positions
}
