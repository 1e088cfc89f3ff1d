package copytable

import (
	"iter"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/zeebo/xxh3"
	"golang.org/x/text/encoding/charmap"

	"postraft/dict"
)

// A word is a run of the characters that can occur within an address. The cell {ann.lee@example.com,bob} has the words
// ann.lee@example.com and bob, or ann.lee, example.com and bob if the query takes addresses apart. Keys and cells are split alike, so a
// key that has a word which no cell has can equal neither a cell nor an item of a list in a cell.
//
// If the query knows about address extensions, two words with a delimiter between them also form a word. The local part scan+fax has the
// words scan, fax and scan+fax. So ann+fax is absent, although both of its parts are present.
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
	return !isSmallLetterOrDigit(r) && (r < ' ' || unicode.IsSpace(r) || strings.ContainsRune(listSeparators, r))
}

func isSmallLetterOrDigit(r rune) bool {
	return 'a' <= r && r <= 'z' || '0' <= r && r <= '9'
}

func (r *Rule) isSeparator(character rune) bool {
	// These are the common cases, for which the general test is too slow.
	if isSmallLetterOrDigit(character) {
		return false
	}
	if character == '.' || character == '@' {
		return strings.IndexByte(r.Separators, byte(character)) >= 0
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
		beforeDelimiter := "" // the previous word, if a delimiter follows it
		yieldUpTo := func(end int) bool {
			word := Word{Text: text[start:end], FollowsLocalPart: isInDomain}
			if !yield(word) {
				return false
			}
			if beforeDelimiter == "" {
				return true
			}
			word.Text = beforeDelimiter + "+" + word.Text // The query may treat all its delimiters alike.
			return yield(word)
		}

		for i, character := range text {
			if !r.isSeparator(character) {
				continue
			}
			if start < i && !yieldUpTo(i) {
				return
			}
			beforeDelimiter = ""
			if strings.ContainsRune(r.Delimiters, character) {
				beforeDelimiter = text[start:i]
			}
			switch character {
			case '@':
				isInDomain = start < i
			case '.', '-': // If these are separators, a domain has several words.
			default:
				isInDomain = false
			}
			start = i + utf8.RuneLen(character)
		}
		if start < len(text) {
			yieldUpTo(len(text))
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
		text, _ = charmap.ISO8859_1.NewDecoder().String(text) // Every byte is valid in Latin-1.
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

// A WordList collects the words of a database. The zero value has none.
type WordList struct {
	numbers []uint64
}

// pack returns the number for a word with a hash and a digest.
func pack(hash, digest uint64) uint64 {
	return hash&^digestMask | digest&digestMask
}

func isSameWord(a, b uint64) bool {
	return a>>digestBits == b>>digestBits
}

// Add adds a word, with a digest of some rows that it leads to.
func (l *WordList) Add(word Word, digest uint64) {
	for hash := range word.hashes {
		l.numbers = append(l.numbers, pack(hash, digest))
	}
}

// AddToGate adds a word of a domain in the gate.
func (l *WordList) AddToGate(word Word) {
	for hash := range word.hashes {
		l.numbers = append(l.numbers, pack(hash^gateSalt, 0))
	}
}

// Set returns the set of words. The list must not be used afterwards. The digests of one word are added up, so the order of the rows does
// not matter.
func (l *WordList) Set() Set {
	slices.Sort(l.numbers)
	merged := l.numbers[:0]
	for _, number := range l.numbers {
		if last := len(merged) - 1; last >= 0 && isSameWord(merged[last], number) {
			merged[last] = pack(number, merged[last]+number)
		} else {
			merged = append(merged, number)
		}
	}
	return merged
}

// findHash returns the digest of the word with a hash.
func findHash(words Index, hash uint64) (digest uint64, found bool) {
	near := words.Near(hash)
	i, _ := slices.BinarySearch(near, pack(hash, 0))
	if i == len(near) || !isSameWord(near[i], hash) {
		return 0, false
	}
	return near[i] & digestMask, true
}

// findWords returns the sum of the digests of a text's words. allPresent says that each word is in the set, in at least one spelling.
func (r *Rule) findWords(text string, words Index) (digest uint64, allPresent bool) {
	return r.findSalted(text, words, 0)
}

func (r *Rule) isInGate(domain string, words Index) bool {
	_, allPresent := r.findSalted(domain, words, gateSalt)
	return allPresent
}

func (r *Rule) findSalted(text string, words Index, salt uint64) (digest uint64, allPresent bool) {
	allPresent = true
	for word := range r.Words(text) {
		isPresent := false
		for hash := range word.hashes {
			ofSpelling, found := findHash(words, hash^salt)
			digest += ofSpelling
			isPresent = isPresent || found
		}
		allPresent = allPresent && isPresent
	}
	return digest, allPresent
}
