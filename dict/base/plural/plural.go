// Package plural makes a noun agree with a number.
package plural

import "strconv"

// Form returns the words that follow the number n.
func Form(n int, one, many string) string {
	if n == 1 {
		return one
	}
	return many
}

// Count returns a number with its noun, such as "1 entry" or "2 entries".
func Count(n int, one, many string) string {
	return strconv.Itoa(n) + " " + Form(n, one, many)
}
