// Package copyfill brings a fallback copy up to date with one snapshot of its database.
//
// Update takes the stored copy and the rows that the query uses, and returns the edits to make. update.go defines the terms and lists the
// steps. Which keys are worth asking is a heuristic (names.go, candidates.go), which only decides which keys have an answer.
//
// The package keeps nothing between two updates, so a new reader continues where the last one has stopped.
package copyfill
