package copytable

import (
	"iter"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/zeebo/xxh3"

	"postraft/dict"
)

// A word is a run of the characters that can occur within an address. The cell {ann.lee@example.com,bob} has the words
// ann.lee@example.com and bob, or ann.lee, example.com and bob if the query takes addresses apart. Keys and cells are split alike, so a
// key that has a word which no cell has can equal neither a cell nor an item of a list in a cell.
//
// The set of words has one number for each word. Its upper bits are a hash of the word, and its lower bits are a digest of the rows that
// the word leads to. Two words with the same hash share one number, which only withholds more answers.

const (
	digestBits = 28
	digestMask = 1<<digestBits - 1

	// listSeparators separate words for every query, as white space does.
	listSeparators = ",;:{}[]()<>\"|/\\"

	// gateSalt keeps the words of the gate apart from all others; see Rule.HasGate.
	gateSalt = 0x9e3779b97f4a7c15
)

// IsListSeparator reports whether a character separates words for every query.
func IsListSeparator(r rune) bool {
	return !isLetterOrDigit(r) && (r < ' ' || unicode.IsSpace(r) || strings.ContainsRune(listSeparators, r))
}

func isLetterOrDigit(r rune) bool {
	return 'a' <= r && r <= 'z' || '0' <= r && r <= '9'
}

func (r *Rule) isSeparator(character rune) bool {
	if isLetterOrDigit(character) {
		return false // This is the common case, and the other tests are slower.
	}
	return IsListSeparator(character) || strings.ContainsRune(r.Separators, character)
}

// A Word is a word in a text.
type Word struct {
	Text string

	// FollowsLocalPart says that the word is in the domain of an address which has a local part.
	FollowsLocalPart bool
}

// Words yields the words of a key or a cell.
func (r *Rule) Words(text string) iter.Seq[Word] {
	return func(yield func(Word) bool) {
		start := 0
		isInDomain := false
		for i, character := range text {
			if !r.isSeparator(character) {
				continue
			}
			if start < i && !yield(Word{Text: text[start:i], FollowsLocalPart: isInDomain}) {
				return
			}
			switch character {
			case '@':
				isInDomain = start < i
			case '.', '-':
			default:
				isInDomain = false
			}
			start = i + utf8.RuneLen(character)
		}
		if start < len(text) {
			yield(Word{Text: text[start:], FollowsLocalPart: isInDomain})
		}
	}
}

// hashes yields the hash of each spelling of a word.
func (w Word) hashes(yield func(uint64) bool) {
	if !strings.ContainsFunc(w.Text, isOutsideASCII) {
		yield(xxh3.HashString(strings.ToLower(w.Text)))
		return
	}
	for _, spelling := range LooseSpellings(w.Text) {
		if !yield(xxh3.HashString(spelling)) {
			return
		}
	}
}

// LooseSpellings returns all forms to which a collation may reduce a text that has not been folded.
func LooseSpellings(text string) []string {
	if !utf8.ValidString(text) {
		text = fromLatin1(text)
	}
	var all []string

	// Folding makes ss of the letter ß, but some collations equate it with one s.
	for _, variant := range []string{text, strings.ReplaceAll(text, "ß", "s")} {
		folded := string(dict.Fold([]byte(variant)))
		spellings := Spellings(folded)
		if spellings == nil {
			spellings = []string{folded}
		}
		all = append(all, spellings...)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

func fromLatin1(text string) string {
	characters := make([]rune, len(text))
	for i := range len(text) {
		characters[i] = rune(text[i])
	}
	return string(characters)
}

// A WordList collects the words of a database. The zero value has none.
type WordList struct {
	numbers []uint64
}

// Add adds a word. rows is a hash of the rows that it leads to, or 0 if it leads to none.
func (l *WordList) Add(word Word, rows uint64) {
	for hash := range word.hashes {
		l.numbers = append(l.numbers, hash&^digestMask|rows&digestMask)
	}
}

// AddToGate adds a word of the gate.
func (l *WordList) AddToGate(word Word) {
	for hash := range word.hashes {
		l.numbers = append(l.numbers, (hash^gateSalt)&^digestMask)
	}
}

// Set returns the set of words. The list must not be used afterwards. The digests of one word are added up, so the order of the rows does
// not matter.
func (l *WordList) Set() Set {
	slices.Sort(l.numbers)
	merged := l.numbers[:0]
	for _, number := range l.numbers {
		last := len(merged) - 1
		if last < 0 || merged[last]&^digestMask != number&^digestMask {
			merged = append(merged, number)
			continue
		}
		merged[last] = number&^digestMask | (merged[last]+number)&digestMask
	}
	return merged
}

// findWord returns the digest of the word with a hash.
func findWord(words Index, hash uint64) (digest uint64, found bool) {
	near := words.Near(hash)
	i, _ := slices.BinarySearch(near, hash&^digestMask)
	if i == len(near) || near[i]&^digestMask != hash&^digestMask {
		return 0, false
	}
	return near[i] & digestMask, true
}

// search looks for the words of a text, whose hashes are combined with a salt. It returns the sum of their digests, and whether a word is
// missing in all of its spellings.
func (r *Rule) search(text string, words Index, salt uint64) (digest uint64, isAbsent bool) {
	for word := range r.Words(text) {
		isPresent := false
		for hash := range word.hashes {
			rows, found := findWord(words, hash^salt)
			digest += rows
			isPresent = isPresent || found
		}
		isAbsent = isAbsent || !isPresent
	}
	return digest, isAbsent
}
