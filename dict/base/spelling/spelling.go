// Package spelling recognizes typing errors, so that a message can suggest what was meant.
//
// One error swaps two adjacent characters, or drops, adds or replaces one. Texts are compared byte by byte.
package spelling

import (
	"iter"
	"strings"
)

const (
	// MaxLength is the length in bytes beyond which a text is not taken for a typing error.
	MaxLength = 100

	// Alphabet has the characters that Variants adds to a word.
	Alphabet = "abcdefghijklmnopqrstuvwxyz0123456789.-_"
)

// Closest returns the word that differs least from a mistyped one, or "" if none is close. It ignores case.
func Closest(mistyped string, words []string) string {
	best := ""
	bestDistance := Tolerance(mistyped) + 1
	for _, word := range words {
		distance := Distance(strings.ToLower(mistyped), strings.ToLower(word), bestDistance)
		if distance < bestDistance {
			best = word
			bestDistance = distance
		}
	}
	return best
}

// Tolerance returns how many typing errors a word may have and still be recognized.
func Tolerance(word string) int {
	const charactersPerError, most = 5, 3
	return min(1+len(word)/charactersPerError, most)
}

// Distance returns the number of typing errors between two texts (their optimal string alignment distance), or limit
// if there are at least that many.
//
// A check makes up to half a million comparisons in each table, mostly of unrelated addresses. The library go-edlib cannot stop at a
// limit and takes five times as long, and agnivade/levenshtein counts a swap as two errors.
func Distance(a, b string, limit int) int {
	if max(len(a)-len(b), len(b)-len(a)) >= limit || len(b) > MaxLength {
		return limit
	}

	// Only the last three rows of the matrix are kept.
	var rows [3][MaxLength + 1]int
	for j := range len(b) + 1 {
		rows[0][j] = j
	}
	for i := 1; i <= len(a); i++ {
		row := &rows[i%3]
		above := &rows[(i+2)%3]
		twoAbove := &rows[(i+1)%3]
		row[0] = i
		smallest := i
		for j := 1; j <= len(b); j++ {
			row[j] = min(above[j], row[j-1], above[j-1]) + 1
			if a[i-1] == b[j-1] {
				row[j] = above[j-1]
			} else if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
				row[j] = min(row[j], twoAbove[j-2]+1)
			}
			smallest = min(smallest, row[j])
		}
		if smallest >= limit {
			return limit
		}
	}
	return min(rows[len(a)%3][len(b)], limit)
}

// Variants yields the words that result from swapping two adjacent characters of a word, or from dropping, adding or
// replacing one.
func Variants(word string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for i := range len(word) {
			if i > 0 && !yield(word[:i-1]+word[i:i+1]+word[i-1:i]+word[i+1:]) {
				return
			}
			if !yield(word[:i] + word[i+1:]) {
				return
			}
		}
		for i := range len(word) + 1 {
			for _, letter := range Alphabet {
				if !yield(word[:i] + string(letter) + word[i:]) {
					return
				}
				if i < len(word) && !yield(word[:i]+string(letter)+word[i+1:]) {
					return
				}
			}
		}
	}
}
