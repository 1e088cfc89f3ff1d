// Package literal finds many strings in a key at once, ignoring ASCII case: a Trie those with which the key begins, and an
// Automaton those that it contains anywhere.
//
// Both are built from a list of distinct, non-empty strings in lower case, and identify a string by its index in that list.
// They are immutable, and take 9 and about 21 bytes for each byte of the strings that is not part of a shared prefix.
package literal

import (
	"slices"
	"strings"

	"postraft/dict/pattern/internal/memsize"
)

const (
	root   = 0  // the node of the empty string; it is nobody's child
	noWord = -1 // in place of the index of a string
)

// A Trie is a prefix tree. Its nodes are numbered level by level, so the children of a node are consecutive.
type Trie struct {
	label      []byte  // by node: the byte that leads to it
	firstChild []int32 // by node: its children are those from here up to the firstChild of the next node
	word       []int32 // by node: the string that ends there, or noWord
}

// NewTrie returns the Trie of words.
func NewTrie(words []string) *Trie {
	sorted := make([]int32, len(words))
	for i := range sorted {
		sorted[i] = int32(i)
	}
	slices.SortFunc(sorted, func(a, b int32) int { return strings.Compare(words[a], words[b]) })

	t := &Trie{label: []byte{0}}
	level := [][]int32{sorted} // for each node of one level, the words that pass through it
	var nextLevel [][]int32
	for depth := 0; len(level) > 0; depth++ {
		for _, below := range level {
			word := int32(noWord)
			if len(below) > 0 && len(words[below[0]]) == depth {
				word, below = below[0], below[1:]
			}
			t.word = append(t.word, word)
			t.firstChild = append(t.firstChild, int32(len(t.label)))
			for len(below) > 0 {
				label := words[below[0]][depth]
				n := 1
				for n < len(below) && words[below[n]][depth] == label {
					n++
				}
				t.label = append(t.label, label)
				nextLevel = append(nextLevel, below[:n])
				below = below[n:]
			}
		}
		level, nextLevel = nextLevel, level[:0]
	}
	t.firstChild = append(t.firstChild, int32(len(t.label)))
	return &Trie{
		label:      slices.Clone(t.label),
		firstChild: slices.Clone(t.firstChild),
		word:       slices.Clone(t.word),
	}
}

// child returns the child of node for the lower case byte b, or root if there is none.
func (t *Trie) child(node int32, b byte) int32 {
	first := t.firstChild[node]
	for i, label := range t.label[first:t.firstChild[node+1]] {
		if label == b {
			return first + int32(i)
		}
	}
	return root
}

// AppendPrefixes appends the strings with which key begins to found.
func (t *Trie) AppendPrefixes(found []int32, key []byte) []int32 {
	node := int32(root)
	for _, b := range key {
		node = t.child(node, lower(b))
		if node == root {
			break
		}
		if t.word[node] != noWord {
			found = append(found, t.word[node])
		}
	}
	return found
}

// Bytes returns the memory that the Trie occupies.
func (t *Trie) Bytes() int64 {
	return memsize.Of[Trie]() + memsize.Slice(t.label) + memsize.Slice(t.firstChild) + memsize.Slice(t.word)
}

func lower(b byte) byte {
	if 'A' <= b && b <= 'Z' {
		return b + 'a' - 'A'
	}
	return b
}
