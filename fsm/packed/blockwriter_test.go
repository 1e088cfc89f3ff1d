package packed

import (
	"bytes"
	"encoding/binary"
	"iter"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

// ReferenceBlocks is Table.Blocks with a plain encoder.
func ReferenceBlocks(t *Table) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		var w referenceWriter
		for l := range t.leavesFrom(nil, false) {
			if !yield(w.encodeLeaf(l)) {
				return
			}
		}
	}
}

type referenceWriter struct {
	body, block []byte
	starts      []int
}

func (w *referenceWriter) encodeLeaf(l leaf) []byte {
	prefix, suffix := l.prefix(), l.suffix()
	w.body, w.starts = w.body[:0], w.starts[:0]
	for i := range l.count() {
		w.starts = append(w.starts, len(w.body))
		middle, value := l.entry(i)
		body := binary.AppendUvarint(w.body, uint64(len(prefix)+len(middle)+len(suffix)))
		body = binary.AppendUvarint(body, uint64(len(value)))
		body = append(body, prefix...)
		body = append(body, middle...)
		body = append(body, suffix...)
		w.body = append(body, value...)
	}

	count := len(w.starts)
	isWide := 2+2*count+len(w.body) > math.MaxUint16
	block := binary.LittleEndian.AppendUint16(w.block[:0], uint16(count))
	for _, start := range w.starts {
		if isWide {
			block = binary.LittleEndian.AppendUint32(block, uint32(2+4*count+start))
		} else {
			block = binary.LittleEndian.AppendUint16(block, uint16(2+2*count+start))
		}
	}
	w.block = append(block, w.body...)
	return w.block
}

// TestBlockWriter ensures that the stored format is unchanged for parts of all lengths at which the encoder takes another branch.
func TestBlockWriter(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 0))
	lengths := []int{0, 1, 15, 16, 17, 126, 127, 128, 300}
	part := func() []byte {
		text := make([]byte, lengths[random.IntN(len(lengths))])
		for i := range text {
			text[i] = byte(random.Uint32())
		}
		return text
	}
	var w blockWriter
	check := func(entries ...entry) {
		t.Helper()
		l := makeLeaf(entries)
		if got, want := w.encodeLeaf(l), new(referenceWriter).encodeLeaf(l); !bytes.Equal(got, want) {
			t.Fatalf("got %.100q, want %.100q", got, want)
		}
	}

	for range 1000 {
		w = blockWriter{} // A buffer that has grown would hide a lack of room.
		prefix, suffix := part(), part()
		var entries []entry
		for i := range 1 + random.IntN(4) {
			entries = append(entries, entry{key: slices.Concat(prefix, []byte{byte(i)}, part(), suffix), value: part()})
		}
		check(entries...)
	}
	for size := math.MaxUint16 - 30; size <= math.MaxUint16; size++ {
		check(entry{key: []byte("a"), value: make([]byte, size)}, entry{key: []byte("b")})
	}
}
