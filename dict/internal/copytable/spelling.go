package copytable

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
)

// A server compares text by a collation, which may ignore accents. It may then find the row of "rene" for the key "rené", although no
// probe has asked for that key. A copy does not know the collation, so it reduces a key to its spellings: what remains when everything
// is removed that common collations ignore. Two keys are similar if they share a spelling.
//
// A template does not answer for a key that is similar to a more specific entry. An ASCII entry is its own spelling. Any other entry is
// accompanied by one for each of its spellings:
//
//	søren@example.com            OK s@example.net
//	{similar}soren@example.com   RETRY
//
// So sören@example.com has no answer, whereas jörg@example.com gets that of {user}@example.com.

const (
	similarPrefix = "{similar}"

	// spellingsKey marks a copy that has those entries. In any other, no template answers for a key outside ASCII.
	spellingsKey = "{spellings}"

	// asciiDomainsKey marks a copy whose server may refuse a domain outside ASCII.
	asciiDomainsKey = "{ascii-domains}"

	// otherLetters stands for a run of letters about whose collation nothing is assumed, except that they differ from ASCII.
	otherLetters = '\uFFFD'
)

var (
	// baseLetters has the variants of letters that Unicode does not decompose.
	baseLetters = strings.NewReplacer("æ", "ae", "œ", "oe", "ø", "o", "đ", "d", "ð", "d", "ħ", "h", "ł", "l", "ı", "i", "þ", "th", "ґ", "г")

	// These are the rules of national collations. The Swedish one is MySQL's default for latin1.
	german  = strings.NewReplacer("ä", "ae", "ö", "oe", "ü", "ue")
	swedish = strings.NewReplacer("ä", "ae", "ü", "y")
)

// Spellings returns the simplified forms of a folded name, or nil if it is ASCII. Those of a name in Latin letters are ASCII.
func Spellings(name string) []string {
	if !strings.ContainsFunc(name, isOutsideASCII) {
		return nil
	}
	name = norm.NFC.String(name)
	spellings := []string{simplify(name), simplify(german.Replace(name)), simplify(swedish.Replace(name))}
	slices.Sort(spellings)
	return slices.Compact(spellings)
}

func isOutsideASCII(r rune) bool {
	return r >= utf8.RuneSelf
}

// simplify removes accents and invisible characters, and replaces each run of other than basic characters with otherLetters.
func simplify(name string) string {
	var simple []rune
	for _, r := range baseLetters.Replace(norm.NFKD.String(name)) {
		switch {
		case unicode.In(r, unicode.Mark, unicode.Cf):
		case isBasic(r):
			simple = append(simple, r)
		case len(simple) == 0 || simple[len(simple)-1] != otherLetters:
			simple = append(simple, otherLetters)
		}
	}
	return string(simple)
}

// isBasic reports whether a character is ASCII, a small letter of the Greek or Russian alphabet, or a common Chinese character.
// Collations tell all of these apart.
func isBasic(r rune) bool {
	isGreek := 'α' <= r && r <= 'ω' && r != 'ς'
	isRussian := 'а' <= r && r <= 'я'
	isChinese := '\u4E00' <= r && r <= '\u9FFF'
	return !isOutsideASCII(r) || isGreek || isRussian || isChinese
}

// hasKnownSpelling reports whether Spellings accounts for a character outside ASCII. That excludes symbols, capitals and compatibility
// forms, and the rare letters that a collation may equate with a basic one.
func hasKnownSpelling(r rune) bool {
	text := string(r)
	if !unicode.In(r, unicode.Ll, unicode.Lo, unicode.Mn, unicode.Mc) || !norm.NFKC.IsNormalString(text) {
		return false
	}
	if unicode.In(r, unicode.Latin, unicode.Greek, unicode.Cyrillic, unicode.Han) {
		return unicode.IsLetter(r) && !strings.ContainsRune(simplify(text), otherLetters)
	}
	return unicode.In(r, unicode.Arabic, unicode.Hebrew, unicode.Devanagari, unicode.Thai, unicode.Hangul, unicode.Hiragana, unicode.Katakana)
}

// NewEntries returns the entries of an empty complete copy, which the caller must fill only through Store.
func NewEntries() map[string]string {
	return map[string]string{spellingsKey: "yes"}
}

// LimitToASCIIDomains keeps the templates among some entries from answering for a domain outside ASCII.
func LimitToASCIIDomains(entries map[string]string) {
	entries[asciiDomainsKey] = "yes"
}

func (c Copy) coversDomain(domain string) bool {
	return !strings.ContainsFunc(domain, isOutsideASCII) || c.Get(asciiDomainsKey) == ""
}

// Store adds the answer for a probe to the entries of a complete copy, and withholds the answers for similar keys.
func Store(entries map[string]string, probe string, answer Answer) {
	entries[probe] = answer.Encode()
	for _, spelling := range Spellings(probe) {
		entries[similarPrefix+spelling] = UnknownValue
	}
}

// getOrSimilar is Copy.Get, but returns the value for an unknown answer if only a similar key has an entry.
func (c Copy) getOrSimilar(key string) string {
	if stored := c.Get(key); stored != "" {
		return stored
	}
	for _, spelling := range Spellings(key) {
		if c.Get(spellingsKey) == "" || c.Get(spelling) != "" || c.Get(similarPrefix+spelling) != "" {
			return UnknownValue
		}
	}
	return ""
}
