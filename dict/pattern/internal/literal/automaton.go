package literal

import (
	"postraft/dict/pattern/internal/bitset"
	"postraft/dict/pattern/internal/memsize"
)

// A full transition table would take hundreds of bytes for each node. A search spends most of its time near the root, so
// only the first nodes get one, within a budget of cells.
const (
	minDenseCells     = 4096
	denseCellsPerNode = 2
)

// An Automaton searches by the algorithm of Aho and Corasick. Its state is the node of the longest suffix of the text so far
// that begins a string.
type Automaton struct {
	trie    *Trie   // here word is the longest string that is a suffix of the node
	fail    []int32 // by node: the node of its longest proper suffix
	shorter []int32 // by string: the longest string that is a proper suffix of it, or noWord

	column     [256]uint8 // by byte: its column in dense; 0 if no string has it
	columns    int
	denseNodes int32   // number of rows in dense
	dense      []int32 // by node and column: the next node
}

// NewAutomaton returns the Automaton of words.
func NewAutomaton(words []string) *Automaton {
	trie := NewTrie(words)
	nodes := len(trie.label)
	a := &Automaton{
		trie:    trie,
		fail:    make([]int32, nodes),
		shorter: make([]int32, len(words)),
	}
	a.assignColumns()
	a.denseNodes = int32(min(nodes, max(minDenseCells, nodes*denseCellsPerNode)/a.columns))
	a.dense = make([]int32, int(a.denseNodes)*a.columns)

	// A suffix is on a lower level than its node, so it is complete when the node needs it.
	for node := range int32(nodes) {
		if node < a.denseNodes {
			a.fillRow(node)
		}
		for child := trie.firstChild[node]; child < trie.firstChild[node+1]; child++ {
			a.link(node, child)
		}
	}
	return a
}

func (a *Automaton) assignColumns() {
	a.columns = 1
	for _, b := range a.trie.label[1:] {
		if a.column[b] == 0 {
			a.column[b] = uint8(a.columns)
			a.columns++
		}
	}
	for b := byte('A'); b <= 'Z'; b++ {
		a.column[b] = a.column[lower(b)]
	}
}

func (a *Automaton) row(node int32) []int32 {
	return a.dense[int(node)*a.columns:][:a.columns]
}

func (a *Automaton) fillRow(node int32) {
	row := a.row(node)
	copy(row, a.row(a.fail[node]))
	for child := a.trie.firstChild[node]; child < a.trie.firstChild[node+1]; child++ {
		row[a.column[a.trie.label[child]]] = child
	}
}

// link finds the longest suffix of a child, and the strings that end with it.
func (a *Automaton) link(parent, child int32) {
	if parent != root {
		a.fail[child] = a.next(a.fail[parent], a.trie.label[child])
	}
	word := a.trie.word
	suffix := word[a.fail[child]]
	if word[child] == noWord {
		word[child] = suffix
	} else {
		a.shorter[word[child]] = suffix
	}
}

// next returns the state after the byte b.
func (a *Automaton) next(node int32, b byte) int32 {
	for node >= a.denseNodes {
		if child := a.trie.child(node, lower(b)); child != root {
			return child
		}
		node = a.fail[node]
	}
	return a.denseNext(node, b)
}

func (a *Automaton) denseNext(node int32, b byte) int32 {
	return a.dense[int(node)*a.columns+int(a.column[b])]
}

// Len returns the number of strings.
func (a *Automaton) Len() int { return len(a.shorter) }

// AppendContained appends each string that key contains to found, once. seen must have room for Len members. It is
// overwritten.
func (a *Automaton) AppendContained(found []int32, key []byte, seen bitset.Set) []int32 {
	clear(seen)
	node := int32(root)
	for _, b := range key {
		if node < a.denseNodes {
			node = a.denseNext(node, b) // The compiler inlines this, but not next.
		} else {
			node = a.next(node, b)
		}
		for word := a.trie.word[node]; word != noWord && !seen.Has(word); word = a.shorter[word] {
			seen.Add(word)
			found = append(found, word)
		}
	}
	return found
}

// Bytes returns the memory that the Automaton occupies.
func (a *Automaton) Bytes() int64 {
	return memsize.Of[Automaton]() + a.trie.Bytes() + memsize.Slice(a.fail) + memsize.Slice(a.shorter) + memsize.Slice(a.dense)
}
