package snapshot

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"testing"

	"postraft/dict"
	"postraft/fsm/internal/table"
	"postraft/fsm/internal/wire"
	"postraft/fsm/packed"
)

// aliases returns a table with so many entries of a typical size.
func aliases(t testing.TB, count int) *table.Table {
	var builder packed.Builder
	for i := range count {
		builder.Add(fmt.Appendf(nil, "user%07d@example.com", i), fmt.Appendf(nil, "box%07d@store.example.net", i))
	}
	entries, err := builder.Table()
	if err != nil {
		t.Fatal(err)
	}
	return table.New(entries, dict.TypeHash, 1, dict.Settings{})
}

// readHead returns a reader that continues with the blocks.
func readHead(t testing.TB, file io.Reader) (*Reader, testHead) {
	r, err := NewReader(file)
	if err != nil {
		t.Fatal(err)
	}
	var head testHead
	if err := r.Head(&head, func(io.Reader) {}); err != nil {
		t.Fatal(err)
	}
	return r, head
}

// TestReader_VerifyAgreesWithRead ensures that verifying and reading both reject blocks that were wrong before they got their checksums.
func TestReader_VerifyAgreesWithRead(t *testing.T) {
	var body Body
	head := testHead{Tables: []TableHead{body.AddTable("aliases", aliases(t, 70)), body.AddTableWithOrder("cache", cache("k"))}}
	var blocks [][]byte
	for block := range body.Blocks() {
		blocks = append(blocks, bytes.Clone(block))
	}
	check := func(what string, want error) {
		t.Helper()
		var file bytes.Buffer
		w := NewWriter(&file)
		w.head(wire.JSON(head), func(func([]byte)) {})
		for _, block := range blocks {
			w.block(block)
		}
		w.Flush()

		verifier, _ := readHead(t, bytes.NewReader(file.Bytes()))
		verifyErr := verifier.VerifyTables(head.Tables)
		reader, _ := readHead(t, &file)
		_, readErr := reader.Tables(head.Tables)
		if !errors.Is(verifyErr, want) || !errors.Is(readErr, want) || errors.Is(readErr, ErrNewer) {
			t.Fatalf("%s: verifying gives %v, and reading gives %v; want %v", what, verifyErr, readErr, want)
		}
	}

	check("intact", nil)
	for number, block := range blocks {
		for i := range min(len(block), 200) {
			block[i] ^= 1 << (i % 8)
			check(fmt.Sprintf("byte %d of block %d", i, number), ErrInvalid)
			block[i] ^= 1 << (i % 8)
		}
	}
	slices.Reverse(blocks[:2])
	check("swapped blocks", ErrInvalid)
	slices.Reverse(blocks[:2])
	head.Tables[0].Type = "hasi"
	check("wrong type", ErrInvalid)
}
