// Package packedtest builds and prints small packed tables for tests.
package packedtest

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"

	"postraft/fsm/packed"
)

// Table returns a table with the given entries.
func Table(entries map[string]string) *packed.Table {
	// Build cannot fail, because the keys ascend.
	built, _ := packed.Build(func(yield func(key, value []byte) bool) {
		for _, key := range slices.Sorted(maps.Keys(entries)) {
			if !yield([]byte(key), []byte(entries[key])) {
				return
			}
		}
	})
	return built
}

// Blocks returns the blocks of a table with the given entries.
func Blocks(entries map[string]string) [][]byte {
	var blocks [][]byte
	for block := range Table(entries).Blocks() {
		blocks = append(blocks, bytes.Clone(block))
	}
	return blocks
}

// Text returns the entries of a table in one line, as in "a=1 b=2".
func Text(t *packed.Table) string {
	var entries []string
	for key, value := range t.All() {
		entries = append(entries, fmt.Sprintf("%s=%s", key, value))
	}
	return strings.Join(entries, " ")
}
