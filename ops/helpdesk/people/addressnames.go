package people

// This file guesses from the text of addresses alone whom they are named after. It looks nothing up.

import (
	"slices"
	"strings"
	"unicode"

	"postraft/dict/mailaddr"
)

// groupNames are the local parts that stand for a group or a function, also while it has only one member. They include those of RFC 2142.
const groupNames = `abuse accounting accounts all billing board contact everybody everyone finance hello help helpdesk hostmaster hr info
	jobs legal marketing noc office orders postmaster press root sales security service staff support team webmaster`

func hasGroupName(address string) bool {
	return slices.Contains(strings.Fields(groupNames), mailaddr.LocalPart(address))
}

// isSimilarName reports whether two addresses seem to be named after the same person. For anna.berg@, examples are aberg@ and ab@.
func isSimilarName(address, other string) bool {
	isInitials := mailaddr.LocalPart(other) == initialsOf(address) || mailaddr.LocalPart(address) == initialsOf(other)
	return isInitials || isSpellingOf(address, other)
}

// isSpellingOf reports whether the local part of an address is a way to write a person's name. For anna.berg@, that holds for anna@, berg@,
// aberg@, berg.anna@ and her previous name anna.lind@. It does not hold for tom.berg@ or tberg@, which she may have inherited.
func isSpellingOf(address, person string) bool {
	words := wordsOf(address)
	names := wordsOf(person)
	if len(words) == 0 || len(names) == 0 {
		return false
	}
	if len(names[0]) > 1 && words[0] == names[0] {
		return true
	}
	for _, name := range names {
		isWord := len(name) > 1 && slices.Contains(words, name)
		before, after, isEmbedded := strings.Cut(strings.Join(words, ""), name)
		if !isWord && (len(name) < minEmbeddedName || !isEmbedded) {
			continue
		}
		// What surrounds the name must be the start of another one. If the person's address has no other, it can be anything.
		fits := func(rest string) bool {
			return slices.ContainsFunc(names, func(other string) bool { return strings.HasPrefix(other, rest) || strings.HasPrefix(rest, other) })
		}
		if len(names) == 1 || fits(before) && fits(after) {
			return true
		}
	}
	return false
}

// initialsOf returns "ab" for anna.berg@.
func initialsOf(address string) string {
	var initials []rune
	for _, word := range wordsOf(address) {
		initials = append(initials, []rune(word)[0])
	}
	return string(initials)
}

func wordsOf(address string) []string {
	return strings.FieldsFunc(mailaddr.LocalPart(address), func(c rune) bool { return !unicode.IsLetter(c) && !unicode.IsDigit(c) })
}
