package copytable

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
)

// An SQL or LDAP server compares text by a collation, which may treat "rené" and "rene" as equal. A copy does not know the collation. So
// this file reduces a name to its spellings: what remains when everything is removed that any common collation ignores.
//
//	rené     rene
//	müller   mueller, muller, myller
//
// A server may confuse two names only if they share a spelling.

// otherLetters stands for a run of letters about whose collation nothing is assumed, except that they differ from ASCII.
const otherLetters = '\uFFFD'

var (
	// baseLetters has the variants of letters that Unicode does not decompose.
	baseLetters = strings.NewReplacer("æ", "ae", "œ", "oe", "ø", "o", "đ", "d", "ð", "d", "ħ", "h", "ł", "l", "ı", "i",
		"þ", "th", "ґ", "г", "ƾ", "ts", "ƍ", "zw", "ȸ", "db", "ȹ", "qp", "l·", "l", "ς", "σ", "Υ", "υ")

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

// hasKnownSpelling reports whether LooseSpellings accounts for a character outside ASCII. That excludes symbols, capitals and
// compatibility forms, and the rare letters that a collation may equate with a basic one.
func hasKnownSpelling(r rune) bool {
	if r == 'ß' {
		return true // Its spellings are ss and s. Postfix leaves this letter in a key if it has smtputf8_enable = no.
	}
	text := string(r)
	if !unicode.In(r, unicode.Ll, unicode.Lo, unicode.Mn, unicode.Mc) || !norm.NFKC.IsNormalString(text) {
		return false
	}
	if unicode.In(r, unicode.Latin, unicode.Greek, unicode.Cyrillic, unicode.Han) {
		return unicode.IsLetter(r) && !strings.ContainsRune(simplify(text), otherLetters)
	}
	return unicode.In(r, unicode.Arabic, unicode.Hebrew, unicode.Devanagari, unicode.Thai, unicode.Hangul, unicode.Hiragana, unicode.Katakana)
}
